package loquet

import (
	"context"
	"time"
)

// Renew lets the lease end that long from now, which may be earlier than before. Automatic renewals go on with this lease.
// It tries for five seconds at most. A lock that is lost stays lost.
//
// If an earlier, shorter renewal went unanswered and may still override this one, Renew returns [ErrUnknown]. The lock
// is still held then, and counts on the shorter lease.
func (l *Lock) Renew(ctx context.Context, lease time.Duration) error {
	if err := checkLease(lease); err != nil {
		return err
	}
	select {
	case l.renewalSlot <- struct{}{}:
		defer func() { <-l.renewalSlot }()
	case <-ctx.Done():
		return checkContext(ctx)
	}
	if err := l.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	err := l.renew(ctx, request{requestFrame: extension(l.key, l.token, lease), mustShorten: true})
	if err == nil && l.validity.unanswered < lease { // only who has the turn changes the term
		err = unansweredRenewalError(l.key)
	}
	if err != nil && l.Err() == nil {
		return err
	}
	return l.Err()
}

// extension is a renewal that goes as X to servers that know it, so that a delayed copy shortens nothing.
func extension(key string, token uint64, lease time.Duration) requestFrame {
	q := renewal(key, token, lease)
	q.extend = lease
	return q
}

func unansweredRenewalError(key string) *Error {
	return fail(ErrUnknown, "%s was renewed, but an unanswered renewal may still arrive and shorten the lease", quote(key))
}

// renew sends an extension. The caller has the turn.
func (l *Lock) renew(ctx context.Context, r request) *Error {
	lease := r.extend
	l.mu.Lock()
	before := l.validity
	l.validity.shorten(lease, leaseClock())
	left := l.schedule()
	l.mu.Unlock()

	got := l.client.pool.callWithin(ctx, r, min(left, callTimeout))

	l.mu.Lock()
	defer l.mu.Unlock()
	if got.op == opNotHeld {
		l.end(l.notHeldError())
	}
	if got.err != nil && !got.mayShorten {
		l.validity = before
	}
	l.validity.recordRenewal(lease, &got)
	l.renewErr = got.err
	l.schedule()
	return got.err
}

// plan sets the timer if the lock is held, and returns what remains of it. The mutex is held.
func (l *Lock) schedule() time.Duration {
	left := l.remaining()
	if left > 0 {
		l.timer.Reset(l.timerDelay())
	}
	return left
}

// nap is the time until something is due. The mutex is held.
func (l *Lock) timerDelay() time.Duration {
	due := l.validity.lostAt
	if !l.manual && !l.autoRenewing {
		due = min(due, l.validity.renewAt)
	}
	return min(due-leaseClock(), maxTimerDelay)
}

// tick runs when the timer fires. It sets the timer before it renews, so a loss is told by the clock whatever the network does.
func (l *Lock) tick() {
	l.mu.Lock()
	due := !l.manual && !l.autoRenewing && leaseClock() >= l.validity.renewAt
	l.autoRenewing = l.autoRenewing || due
	held := l.schedule() > 0
	l.mu.Unlock()
	if due && held {
		l.autoRenew()
	}
}

// keep is one automatic renewal.
func (l *Lock) autoRenew() {
	l.renewalSlot <- struct{}{}
	defer func() { <-l.renewalSlot }()
	lease := l.validity.lease // only who has the turn changes it
	err := l.renew(l.ctx, request{requestFrame: extension(l.key, l.token, lease)})
	if err != nil && err.Kind == ErrInvalid { // max_lease was lowered: below level 3 a lease may stay as long as it is
		q := renewal(l.key, l.token, 0)
		q.extend = lease
		err = l.renew(l.ctx, request{requestFrame: q})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.validity.postpone(leaseClock())
	}
	l.autoRenewing = false
	l.schedule()
}
