// The Lock type: the state of a held lock, taking over a lock by its token (Adopt), and releasing a lock.

package loquet

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// A Lock is one grant of a key. Once it is released or lost, it is never held again. Any goroutine may use it.
type Lock struct {
	client      *Client
	key         string
	token       uint64
	exclusive   bool
	acquiredAt  time.Duration   // read from leaseClock, like the other times
	values      context.Context // has the values of the acquiring call's context, and is never canceled
	ctx         context.Context
	cancel      context.CancelCauseFunc
	renewalSlot chan struct{} // semaphore that serializes renewals; concurrent ones could reach the server in any order

	previous, next *Lock // neighbors in heldLocks, which guards them
	ended          atomic.Bool
	cancelWork     atomic.Pointer[context.CancelCauseFunc] // cancels the context that Client.Do passes to its work
	inDoubt        atomic.Bool                             // an event has arrived since the last automatic renewal began
	provisional    atomic.Bool                             // LockAll has not returned it, so Client.Close releases it
	lossSteps      atomic.Int32                            // see allowLossEvent

	mu           sync.Mutex
	manual       bool
	watch        *watch // nil until the lock has been renewed automatically for watchAfter
	validity     validity
	timer        *time.Timer   // fires when a renewal or the expiry is due, so an idle lock needs no goroutine
	timerDue     time.Duration // when the timer should fire
	blocked      time.Duration // total length of the stalls of this process since the last confirmed renewal
	autoRenewing bool          // an automatic renewal is in progress
	renewalBegan time.Duration // when that renewal started
	overdueAt    time.Duration // when to report that renewal as overdue; 0 if it has been reported
	renewErr     *Error        // why the last renewal failed

	// These fields serialize calls of Release. A mutex would stop the clock of testing/synctest while a call waits.
	isReleasing  bool
	releaseEnded sync.Cond

	release      outcome // combined outcome of all Release calls
	releaseCalls int
}

// hold creates a Lock for a grant. The lock is lost immediately if its validity period t has already ended or the
// client is closed.
func (c *Client) hold(ctx context.Context, o *acquireParams, token uint64, t validity) *Lock {
	l := &Lock{
		client: c, key: o.key, token: token, manual: o.manual, exclusive: o.limit == 1, acquiredAt: c.pool.leaseClock(),
		values: context.WithoutCancel(ctx), renewalSlot: make(chan struct{}, 1), validity: t,
	}
	l.releaseEnded.L = &l.mu
	if o.provisional {
		l.provisional.Store(true)
	}
	l.ctx, l.cancel = context.WithCancelCause(l.mark(l.values))
	l.mu.Lock()
	l.timerDue = l.nextDue(l.acquiredAt)
	l.timer = time.AfterFunc(l.timerDue-l.acquiredAt, l.tick)
	if !c.locks.add(l) {
		l.end(l.lost("the client was closed").because(ErrClosed))
	}
	l.mu.Unlock()
	if c.fake != nil && !c.fake.Holds(l.key, token) { // A test revoked the grant while it was on its way.
		l.end(l.notHeldError())
	}
	return l
}

// Adopt takes over a lock that was acquired elsewhere, given its token. It renews the lock to verify that the token
// holds it, and returns [ErrLost] if not. Only the [Lease] and [NoRenewal] options apply. The previous holder must have
// stopped renewing.
func (c *Client) Adopt(ctx context.Context, key string, token uint64, options ...Option) (*Lock, error) {
	began := c.eventTime()
	var lock *Lock
	var got outcome
	o, err := newAcquireParams(key, options)
	if err == nil {
		got = c.pool.callWithin(ctx, request{requestFrame: extension(key, token, o.lease), mustShorten: true}, century)
		lock, err = c.adopt(ctx, &o, token, &got)
	}
	if c.events != nil {
		c.reportAcquire(ctx, newEvent(EventAcquireFailed, key, got.server, err), began, lock)
	}
	return lock, err.withKey(key)
}

