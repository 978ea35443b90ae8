// Renews leases, automatically or on request.

package loquet

import (
	"context"
	"time"
)

// Renew sets the lease to expire after the given duration from now, which may shorten it. Later automatic renewals use
// the same duration. Renew tries for at most five seconds, and cannot recover a lost lock.
//
// An earlier renewal with a shorter duration may have gone unanswered. The server could still execute that renewal and
// cut the new lease short. In this case Renew returns [ErrUnknown]. The lock is still held, but only the shorter
// duration is guaranteed.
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
	// Safe without l.mu: only the holder of renewalSlot changes l.validity.
	if err == nil && l.validity.unanswered < lease {
		err = unansweredRenewalError(l.key)
	}
	if err != nil && l.Err() == nil {
		return err
	}
	return l.Err()
}

// extension builds a renewal that is sent as extend-only to servers that support it, so that a delayed duplicate cannot
// shorten the lease.
func extension(key string, token uint64, lease time.Duration) requestFrame {
	q := renewal(key, token, lease)
	q.extend = lease
	return q
}

func unansweredRenewalError(key string) *Error {
	return fail(ErrUnknown, "%s was renewed, but an unanswered renewal may still arrive and shorten the lease", quote(key))
}

// renew sends a renewal and updates the lock's validity. The caller must hold renewalSlot.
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

// schedule sets l.timer if the lock is still held, and returns how much longer the lock is guaranteed to be held. The
// caller must hold l.mu.
func (l *Lock) schedule() time.Duration {
	left := l.remaining()
	if left > 0 {
		l.timer.Reset(l.timerDelay())
	}
	return left
}

// timerDelay returns the time until the next renewal or the expiry, at most maxTimerDelay. The caller must hold l.mu.
func (l *Lock) timerDelay() time.Duration {
	due := l.validity.lostAt
	if !l.manual && !l.autoRenewing {
		due = min(due, l.validity.renewAt)
	}
	return min(due-leaseClock(), maxTimerDelay)
}

// tick runs when the timer fires. It rearms the timer before renewing, so that expiry is detected on time even if the
// renewal hangs.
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

// autoRenew performs one automatic renewal.
func (l *Lock) autoRenew() {
	l.renewalSlot <- struct{}{}
	defer func() { <-l.renewalSlot }()
	lease := l.validity.lease // Safe without l.mu: only the holder of renewalSlot changes l.validity.
	err := l.renew(l.ctx, request{requestFrame: extension(l.key, l.token, lease)})
	// ErrInvalid means that the server's max_lease was lowered below this lease. Retry with a renewal that names no
	// length and so reuses the current one. Servers below feature level 3 accept that even above max_lease.
	if err != nil && err.Kind == ErrInvalid {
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
