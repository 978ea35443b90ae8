// Acquires a lock according to the client rules in docs/internals/protocol.md.

package loquet

import (
	"context"
	"math"
	"time"
)

// Acquire acquires the lock on key, which must be 1 to 1024 bytes of UTF-8 without a line feed. Without [Wait] or
// [WaitForever] it makes a single attempt. Waiters are served in FIFO order.
//
// ctx limits only the acquisition, not how long the lock is held. If ctx is done, Acquire leaves the server's queue,
// which can take half a second if the server is unresponsive, and returns an error that matches ctx.Err(). A grant that
// arrives too late is released.
//
// A wait continues on another server if its own fails, and keeps its position in the queue.
func (c *Client) Acquire(ctx context.Context, key string, options ...Option) (*Lock, error) {
	lock, err := (&acquisition{Client: c, wantsHolder: true}).call(ctx, key, options)
	return lock, err.withKey(key)
}

// TryAcquire is like [Client.Acquire], but if the lock is held by others it returns ok == false and a nil error. It
// also skips the query for the current holder.
func (c *Client) TryAcquire(ctx context.Context, key string, options ...Option) (lock *Lock, ok bool, err error) {
	lock, failure := (&acquisition{Client: c}).call(ctx, key, options)
	if failure != nil && failure.Kind != ErrHeld {
		return nil, false, failure.withKey(key)
	}
	return lock, failure == nil, nil
}

// An acquisition is one call of Acquire. It has these steps:
//
//  1. If the lease is too long to request directly, check that the server allows its length. The acquire then asks
//     for a short lease.
//  2. Send the acquire. Retry if it was definitely not executed, or if the retry can supersede it (see claim.go).
//  3. Renew the grant if its short lease must be extended, or if a long wait makes it uncertain when the lease began.
//  4. Return the lock if the call's deadline has not passed; otherwise release it.
type acquisition struct {
	*Client
	acquireParams
	wantsHolder bool
	isCampaign  bool      // the caller repeats a wait that times out, after a pause
	deadline    time.Time // one deadline for the whole Acquire call, including retries (the "one deadline" rule)
	server      *server   // the server to which the last attempt went; nil if none
	claim       claim
	pauses      backoff // see pauseAfter
	linked      []*Lock // the later keys of claim.set that were granted together with the first
}

// call validates the arguments, acquires the lock and reports the outcome.
func (a *acquisition) call(ctx context.Context, key string, options []Option) (lock *Lock, err *Error) {
	began := a.eventTime()
	if a.acquireParams, err = newAcquireParams(key, options); err == nil {
		a.warnOfSelfWait(ctx, &a.acquireParams)
		lock, err = a.run(ctx)
	}
	if a.events != nil {
		a.reportAcquire(ctx, newEvent(EventAcquireFailed, a.key, a.server, err), began, lock)
		for _, l := range a.linked {
			a.reportAcquire(ctx, newEvent(EventAcquired, l.key, a.server, nil), began, l)
		}
	}
	return lock, err
}

// eventTime returns the current time, or the zero time if the client reports no events.
func (c *Client) eventTime() time.Time {
	if c.events == nil {
		return time.Time{}
	}
	return time.Now()
}

// reportAcquire reports the outcome of a call that started at began. If the call obtained a lock, it turns event into
// an EventAcquired.
func (c *Client) reportAcquire(ctx context.Context, event Event, began time.Time, lock *Lock) {
	event.Duration = time.Since(began)
	if lock != nil {
		event.Kind, event.Token = EventAcquired, lock.token
		defer lock.allowLossEvent()
	}
	c.events.report(ctx, event)
}

func (a *acquisition) run(ctx context.Context) (*Lock, *Error) {
	if err := checkContext(ctx); err != nil {
		return nil, err
	}
	if !a.router.enter() {
		return nil, closedError()
	}
	defer a.router.exit()
	switch {
	case a.endless:
		a.deadline = deadlineOf(ctx, century)
	case a.wait > 0:
		a.deadline = deadlineOf(ctx, a.wait)
	default:
		// An acquire that does not wait makes one attempt, which gets the default call timeout (the "one attempt
		// without a wait" rule).
		a.deadline = deadlineOf(ctx, requestTimeout)
	}
	// Before waiting, check that the server allows a lease this long. To do so, renew token 0, which holds no lock. The
	// server validates the lease before the token, so it rejects a lease that is too long.
	if a.isLong() {
		q := requestFrame{op: opExtend, key: a.key, lease: a.lease}
		got := a.router.retryIdempotent(ctx, &request{requestFrame: q, deadline: a.deadline, once: a.wait == 0})
		if got.err != nil {
			return nil, got.err
		}
	}
	if a.fake != nil && a.fake.FailsAcquire() {
		return nil, a.unknown(fail(ErrUnavailable, "loquettest did not respond"))
	}
	if err := a.claim.draw(); err != nil {
		return nil, err
	}
	r := a.sendAttempts(ctx)
	switch a.server = r.server(); {
	case r.response.isGrant():
		if a.claim.hasStrayAttempt() { // A link that was refused, or not sent, may have superseded nothing.
			a.abandonKeys(r)
		}
		return a.accept(ctx, r)
	case a.claim.unknown != nil:
		return nil, withContextErr(ctx, a.abandon(ctx, r))
	case a.claim.isContinued:
		a.abandonKeys(r)
	}
	return nil, withContextErr(ctx, a.explain(ctx, r))
}

