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
		return err.withKey(l.key)
	}
	select {
	case l.renewalSlot <- struct{}{}:
		defer func() { <-l.renewalSlot }()
	case <-ctx.Done():
		return checkContext(ctx).withKey(l.key)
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
		return err.withKey(l.key)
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
	began := l.client.pool.leaseClock()
	l.validity.shorten(lease, began)
	left := l.schedule()
	l.mu.Unlock()

	got := l.client.pool.callWithin(ctx, r, left)

	l.mu.Lock()
	defer l.mu.Unlock()
	if got.op == opNotHeld {
		l.end(l.notHeldError())
	}
	if got.err != nil && !got.mayShorten {
		l.validity = before
	}
	l.validity.recordRenewal(lease, &got)
	if l.renewErr = got.err; got.isRenewed() {
		now := l.client.pool.leaseClock()
		l.recordStall(now)
		l.blocked = min(l.blocked, now-got.sentAt) // Only stalls since the request was sent still matter.
	}
	if l.schedule() > 0 {
		l.reportRenewal(got.server, got.err, began)
	}
	return got.err
}

// reportRenewal reports the outcome of a renewal that started at began. The caller must hold l.mu.
func (l *Lock) reportRenewal(s *server, err *Error, began time.Duration) {
	if l.client.events == nil {
		return
	}
	kind := EventRenewed
	if err != nil {
		kind = EventRenewFailed
	}
	l.client.events.post(l.values, l.event(kind, s, err, l.client.pool.leaseClock()-began))
}

// schedule sets l.timer if the lock is still held, and returns how much longer the lock is guaranteed to be held. The
// caller must hold l.mu.
func (l *Lock) schedule() time.Duration {
	now := l.client.pool.leaseClock()
	left := l.remaining(now)
	if left > 0 {
		l.recordStall(now)
		l.timerDue = l.nextDue(now)
		l.timer.Reset(l.timerDue - now)
	}
	return left
}

// nextDue returns when the timer must fire next, which is within maxTimerDelay. The caller must hold l.mu.
func (l *Lock) nextDue(now time.Duration) time.Duration {
	due := min(l.validity.lostAt, now+maxTimerDelay)
	switch {
	case l.autoRenewing && l.overdueAt != 0:
		due = min(due, l.overdueAt)
	case !l.manual && !l.autoRenewing && l.inDoubt.Load():
		due = now
	case !l.manual && !l.autoRenewing:
		due = min(due, l.validity.renewAt)
	}
	if !l.manual && l.watch == nil {
		due = min(due, l.acquiredAt+watchAfter)
	}
	return max(due, now)
}

// tick runs when the timer fires, and after an event of the watch. It rearms the timer before renewing, so that expiry
// is detected on time even if the renewal hangs.
func (l *Lock) tick() {
	l.mu.Lock()
	now := l.client.pool.leaseClock()
	stall := l.recordStall(now)
	// A long stall is often followed by another, so renew while the process is running.
	due := !l.manual && !l.autoRenewing && (now >= l.validity.renewAt || stall >= l.validity.lease/10 || l.inDoubt.Load())
	if due {
		l.autoRenewing, l.renewalBegan = true, now
	}
	if due || stall > 0 && l.overdueAt != 0 {
		l.overdueAt = now + (l.validity.lostAt-now)/2
	}
	overdue := l.autoRenewing && l.overdueAt != 0 && now >= l.overdueAt
	if overdue {
		l.overdueAt = 0
	}
	var newWatch *watch
	if !l.manual && l.watch == nil && now >= l.acquiredAt+watchAfter {
		newWatch = l.newWatch()
		l.watch = newWatch
	}
	held := l.schedule() > 0
	l.mu.Unlock()
	if held && newWatch != nil {
		l.startWatching(newWatch)
	}
	if held && due {
		l.autoRenew()
	} else if held && overdue {
		l.reportOverdue()
	}
}

// reportOverdue reports an automatic renewal that has used half of its time without success. With a short lease, the
// lock would otherwise be lost before the renewal fails.
func (l *Lock) reportOverdue() {
	why := l.client.pool.whyPending()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.autoRenewing && l.ctx.Err() == nil {
		l.renewErr = why
		l.reportRenewal(nil, why, l.renewalBegan)
	}
}

// autoRenew performs one automatic renewal.
func (l *Lock) autoRenew() {
	l.renewalSlot <- struct{}{}
	defer func() { <-l.renewalSlot }()
	l.inDoubt.Store(false)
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
		l.validity.postpone(l.client.pool.leaseClock())
	}
	l.autoRenewing = false
	l.schedule()
}
