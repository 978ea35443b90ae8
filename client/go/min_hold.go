// Implements KeepAtLeast (the "keep a minimum hold" rule).

package loquet

import (
	"context"
	"log/slog"
	"time"
)

// KeepAtLeast keeps the key held for d after the grant, even if the lock is released or the process dies. An earlier
// [Lock.Release] sets the lease to the rest of d. It ranges from one second to the servers' max_lease. The default is 0,
// which sets no minimum. [Client.Adopt] and elections refuse it. For a scheduled job, use [Client.Scheduled] instead.
func KeepAtLeast(d time.Duration) Option { return func(o *acquireParams) { o.minHold.keep = d } }

// A minHold is the time for which a key must stay held. The zero value sets none.
type minHold struct {
	keep  time.Duration
	lease time.Duration // the lease that the application has asked for
	began time.Duration // read from leaseClock
}

// rest returns what is left of the hold, rounded up to whole seconds.
func (h *minHold) rest(now time.Duration) time.Duration {
	return (max(h.keep-max(now-h.began, 0), 0) + time.Second - 1).Truncate(time.Second)
}

// coverMinHold validates the minimum hold, and makes the first lease last that long.
func (o *acquireParams) coverMinHold() *Error {
	if keep := o.minHold.keep; keep != 0 && checkLease(keep) != nil {
		return fail(ErrInvalid, "KeepAtLeast must be 0 or from 1s to 24h, not %v", keep)
	}
	o.minHold.lease, o.lease = o.lease, max(o.lease, o.minHold.rest(0))
	return nil
}

// nextLease returns the length of a renewal that begins now. The caller must hold l.mu.
func (l *lockState) nextLease(now time.Duration) time.Duration {
	if l.minHold.keep == 0 {
		return l.validity.lease
	}
	return max(l.minHold.lease, l.minHold.rest(now))
}

// beginMinHold starts the hold of all keys, and renews those whose leases began before it.
func (s *LockSet) beginMinHold(h minHold, now time.Duration) {
	h.began = now
	states := s.states()
	for _, l := range states {
		l.mu.Lock()
		l.minHold = h
		l.mu.Unlock()
	}
	go s.client.fanOut.run(len(states)-1, func(i int) { states[i].renewForMinHold() })
}

func (l *lockState) renewForMinHold() {
	l.renewalSlot <- struct{}{}
	defer func() { <-l.renewalSlot }()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() == nil {
		q := extension(l.key, l.token, l.nextLease(l.client.router.leaseClock()))
		_ = l.renew(l.ctx, &request{requestFrame: q}) // A failure is reported as an event.
		l.schedule(l.client.router.leaseClock())
	}
}

// endAfterRenewal ends the lock as released. A renewal in flight first gets a moment, because it would extend the minimum
// hold if it arrived last.
func (l *lockState) endAfterRenewal(patience time.Duration) {
	l.stopRenewing()
	timer := time.AfterFunc(patience, func() { l.end(ErrReleased) })
	defer timer.Stop()
	l.renewalSlot <- struct{}{}
	l.end(ErrReleased)
	<-l.renewalSlot
}

// leaveToExpire sets the lease to the rest of the hold. If it may last longer, a release follows when the hold ends. The
// caller must have set l.release.isBusy.
func (l *lockState) leaveToExpire(lease, timeout time.Duration) outcome {
	c := l.client
	got := l.callRelease(requestFrame{op: opRelease, number: l.token, key: l.key, minHold: &l.minHold}, lease, timeout)
	if got.op == opNotHeld || got.op == opRelease {
		return got
	}
	leftUnanswered := l.release.unanswered || l.validity.leftUnanswered // No renewal changes the validity any longer.
	if leftUnanswered && got.err == nil && c.events.hasLogger() {
		c.events.log.write(l.values, slog.LevelWarn,
			"loquet: the key may stay held beyond KeepAtLeast: an unanswered renewal may still arrive and extend the lease. "+
				"Keep the client open until the hold ends, or use loquet force-release",
			slog.String("key", printable(l.key)))
	}
	if mayOutlast := got.err != nil || leftUnanswered || c.router.leaseClock()-got.sentAt > deadlineMargin; mayOutlast && c.router.enter() {
		l.release.continues = true
		go l.releaseAfterMinHold(lease)
	}
	return got
}

// releaseAfterMinHold gives up if the client is closed. The caller must have entered the router.
func (l *lockState) releaseAfterMinHold(lease time.Duration) {
	rt := l.client.router
	defer rt.exit()
	for !rt.isClosing() {
		left := l.minHold.began + l.minHold.keep - rt.leaseClock()
		if left <= 0 {
			rt.mu.Lock()
			rt.releaseInBackground(l.key, l.token, lease, l.origin)
			rt.unlock()
			return
		}
		rt.pause(context.Background(), left)
	}
}