// sendAttempts sends acquires until one is final or the call is over, and returns the last.
func (a *acquisition) sendAttempts(ctx context.Context) *request {
	for tries := 0; ; tries++ {
		r := a.send(ctx, tries)
		a.router.recordOutcome(r)
		switch {
		case a.isOver(ctx):
			return r
		case r.err == errInstanceConflict:
			if r.err = a.router.checkInstances(func() bool { return a.isOver(ctx) }); r.err != nil {
				return r
			}
		case !a.shouldRetry(r) || !a.pauseAfter(ctx, r):
			return r
		}
	}
}

// pauseAfter keeps a ready server that refuses one attempt after another from causing a busy loop; the router backs off
// only from servers that have failed. The first refusal causes no pause. It returns false if the call is over.
func (a *acquisition) pauseAfter(ctx context.Context, r *request) bool {
	if r.response.op != opFailed || r.response.asksForList() {
		return true
	}
	if pause := a.pauses.next(); pause > minBackoff {
		a.router.pause(ctx, min(pause, time.Until(a.deadline)))
	}
	return !a.isOver(ctx)
}

func (a *acquisition) isOver(ctx context.Context) bool {
	return ctx.Err() != nil || a.router.isClosing() || !time.Now().Before(a.deadline)
}

// send sends one acquire and returns the completed request.
func (a *acquisition) send(ctx context.Context, tries int) *request {
	rt := a.router
	r := &request{requestFrame: a.acquireFrame(a.newOwner()), claim: &a.claim, deadline: a.deadline, once: a.wait == 0, tries: tries}
	r.sharesWrite = true
	defer rt.stopWaiting(r)
	if rt.submit(r); a.await(ctx, r) {
		return r
	}
	rt.cancel(r)
	margin := deadlineMargin
	if r.once {
		margin = 0 // After a stall, this still allows time to read a response that has already arrived.
	}
	rt.awaitRunning(r, margin, ctx.Done(), rt.closing)
	// The caller gave up. Keep the connection open for the other requests on it.
	if contextErr(ctx) != nil || rt.isClosing() {
		rt.awaitRunning(r, cancelMargin, nil, nil)
		rt.giveUp(r)
	} else {
		rt.closeOverdue(r)
	}
	return r
}

// await waits until r is done or the call is over, and reports whether r is done. If the call may outlast the wait of r,
// it ends r early to make way for the next attempt.
func (a *acquisition) await(ctx context.Context, r *request) bool {
	for pause := a.wait / 2; a.endless && time.Until(a.deadline) > pause+a.wait/2; pause = a.router.continueIfDue(r) {
		if r.await(pause, ctx.Done(), a.router.closing) || a.isOver(ctx) {
			break
		}
	}
	return r.await(time.Until(a.deadline), ctx.Done(), a.router.closing)
}

// shouldRetry reports whether to send another acquire now that request r has completed. It follows the "prefer a ready
// server" and "supersede an unknown attempt" rules. With [WaitForever] it also retries after a timeout, because the server
// supports only waits of limited length.
func (a *acquisition) shouldRetry(r *request) bool {
	switch {
	case a.claim.attempts == math.MaxUint32:
		return false
	case r.err == nil:
		waitsAgain := a.endless && !a.isCampaign && r.response.op == opTimeout
		return r.isContinued || waitsAgain
	case r.response.asksForList():
		a.sendsList = true
		return true
	}
	return r.retry && !r.once
}

// abandon ends a call that has had an unknown attempt, and whose last request r was not granted. It returns the error of
// the call.
func (a *acquisition) abandon(ctx context.Context, r *request) *Error {
	why := *a.claim.unknown
	switch {
	case r.err == nil && r.response.op == opTimeout:
		why.text += ", and the next attempt timed out"
	case r.err == nil:
		why.text += ", and the next attempt found the server at a resource limit"
	case !r.sent:
		why.text += ", and then " + r.err.text
	}
	if a.abandonKeys(r) {
		why.text += "; the client is abandoning the attempt"
	}
	if ctx.Err() == context.Canceled && (r.err == nil || !r.sent) {
		return a.explain(ctx, r)
	}
	return a.unknown(&why)
}

