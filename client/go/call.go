package loquet

import (
	"context"
	"errors"
	"time"
)

// An outcome is what became of a question that may be asked more than once: any but an acquire.
type outcome struct {
	response
	err        *Error
	sentAt     time.Duration // of the attempt that was answered
	unanswered bool          // an attempt got no answer: a server has done it, or may do so at any time
	mayShorten bool          // that attempt was a K or L with a lease, so it may replace a later renewal
}

func (o *outcome) isRenewed() bool { return o.op == opRenew || o.op == opExtendOnly }

// call asks on behalf of a caller.
func (p *pool) call(ctx context.Context, q requestFrame) outcome {
	return p.callWithin(ctx, request{requestFrame: q}, callTimeout)
}

func (p *pool) callWithin(ctx context.Context, r request, maximum time.Duration) outcome {
	if !p.enter() {
		return outcome{err: closedError()}
	}
	defer p.exit()
	r.deadline = deadlineOf(ctx, maximum)
	return p.retryIdempotent(ctx, r)
}

// repeat sends copies of q to server after server, until one answers or all would refuse.
func (p *pool) retryIdempotent(ctx context.Context, q request) outcome {
	var got outcome
	if got.err = checkContext(ctx); got.err != nil {
		return got
	}
	for ; ; q.tries++ {
		r := q
		p.attempt(ctx, &r)
		got.response, got.sentAt, got.err = r.response, r.sentAt, r.err
		if r.err == nil && r.response.op == opExtendOnly && q.mustShorten {
			q.extend, q.single = 0, true
			continue
		}
		if r.err == nil {
			return got
		}
		got.unanswered = got.unanswered || r.sent && q.changes()
		got.mayShorten = got.mayShorten || r.sent && r.canShorten()
		if !r.retry || r.single && r.sent || ctx.Err() != nil || !time.Now().Before(r.deadline) {
			break
		}
	}
	if got.unanswered {
		got.err = got.err.as(ErrUnknown, "the outcome for %s is unknown", quote(q.key))
	}
	got.err = withContextErr(ctx, got.err)
	return got
}

// attempt returns when r is done.
func (p *pool) attempt(ctx context.Context, r *request) {
	timeout := max(min(time.Until(r.deadline), callTimeout)/3, minAttemptTimeout)
	p.submit(r)
	for pause := timeout; !r.await(min(pause, time.Until(r.deadline)), ctx.Done(), nil); {
		pause = p.checkProgress(r, timeout)
		if ctx.Err() != nil || !time.Now().Before(r.deadline) {
			p.abandon(r)
		}
	}
}

// giveBack releases, in the background, a grant that no caller is told of (duty 5). The mutex is held, and the pool is busy.
func (p *pool) releaseInBackground(key string, token uint64, lease time.Duration) {
	deadline := time.Now().Add(min(lease, firstLease))
	p.busy++
	p.spawn(func() {
		defer p.exit()
		p.retryIdempotent(p.lifetime, request{requestFrame: requestFrame{op: opRelease, number: token, key: key}, deadline: deadline})
	})
}

// deadlineOf is the deadline of ctx, or most from now if that is earlier.
func deadlineOf(ctx context.Context, maximum time.Duration) time.Time {
	deadline := time.Now().Add(maximum)
	if own, ok := ctx.Deadline(); ok && own.Before(deadline) {
		return own
	}
	return deadline
}

// contextErr is ctx.Err without the moment that its timer takes.
func contextErr(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok && ctx.Err() == nil && !time.Now().Before(deadline) {
		return context.DeadlineExceeded
	}
	return ctx.Err()
}

// tooLate is the error of a call whose context has ended before it began.
func checkContext(ctx context.Context) *Error {
	if err := contextErr(ctx); err != nil {
		return withContextErr(ctx, fail(ErrUnavailable, "no server was asked: %v", err))
	}
	return nil
}

// blame adds the end of ctx to err. A call that was cancelled says no more than that, unless its outcome is unknown.
func withContextErr(ctx context.Context, err *Error) *Error {
	ended := contextErr(ctx)
	if ended == nil {
		return err
	}
	if errors.Is(ended, context.Canceled) && err.Kind != ErrUnknown {
		err = fail(context.Canceled, "given up: %v", context.Cause(ctx))
	}
	return err.because(ended, context.Cause(ctx))
}
