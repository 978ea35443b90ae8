// Sends and retries idempotent requests: releases, renewals, queries, token checks and the steps of runs.

package loquet

import (
	"context"
	"errors"
	"time"
)

// An outcome is the result of an idempotent request, that is, any request except an acquire.
type outcome struct {
	response
	err        *Error
	server     *server       // the server of the last attempt; nil if it reached none
	origin     origin        // the cluster instance that responded
	sentAt     time.Duration // when the attempt that got a response was sent
	unanswered bool          // an attempt got no response, so a server may have executed it or may execute it later
	// the unanswered attempt was a plain (not extend-only) renewal, so if it arrives late it may shorten the lease
	mayShorten bool
}

func (o *outcome) isRenewed() bool { return o.op == opRenewed || o.op == opExtendOnly }

// recordUnanswered accounts for a completed attempt whose response, if any, is not the outcome.
func (o *outcome) recordUnanswered(r *request) {
	o.unanswered = o.unanswered || r.sent && r.changes()
	o.mayShorten = o.mayShorten || r.sent && r.canShorten()
}

// isTransient reports whether the request has failed, but may succeed later.
func (o *outcome) isTransient() bool {
	return o.err != nil && o.err.Kind != ErrDenied && o.err.Kind != ErrInvalid
}

// call sends an idempotent request for an API call, with the default timeout.
func (rt *router) call(ctx context.Context, q requestFrame) outcome {
	return rt.callWithin(ctx, &request{requestFrame: q}, century)
}

// callWithin is like call, but also gives up after maximum in real time.
func (rt *router) callWithin(ctx context.Context, r *request, maximum time.Duration) outcome {
	if !rt.enter() {
		return outcome{err: closedError()}
	}
	defer rt.exit()
	r.deadline, r.timeout = deadlineOf(ctx, maximum), requestTimeout
	return rt.retryIdempotent(ctx, r)
}

// retryIdempotent sends copies of q to one server after another until a server responds, the error is permanent, or the
// deadline passes.
func (rt *router) retryIdempotent(ctx context.Context, q *request) outcome {
	var got outcome
	if got.err = checkContext(ctx); got.err != nil {
		return got
	}
	h := hedge{router: rt}
	for rt.attemptIdempotent(ctx, q, &h, &got) {
		q.tries++
	}
	if h.giveUp(&got); got.err == nil {
		return got
	}
	if got.unanswered {
		got.err = got.err.as(ErrUnknown, "it is unknown whether the request for %s was executed", quote(q.key))
	}
	got.err = withContextErr(ctx, got.err)
	return got
}

// attemptIdempotent sends one copy of q, updates got, and reports whether another attempt should follow.
func (rt *router) attemptIdempotent(ctx context.Context, q *request, h *hedge, got *outcome) bool {
	latest := *q
	defer func() { q.beganRun, q.timeout = latest.beganRun, latest.timeout }()
	latest.sharesWrite = q.op == opRelease
	r := h.await(ctx, &latest, rt.submit(&latest), got)
	if q.op == opRelease {
		rt.stopWaiting(&latest)
	}
	if r == nil {
		return true
	}
	if r.err != nil && r.err != errInstanceConflict {
		if got.recordUnanswered(r); !r.retry && r.err.Kind == ErrUnavailable {
			r = h.awaitEarlier(ctx, r, got)
		}
	}
	got.response, got.sentAt, got.err, got.server = r.response, r.sentAt, r.err, r.server()
	isOver := func() bool { return ctx.Err() != nil || h.timeLeft(r) <= 0 }
	switch {
	case r.err == nil && r.response.op == opExtendOnly && q.mustShorten:
		h.giveUp(got)
		q.op, q.noResend = opExtend, true
		return true
	case r.err == nil:
		got.origin = r.origin
		return false
	case r.err == errInstanceConflict:
		got.err = rt.checkInstances(isOver)
		return got.err == nil
	}
	isFinal := !r.retry || r.noResend && r.sent
	return !isFinal && !isOver()
}

// deadlineOf returns the earlier of two times: the deadline of ctx, and now plus maximum.
func deadlineOf(ctx context.Context, maximum time.Duration) time.Time {
	deadline := time.Now().Add(maximum)
	if own, ok := ctx.Deadline(); ok && own.Before(deadline) {
		return own
	}
	return deadline
}

// contextErr is like ctx.Err, but reports an expired deadline even before the context's timer has fired.
func contextErr(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok && ctx.Err() == nil && !time.Now().Before(deadline) {
		return context.DeadlineExceeded
	}
	return ctx.Err()
}

// checkContext returns an error if ctx is already done before a call starts.
func checkContext(ctx context.Context) *Error {
	if err := contextErr(ctx); err != nil {
		return withContextErr(ctx, fail(ErrUnavailable, "request not sent: %v", err))
	}
	return nil
}

// withContextErr adds the error of ctx, if any, to the causes of err. If ctx was canceled, the result is a cancellation
// error instead of err. An err that reports an unknown outcome is never replaced in this way.
func withContextErr(ctx context.Context, err *Error) *Error {
	ended := contextErr(ctx)
	if ended == nil {
		return err
	}
	if errors.Is(ended, context.Canceled) && err.Kind != ErrUnknown {
		err = fail(context.Canceled, "call canceled: %v", context.Cause(ctx))
	}
	return err.because(ended, context.Cause(ctx))
}