// adopt turns the outcome of the renewal that Adopt sent into a Lock.
func (c *Client) adopt(ctx context.Context, o *acquireParams, token uint64, got *outcome) (*Lock, *Error) {
	switch {
	case got.err != nil:
		return nil, got.err
	case got.op == opNotHeld:
		return nil, fail(ErrLost, "the token does not hold %s", quote(o.key)).because(ErrNotHeld)
	// An earlier attempt at this renewal got no response, so that attempt may still reach the server and shorten the
	// lease. Other processes that use this token would not know about that risk, so return an error.
	case got.mayShorten:
		return nil, unansweredRenewalError(o.key)
	}
	o.limit = maxHolders // The token may be a reader's, which must not be renewed whenever another reader comes or goes.
	l := c.hold(ctx, o, token, newValidity(o.lease, got.sentAt))
	if err := l.Err(); err != nil {
		return nil, err.(*Error)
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
	return l.remaining(l.client.pool.leaseClock())
}

// remaining is like Remaining, but the caller must hold l.mu. It marks the lock as lost if its validity has expired.
func (l *Lock) remaining(now time.Duration) time.Duration {
	if l.ctx.Err() != nil {
		return 0
	}
	if now < l.validity.lostAt {
		return l.validity.lostAt - now
	}
	const why = "no renewal was confirmed in time"
	switch l.recordStall(now); {
	// Renewals have about half of the lease to succeed. If stalls took half of that, they are the likely cause.
	case l.blocked >= l.validity.lease/4:
		l.end(l.lost(blockedText(l.blocked) + ", so " + why))
	case l.renewErr != nil:
		l.end(l.lost(why + ": " + l.renewErr.text))
	default:
		l.end(l.lost(why))
	}
	return 0
}

// recordStall adds the lateness of the timer to l.blocked if it shows a stall, and returns that lateness or 0. The
// caller must hold l.mu.
func (l *Lock) recordStall(now time.Duration) time.Duration {
	late := now - l.timerDue
	if late < minStall {
		return 0
	}
	l.blocked, l.timerDue = l.blocked+late, now
	return late
}

func blockedText(d time.Duration) string {
	return fmt.Sprintf("this process was blocked for at least %.1f s (stopped, suspended or starved of CPU)", d.Seconds())
}

// Release cancels the lock's context and frees the key, trying for up to five seconds. It takes no context, so it works
// even after the caller's context is done. Calling it again resends the release only if no server has responded yet.
//
// Release returns [ErrLost] if the lock was already lost. After any other error, the key is freed when its lease
// expires.
func (l *Lock) Release() error {
	l.mu.Lock()
	for l.isReleasing {
		l.releaseEnded.Wait()
	}
	l.isReleasing = true
	now := l.client.pool.leaseClock()
	l.remaining(now)
	l.mu.Unlock()

	l.end(ErrReleased)
	err := l.sendRelease()
	l.releaseCalls++
	isFirst, server := l.releaseCalls == 1, l.release.server

	l.mu.Lock()
	l.isReleasing = false
	l.releaseEnded.Signal()
	l.mu.Unlock()

	if l.client.events != nil && isFirst && context.Cause(l.ctx) == ErrReleased {
		event := l.event(EventReleased, server, err, now-l.acquiredAt)
		if err != nil && err.Kind == ErrLost {
			event.Kind = EventLost
		}
		l.client.events.report(l.values, event)
	}
	return err.withKey(l.key)
}

// sendRelease frees the key unless a server has already responded, and returns the result of Release. The lock must
// have ended, and the caller must have set l.isReleasing.
func (l *Lock) sendRelease() *Error {
	cause := context.Cause(l.ctx)
	if l.release.op == 0 && !errors.Is(cause, ErrNotHeld) {
		unanswered := l.release.unanswered
		l.release = l.client.pool.call(context.Background(), requestFrame{op: opRelease, number: l.token, key: l.key})
		l.release.unanswered = l.release.unanswered || unanswered
	}
	switch {
	case cause != ErrReleased:
		return cause.(*Error)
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
	if cancel := l.cancelWork.Load(); cancel != nil {
		(*cancel)(context.Cause(l.ctx))
	}
	if !l.ended.CompareAndSwap(false, true) {
		return
	}
	l.timer.Stop()
	l.client.locks.remove(l)
	if l.client.events != nil && context.Cause(l.ctx) != ErrReleased {
		l.allowLossEvent()
	}
}

// cancelOnEnd makes end call cancel. Unlike context.AfterFunc, it leaves no moment at which the lock's loss is known and
// the work has not been told.
func (l *Lock) cancelOnEnd(cancel context.CancelCauseFunc) {
	l.cancelWork.Store(&cancel)
	if cause := context.Cause(l.ctx); cause != nil {
		cancel(cause)
	}
}

// allowLossEvent is called when EventAcquired has been reported, and when the lock is lost. These can happen in either
// order, and the second call reports EventLost.
func (l *Lock) allowLossEvent() {
	if l.lossSteps.Add(1) == 2 {
		held := l.client.pool.leaseClock() - l.acquiredAt
		l.client.events.post(l.values, l.event(EventLost, nil, context.Cause(l.ctx).(*Error), held))
	}
}

func (l *Lock) event(kind EventKind, s *server, err *Error, duration time.Duration) Event {
	event := newEvent(kind, l.key, s, err)
	event.Token, event.Duration = l.token, duration
	return event
}

func (l *Lock) lost(why string) *Error {
	err := fail(ErrLost, "lock %s is no longer held: %s", quote(l.key), why)
	err.Key = l.key
	return err
}

func (l *Lock) notHeldError() *Error {
	return l.lost("its lease expired, or another client released it").because(ErrNotHeld)
}
