package loquet

import (
	"context"
	"errors"
	"time"
)

// Acquire takes the lock on key, which is 1 to 1024 bytes of UTF-8 without a line feed. It returns a lock or an error.
// Without [Wait] or [WaitForever] it makes one attempt; who waits is served in the order of arrival.
//
// ctx bounds the acquiring, not the holding. When it ends, Acquire leaves the queue, which may take half a second with a
// silent server, and the error matches ctx.Err(). A grant that comes too late is released.
func (c *Client) Acquire(ctx context.Context, key string, options ...Option) (*Lock, error) {
	o, err := newAcquireParams(key, options)
	if err != nil {
		return nil, err
	}
	lock, err := (&acquisition{Client: c, acquireParams: o, wantsHolder: true}).run(ctx)
	if err != nil {
		return nil, err
	}
	return lock, nil
}

// TryAcquire is Acquire for callers to whom a lock that others hold is no error: then ok is false and err is nil. It saves
// the question who holds it.
func (c *Client) TryAcquire(ctx context.Context, key string, options ...Option) (lock *Lock, ok bool, err error) {
	o, failure := newAcquireParams(key, options)
	if failure == nil {
		lock, failure = (&acquisition{Client: c, acquireParams: o}).run(ctx)
	}
	if failure != nil && failure.Kind != ErrHeld {
		return nil, false, failure
	}
	return lock, failure == nil, nil
}

// An acquisition is one call of Acquire. Its steps:
//
//	ask whether a long lease is allowed -> acquire, again only if that certainly was not done -> renew, if the lease is to
//	be longer or began nobody knows when -> hand the lock over if there is time left, else give it back
type acquisition struct {
	*Client
	acquireParams
	wantsHolder bool
	deadline    time.Time // of all steps (duty 1)
}

func (a *acquisition) run(ctx context.Context) (*Lock, *Error) {
	if err := checkContext(ctx); err != nil {
		return nil, err
	}
	if !a.pool.enter() {
		return nil, closedError()
	}
	defer a.pool.exit()
	switch {
	case a.endless:
		a.deadline = deadlineOf(ctx, century)
	case a.wait > 0:
		a.deadline = deadlineOf(ctx, a.wait)
	default:
		a.deadline = deadlineOf(ctx, callTimeout) // duty 7
	}
	if a.isLong() { // the length is checked ahead of the token, so nobody waits an hour to learn that it is refused
		got := a.pool.retryIdempotent(ctx, request{requestFrame: renewal(a.key, 0, a.lease), deadline: a.deadline, once: a.wait == 0})
		if got.err != nil {
			return nil, got.err
		}
	}
	r := a.send(ctx, 0)
	for !a.isOver(ctx) && (r.err == errInstanceConflict || a.shouldRetry(r)) {
		if r.err == errInstanceConflict {
			if r.err = a.pool.checkInstances(func() bool { return a.isOver(ctx) }); r.err != nil {
				break
			}
		}
		r = a.send(ctx, r.tries+1)
	}
	if r.response.op == opAcquire {
		return a.accept(ctx, r)
	}
	return nil, withContextErr(ctx, a.explain(ctx, r))
}

func (a *acquisition) isOver(ctx context.Context) bool {
	return ctx.Err() != nil || a.pool.isClosing() || !time.Now().Before(a.deadline)
}

// ask returns a request that is done.
func (a *acquisition) send(ctx context.Context, tries int) *request {
	p := a.pool
	r := &request{requestFrame: a.acquireFrame(a.owner.Add(1)), deadline: a.deadline, once: a.wait == 0, tries: tries}
	p.submit(r)
	if r.await(time.Until(a.deadline), ctx.Done(), p.closing) {
		return r
	}
	p.cancel(r)
	if !r.once {
		r.await(deadlineMargin, ctx.Done(), p.closing)
	}
	if contextErr(ctx) != nil || p.isClosing() { // others on its connection must not suffer for that
		r.await(cancelMargin, nil, nil)
		p.abandon(r)
	} else {
		p.closeOverdue(r)
	}
	return r
}

// goesOn reports whether to ask again after r (duties 4 and 8). An endless wait is made of the longest that the servers know.
func (a *acquisition) shouldRetry(r *request) bool {
	switch {
	case r.err == nil:
		return a.endless && r.response.op == opTimeout
	case a.endless && a.wait > maxBasic && errors.Is(r.err, errors.ErrUnsupported):
		a.wait = maxBasic
		return true
	}
	return r.retry && !r.sent && !r.once
}

// explain is the error for a request that brought no grant. T and B are definite however late they come (duty 6).
func (a *acquisition) explain(ctx context.Context, r *request) *Error {
	switch {
	case r.err != nil && r.sent:
		return a.unknown(r.err)
	case a.pool.isClosing():
		return closedError()
	case r.err != nil:
		return r.err
	case r.response.op == opBusy:
		return fail(ErrBusy, "%s is at a limit, and has no room for %s", r.conn.server, quote(a.key))
	case a.wantsHolder && ctx.Err() != context.Canceled:
		return heldError(a.key, a.pool.firstHolder(r.conn, a.key))
	}
	return heldError(a.key, nil)
}

func (a *acquisition) unknown(why *Error) *Error {
	err := why.as(ErrUnknown, "the outcome of acquiring %s is unknown", quote(a.key))
	if a.pool.isClosing() {
		return err.because(ErrClosed)
	}
	return err
}

// accept makes a lock of a grant, or gives it back (duty 5).
func (a *acquisition) accept(ctx context.Context, r *request) (*Lock, *Error) {
	t, why := a.confirm(ctx, r)
	if why == nil {
		if !a.isOver(ctx) {
			if lock := a.hold(ctx, &a.acquireParams, r.response.token, t); lock.Err() == nil {
				return lock, nil
			}
		}
		why = fail(ErrUnknown, "it was granted too late, and is given back")
	}
	a.pool.mu.Lock()
	a.pool.releaseInBackground(a.key, r.response.token, a.lease)
	a.pool.unlock()
	return nil, withContextErr(ctx, a.unknown(why))
}

// confirm finds out for how long a grant can be relied on.
func (a *acquisition) confirm(ctx context.Context, r *request) (validity, *Error) {
	t, maximum := newValidity(r.lease, r.sentAt), callTimeout
	if a.isOver(ctx) || !a.isLong() && leaseClock()-r.sentAt <= a.lease/2 {
		return t, nil
	}
	if !a.isLong() {
		maximum = deadlineMargin
	}
	deadline := time.Now().Add(min(maximum, time.Until(a.deadline)))
	got := a.pool.retryIdempotent(ctx, request{requestFrame: extension(a.key, r.response.token, a.lease), deadline: deadline})
	if got.op == opNotHeld {
		return t, fail(ErrUnknown, "it was granted, and was gone when that was known")
	}
	if got.err != nil && a.isLong() { // a minute is not what was asked for
		return t, got.err
	}
	t.recordRenewal(a.lease, &got)
	return t, nil
}
