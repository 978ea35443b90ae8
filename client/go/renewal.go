// Renews a lease.

package loquet

import (
	"context"
	"time"
)

// Renew sets the lease to expire after the given duration from now, which may shorten it. Later automatic renewals use
// the same duration. Renew waits for a renewal in progress, then tries for at most five seconds. It cannot
// recover a lost lock, or end the lease before [KeepAtLeast].
//
// An earlier renewal with a shorter duration may have gone unanswered. The server could still execute that renewal and
// cut the new lease short. In this case Renew returns [ErrUnknown]. The lock is still held, but only the shorter
// duration is guaranteed.
func (l *Lock) Renew(ctx context.Context, lease time.Duration) error {
	if err := checkLease(lease); err != nil {
		return err.withKey(l.key)
	}
	if err := l.takeRenewalSlot(ctx); err != nil {
		return err.withKey(l.key)
	}
	defer func() { <-l.renewalSlot }()
	if err := l.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	l.mu.Lock()
	length := max(lease, l.minHold.rest(l.client.router.leaseClock()))
	err := l.renew(ctx, &request{requestFrame: extension(l.key, l.token, length), mustShorten: true})
	if err == nil {
		l.minHold.lease = lease
	}
	if err == nil && l.validity.unanswered < length {
		err = unansweredRenewalError(l.key)
	}
	l.schedule(l.client.router.leaseClock())
	l.mu.Unlock()
	if err != nil && l.Err() == nil {
		return err.withKey(l.key)
	}
	return l.Err()
}

// takeRenewalSlot waits for the renewals in progress. An automatic one may last for most of the lease, which is too long.
func (l *lockState) takeRenewalSlot(ctx context.Context) *Error {
	ticker := time.NewTicker(requestTimeout)
	defer ticker.Stop()
	for {
		select {
		case l.renewalSlot <- struct{}{}:
			return nil
		case <-ctx.Done():
			return checkContext(ctx)
		case <-ticker.C:
		}
		l.mu.Lock()
		isAutomatic := l.autoRenewing
		l.mu.Unlock()
		if isAutomatic {
			return fail(ErrUnavailable, "%s was not renewed: its automatic renewal still awaits a response", quote(l.key))
		}
	}
}

// extension builds an extend-only renewal, so that a delayed duplicate cannot shorten the lease.
func extension(key string, token uint64, lease time.Duration) requestFrame {
	return requestFrame{op: opExtendOnly, number: token, key: key, lease: lease}
}

func unansweredRenewalError(key string) *Error {
	return fail(ErrUnknown, "%s was renewed, but an unanswered renewal may still arrive and shorten the lease", quote(key))
}

// renew sends a renewal and updates the lock's validity. The caller must hold renewalSlot and l.mu, which renew releases
// meanwhile, and must schedule the lock afterward.
func (l *lockState) renew(ctx context.Context, r *request) *Error {
	lease, before, began := r.lease, l.validity, l.client.router.leaseClock()
	l.validity.shorten(lease, began)
	l.longestLease = max(l.longestLease, lease)
	left := l.schedule(began)

	l.mu.Unlock()
	got := l.client.router.callWithin(ctx, r, left)
	l.mu.Lock()

	if got.op == opNotHeld {
		l.end(l.notHeldError())
	}
	if got.err != nil && !got.mayShorten {
		l.validity = before
	}
	l.validity.recordRenewal(lease, &got)
	now := l.client.router.leaseClock()
	if l.renewErr = got.err; got.isRenewed() { // Only stalls since the request was sent still matter.
		l.stalledBefore = max(l.stalledBefore, l.client.scheduler.stalledUntil(now)-(now-got.sentAt))
	}
	if l.remaining(now) > 0 {
		l.reportRenewal(got.server, got.err, now-began)
	}
	return got.err
}

// reportRenewal reports the outcome of a renewal. The caller must hold l.mu.
func (l *lockState) reportRenewal(s *server, err *Error, took time.Duration) {
	if l.client.events == nil {
		return
	}
	kind := EventRenewed
	if err != nil {
		kind = EventRenewFailed
	}
	l.client.events.post(l.values, l.event(kind, s, err, took))
}
