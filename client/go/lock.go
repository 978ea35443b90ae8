package loquet

import (
	"context"
	"errors"
	"sync"
	"time"
)

// A Lock is one grant of a key. It is held until it is released or lost, and never again after that. It belongs to no goroutine.
type Lock struct {
	client      *Client
	key         string
	token       uint64
	manual      bool
	ctx         context.Context
	cancel      context.CancelCauseFunc
	renewalSlot chan struct{} // full during a renewal: of two at once nobody would know which counts

	mu           sync.Mutex
	validity     validity
	timer        *time.Timer // a lock has no goroutine while nothing is due
	autoRenewing bool        // an automatic renewal is under way
	renewErr     *Error      // why the last renewal failed

	releaseMu sync.Mutex
	release   outcome // of all tries
}

// hold makes a lock. It is lost from the start if its term is over or the client is closed.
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

// Adopt takes over a lock that was acquired elsewhere, by its token. It renews the lock to learn that it is held, and fails
// with [ErrLost] if it is not. Of the options [Lease] and [NoRenewal] count. The former holder must have stopped renewing.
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
		return nil, fail(ErrLost, "the token %d does not hold %s", token, quote(key)).because(ErrNotHeld)
	}
	if got.mayShorten { // others who have the token can't allow for that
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

// Context returns a context for the work, which is cancelled when the lock is lost or released; [context.Cause] then
// gives what Err does. It has the values of the context that the lock was acquired with, but does not end with that.
func (l *Lock) Context() context.Context { return l.ctx }

// Err returns nil while the lock is held, then [ErrLost] or [ErrReleased]. It asks no server, but looks at the clock, so
// it is right even in the first moment after the process stood still.
func (l *Lock) Err() error {
	l.Remaining()
	return context.Cause(l.ctx)
}

// Remaining returns for how long the lock can be relied on without another renewal; 0 if it is not held.
func (l *Lock) Remaining() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.remaining()
}

// remaining ends a lock whose term is over. The mutex is held.
func (l *Lock) remaining() time.Duration {
	switch left := l.validity.lostAt - leaseClock(); {
	case l.ctx.Err() != nil:
	case left > 0:
		return left
	case l.renewErr != nil:
		l.end(l.lost("its lease could not be renewed: " + l.renewErr.text))
	default:
		l.end(l.lost("no renewal of its lease was confirmed in time"))
	}
	return 0
}

// Release cancels the lock's context and frees the key. It takes no context, so that it works when the caller's has ended,
// and tries for five seconds. It may be called again, which does something only if no server has answered before.
//
// It returns [ErrLost] if the lock was lost before. After any other error the key is free when its lease ends.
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
	case l.release.op == opNotHeld && !l.release.unanswered: // a repeated release may find its own work done
		return l.notHeldError()
	}
	return nil
}

// end ends the holding. The first cause counts.
func (l *Lock) end(cause error) {
	l.cancel(cause)
	l.timer.Stop()
	l.client.forget(l)
}

func (l *Lock) lost(why string) *Error {
	return fail(ErrLost, "the lock on %s is lost: %s", quote(l.key), why)
}

func (l *Lock) notHeldError() *Error {
	return l.lost("the server says that its token holds it no longer").because(ErrNotHeld)
}