// explain returns the error for a request that was not granted. A TIMEOUT or BUSY response is trusted however
// late it arrives (the "timeout and busy are definite" rule).
func (a *acquisition) explain(ctx context.Context, r *request) *Error {
	switch {
	case r.err != nil && r.sent:
		return a.unknown(r.err)
	case a.router.isClosing():
		return closedError()
	case r.foundNoConnection() && time.Since(a.deadline) > maxTimerDelay:
		return fail(ErrUnavailable, "%s was not requested in time: %s", quote(a.key), blockedText(time.Since(a.deadline)))
	case r.err != nil:
		return r.err
	case r.response.op == opBusy:
		return fail(ErrBusy, "%s is at a resource limit and cannot accept %s", r.conn.server, quote(a.key))
	case r.response.op == opFailed:
		return fail(ErrBusy, "%s is at a resource limit and cannot accept %s: %s", r.conn.server, quote(a.key), limitReasons[r.response.code])
	case a.wantsHolder && ctx.Err() != context.Canceled:
		return a.heldError(a.key, a.router.firstHolder(r.conn, a.key))
	}
	return a.heldError(a.key, nil)
}

func (r *request) foundNoConnection() bool {
	return r.err != nil && r.err.Kind == ErrUnavailable && r.conn == nil
}

func (a *acquisition) unknown(why *Error) *Error {
	err := why.as(ErrUnknown, "it is unknown whether %s was acquired", quote(a.key))
	if a.router.isClosing() {
		return err.because(ErrClosed)
	}
	return err
}

// accept turns the grants of r into locks, or releases them if they came too late (the "release a late grant" rule).
func (a *acquisition) accept(ctx context.Context, r *request) (lock *Lock, why *Error) {
	if r.chain == nil {
		lock, why = a.take(ctx, r, a.key, r.response.token, a.needsConfirmation(r))
	} else {
		lock, why = a.takeChain(ctx, r)
	}
	if why == nil {
		return lock, nil
	}
	a.router.mu.Lock()
	a.router.releaseGrants(r, r.response.token, a.lease, r.origin)
	a.router.unlock()
	return nil, withContextErr(ctx, a.unknown(why))
}

// take turns one grant of r into a Lock, or says why that is impossible.
func (a *acquisition) take(ctx context.Context, r *request, key string, token uint64, confirms bool) (*Lock, *Error) {
	t := newLeaseValidity(r.lease, r.sentAt)
	if confirms && !a.isOver(ctx) {
		if why := a.confirm(ctx, extension(key, token, a.lease), r.lease, &t); why != nil {
			return nil, why
		}
	}
	if !a.isOver(ctx) {
		o := a.acquireParams
		o.key = key
		if lock := a.hold(ctx, &o, grant{token, a.pool.assign(r.response.slots), r.origin}, t); lock.checkGrant() == nil {
			return lock, nil
		}
	}
	return nil, fail(ErrUnknown, "it was granted too late and is being released")
}

// confirm sends the renewal of a new grant that has the given lease, and records the outcome in t.
func (a *acquisition) confirm(ctx context.Context, renewal requestFrame, lease time.Duration, t *leaseValidity) *Error {
	maximum := requestTimeout
	if !a.isLong() {
		maximum = deadlineMargin
	}
	maximum = max(maximum, min(lease/3, time.Until(a.deadline)-deliveryMargin)) // It may be as slow as the later renewals.
	q := request{requestFrame: renewal, deadline: a.deadline, timeout: maximum}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() { // Close must have time left to release the grant.
		select {
		case <-a.router.closing:
			stop()
		case <-ctx.Done():
		}
	}()
	got := a.router.retryIdempotent(ctx, &q)
	if a.router.isClosing() {
		return closedError()
	}
	if got.op == opNotHeld {
		return fail(ErrUnknown, "the lock was lost before the grant could be confirmed")
	}
	// The renewal failed, so the grant still has only its initial one-minute lease, not the requested lease.
	if got.err != nil && a.isLong() {
		return got.err
	}
	t.recordRenewal(a.lease, &got)
	return nil
}

// needsConfirmation reports whether a grant must first be renewed. There are two cases:
//   - The requested lease is long, so the acquire asked only for a short one.
//   - The wait took more than half of the lease.
func (a *acquisition) needsConfirmation(r *request) bool {
	return a.isLong() || a.router.leaseClock()-r.sentAt > a.lease/2
}
