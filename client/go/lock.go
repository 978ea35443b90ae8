// The Lock type: the state of a held lock, taking over a lock by its token (Adopt), and releasing a lock.

package loquet

import (
	"context"
	"errors"
	"sync"
	"time"
)

// A Lock is one grant of a key. Once it is released or lost, it is never held again. Any goroutine may use it.
type Lock struct {
	client      *Client
	key         string
	token       uint64
	manual      bool
	ctx         context.Context
	cancel      context.CancelCauseFunc
	renewalSlot chan struct{} // semaphore that serializes renewals; concurrent ones could reach the server in any order

	mu           sync.Mutex
	validity     validity
	timer        *time.Timer // fires when a renewal or the expiry is due, so an idle lock needs no goroutine
	autoRenewing bool        // an automatic renewal is in progress
	renewErr     *Error      // why the last renewal failed

	releaseMu sync.Mutex
	release   outcome // combined outcome of all Release calls
}

// hold creates a Lock for a grant. The lock is lost immediately if its validity period t has already ended or the
// client is closed.
func (c *Client) hold(ctx context.Context, o *acquireParams, token uint64, t validity) *Lock {
	l := &Lock{client: c, key: o.key, token: token, manual: o.manual, renewalSlot: make(chan struct{}, 1), validity: t}
	l.ctx, l.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.timer = time.AfterFunc(l.timerDelay(), l.tick)
	if !c.track(l) {
		l.end(l.lost("the client was closed").because(ErrClosed))
	}
	return l
}

// Adopt takes over a lock that was acquired elsewhere, given its token. It renews the lock to verify that the token
// holds it, and returns [ErrLost] if not. Only the [Lease] and [NoRenewal] options apply. The previous holder must have
// stopped renewing.
func (c *Client) Adopt(ctx context.Context, key string, token uint64, options ...Option) (*Lock, error) {
	o, err := newAcquireParams(key, options)
	if err != nil {
		return nil, err
	}
	got := c.pool.callWithin(ctx, request{requestFrame: extension(key, token, o.lease), mustShorten: true}, callTimeout)
	if got.err != nil {
		return nil, got.err
	}
	if got.op == opNotHeld {
		return nil, fail(ErrLost, "token %d does not hold %s", token, quote(key)).because(ErrNotHeld)
	}
	// An earlier attempt at this renewal got no response, so that attempt may still reach the server and shorten the
	// lease. Other processes that use this token would not know about that risk, so return an error.
	if got.mayShorten {
		return nil, unansweredRenewalError(key)
	}
	l := c.hold(ctx, &o, token, newValidity(o.lease, got.sentAt))
	if err := l.Err(); err != nil {
		return nil, err
	}
	return l, nil
}

// Key returns the key of the lock.
func (l *Lock) Key() string { return l.key }

// Token returns the fencing token, which is greater than that of every earlier grant.
func (l *Lock) Token() uint64 { return l.token }

// Context returns a context that is canceled when the lock is lost or released. [context.Cause] then returns the same
// error as [Lock.Err]. The context inherits the values of the context passed to Acquire, but not its cancellation.
func (l *Lock) Context() context.Context { return l.ctx }

// Err returns nil while the lock is held, and [ErrLost] or [ErrReleased] afterward. It does not contact a server. It
// reads the clock, so it is accurate even immediately after the process was paused.
func (l *Lock) Err() error {
	l.Remaining()
	return context.Cause(l.ctx)
}

// Remaining returns how long the lock can be relied on without another renewal, or 0 if it is not held.
func (l *Lock) Remaining() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.remaining()
}

// remaining is like Remaining, but the caller must hold l.mu. It marks the lock as lost if its validity has expired.
func (l *Lock) remaining() time.Duration {
	switch left := l.validity.lostAt - leaseClock(); {
	case l.ctx.Err() != nil:
	case left > 0:
		return left
	case l.renewErr != nil:
		l.end(l.lost("no renewal was confirmed in time: " + l.renewErr.text))
	default:
		l.end(l.lost("no renewal was confirmed in time"))
	}
	return 0
}

// Release cancels the lock's context and frees the key, trying for up to five seconds. It takes no context, so it works
// even after the caller's context is done. Calling it again resends the release only if no server has responded yet.
//
// Release returns [ErrLost] if the lock was already lost. After any other error, the key is freed when its lease
// expires.
func (l *Lock) Release() error {
	l.releaseMu.Lock()
	defer l.releaseMu.Unlock()
	l.Remaining()
	l.end(ErrReleased)
	cause := context.Cause(l.ctx)
	if l.release.op == 0 && !errors.Is(cause, ErrNotHeld) {
		unanswered := l.release.unanswered
		l.release = l.client.pool.call(context.Background(), requestFrame{op: opRelease, number: l.token, key: l.key})
		l.release.unanswered = l.release.unanswered || unanswered
	}
	switch {
	case cause != ErrReleased:
		return cause
	case l.release.err != nil:
		return l.release.err
	// If an unanswered attempt already released the lock, the retry gets opNotHeld. So opNotHeld means that the lock
	// was lost only if every attempt got a response.
	case l.release.op == opNotHeld && !l.release.unanswered:
		return l.notHeldError()
	}
	return nil
}

// end marks the lock as no longer held. Only the first cause is recorded.
func (l *Lock) end(cause error) {
	l.cancel(cause)
	l.timer.Stop()
	l.client.forget(l)
}

func (l *Lock) lost(why string) *Error {
	return fail(ErrLost, "lock %s is no longer held: %s", quote(l.key), why)
}

func (l *Lock) notHeldError() *Error {
	return l.lost("its lease expired, or another client released it").because(ErrNotHeld)
}
