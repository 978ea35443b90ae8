// The Lock type: the state of a held lock, and taking over a lock by its token (Adopt).

package loquet

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// A Lock is one grant of a key. Once it is released or lost, it is never held again. Any goroutine may use it.
//
// A Lock that is dropped without a release is still renewed, because its work may still be running. If [Config.Logger] is
// set, it gets a warning once the garbage collector has found the Lock, which can take a long time in an idle process. To
// hold a lock for the life of the process without that warning, keep a reference to it.
type Lock struct{ *lockState }

// A grant is what a server has given to one holder.
type grant struct {
	token      uint64
	assignment *assignment // nil without a pool
	origin     origin
}

// A lockState is the part of a [Lock] to which the client refers. Only the application refers to the Lock itself, so the
// garbage collector can tell when the application has dropped it.
type lockState struct {
	grant
	client      *Client
	key         string
	exclusive   bool
	acquiredAt  time.Duration   // read from leaseClock, like the other times
	values      context.Context // has the values of the acquiring call's context, and is never canceled
	ctx         context.Context
	cancel      context.CancelCauseFunc
	renewalSlot chan struct{} // semaphore that serializes renewals; concurrent ones could reach the server in any order

	previous, next *lockState    // neighbors in heldLocks, which guards them
	due            time.Duration // when to tick; the scheduler guards it
	position       int           // 1 plus the index in the scheduler's heap, or 0
	renewBy        time.Duration // the order in renewalQueue, which guards it
	watch          *watch        // the watch for early notice, or nil; router.mu guards it
	noticeEntry    *list.Element // position in a list of earlyNotices, or nil; router.mu guards it

	ended       atomic.Bool
	cancelWork  atomic.Pointer[context.CancelCauseFunc] // cancels the context that Client.Do passes to its work
	wantsNotice atomic.Bool                             // the lock has been renewed automatically for earlyNoticeAfter
	provisional atomic.Bool                             // LockAll has not returned it, so Client.Close releases it
	lossSteps   atomic.Int32                            // see allowLossEvent

	mu               sync.Mutex // comes after router.mu
	manual           bool
	hasNewEvent      bool // an event of its early notice has arrived since the last automatic renewal began
	autoRenewing     bool // an automatic renewal is queued or in flight
	validity         leaseValidity
	minHold          minHold
	maxHold          time.Duration // 0 if there is no limit
	holdUntil        time.Duration // when maxHold is reached
	longestLease     time.Duration // the longest lease that a server may have set
	stalledBefore    time.Duration // total length of the stalls of this process before the last confirmed renewal
	renewalBegan     time.Duration // when the automatic renewal became due
	overdueAt        time.Duration // when to report that renewal as overdue; 0 if it has been reported
	stalledAtOverdue time.Duration // total length of the stalls when overdueAt was set
	renewErr         *Error        // why the last renewal failed

	release releaseState
}

// hold creates a Lock for a grant. The lock is lost immediately if its validity period t has already ended or the
// client is closed.
func (c *Client) hold(ctx context.Context, o *acquireParams, g grant, t leaseValidity) *Lock {
	now := c.router.leaseClock()
	l := &lockState{
		client: c, key: o.key, grant: g, manual: o.manual, exclusive: o.limit == 1, acquiredAt: now,
		values: context.WithoutCancel(ctx), renewalSlot: make(chan struct{}, 1), validity: t,
		longestLease: o.lease, stalledBefore: c.scheduler.stalledUntil(now),
	}
	l.release.callEnded.L = &l.mu
	l.limitHold(o.maxHold, now)
	l.minHold = minHold{keep: o.minHold.keep, lease: o.minHold.lease, began: now}
	if o.provisional {
		l.provisional.Store(true)
	}
	l.ctx, l.cancel = context.WithCancelCause(l.assignment.addTo(l.mark(l.values)))
	l.mu.Lock()
	if !c.locks.add(l) {
		l.end(l.lost("the client was closed").because(ErrClosed))
	}
	l.schedule(now)
	l.mu.Unlock()
	if c.fake != nil && !c.fake.Holds(l.key, l.token) { // A test revoked the grant while it was on its way.
		l.end(l.notHeldError())
	}
	return l.newHandle()
}

// limitHold starts the maximum hold time d. The caller must hold l.mu, unless l is new.
func (l *lockState) limitHold(d, now time.Duration) {
	if l.maxHold, l.holdUntil = d, now+century; d > 0 {
		l.holdUntil = now + min(d, century)
	}
}

// checkGrant returns an error if a new lock is already lost. Its maximum hold time does not count, because however short
// that is, the acquire has succeeded.
func (l *lockState) checkGrant() *Error {
	if err := l.err(); err != nil && !errors.Is(err, errMaxHold) {
		return err.(*Error)
	}
	return nil
}

// Adopt takes over a lock that was acquired elsewhere, given its token. It renews the lock to verify that the token
// holds it, and returns [ErrLost] if not. Only the [Lease], [MaxHold] and [NoRenewal] options apply. The previous holder
// must not renew the lock, so it acquires with [NoRenewal].
func (c *Client) Adopt(ctx context.Context, key string, token uint64, options ...Option) (*Lock, error) {
	began := c.eventTime()
	var lock *Lock
	var got outcome
	o, err := newAcquireParams(key, options)
	if o.minHold.keep != 0 {
		err = fail(ErrInvalid, "KeepAtLeast counts from the grant, so an adopted lock cannot have it")
	}
	if err == nil {
		got = c.router.callWithin(ctx, &request{requestFrame: extension(key, token, o.lease), mustShorten: true}, century)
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
	o.limit = maxLimit // The token may be a reader's, which must not be renewed whenever another reader comes or goes.
	l := c.hold(ctx, o, grant{token: token, origin: got.origin}, newLeaseValidity(o.lease, got.sentAt))
	if err := l.checkGrant(); err != nil {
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
func (l *Lock) Err() error { return l.err() }

// Remaining returns how long the lock can be relied on without another renewal, or 0 if it is not held. It is never
// longer than what is left of [MaxHold].
func (l *Lock) Remaining() time.Duration { return l.remainingNow() }

func (l *lockState) err() error {
	l.remainingNow()
	return context.Cause(l.ctx)
}

func (l *lockState) remainingNow() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.remaining(l.client.router.leaseClock())
}

var errMaxHold = errors.New("maximum hold time")

// remaining is like Remaining, but the caller must hold l.mu. It marks the lock as lost if its time is up.
func (l *lockState) remaining(now time.Duration) time.Duration {
	if l.ctx.Err() != nil {
		return 0
	}
	if left := min(l.validity.lostAt, l.holdUntil) - now; left > 0 {
		return left
	}
	const why = "no renewal was confirmed in time"
	switch blocked := l.client.scheduler.stalledUntil(now) - l.stalledBefore; {
	case l.holdUntil <= l.validity.lostAt:
		l.end(l.lost(fmt.Sprintf("it has reached its maximum hold time of %v", l.maxHold)).because(errMaxHold))
	// Renewals have about half of the lease to succeed. If stalls took half of that, they are the likely cause.
	case blocked >= l.validity.lease/4:
		l.end(l.lost(blockedText(blocked) + ", so " + why))
	case l.renewErr != nil:
		l.end(l.lost(why + ": " + l.renewErr.text))
	default:
		l.end(l.lost(why))
	}
	return 0
}

func blockedText(d time.Duration) string {
	return fmt.Sprintf("this process was blocked for at least %.1f s (stopped, suspended or starved of CPU)", d.Seconds())
}

// end marks the lock as no longer held. Only the first cause is recorded.
func (l *lockState) end(cause error) {
	l.cancel(cause)
	if cancel := l.cancelWork.Load(); cancel != nil {
		(*cancel)(context.Cause(l.ctx))
	}
	if !l.ended.CompareAndSwap(false, true) {
		return
	}
	l.client.scheduler.retire(l)
	l.client.locks.remove(l)
	if l.client.events != nil && context.Cause(l.ctx) != ErrReleased {
		l.allowLossEvent()
	}
}

// cancelOnEnd makes end call cancel. Unlike context.AfterFunc, it leaves no moment at which the lock's loss is known and
// the work has not been told.
func (l *lockState) cancelOnEnd(cancel context.CancelCauseFunc) {
	l.cancelWork.Store(&cancel)
	if cause := context.Cause(l.ctx); cause != nil {
		cancel(cause)
	}
}

// allowLossEvent is called when EventAcquired has been reported, and when the lock is lost. These can happen in either
// order, and the second call reports EventLost.
func (l *lockState) allowLossEvent() {
	if l.lossSteps.Add(1) == 2 {
		held := l.client.router.leaseClock() - l.acquiredAt
		l.client.events.post(l.values, l.event(EventLost, nil, context.Cause(l.ctx).(*Error), held))
	}
}

func (l *lockState) event(kind EventKind, s *server, err *Error, duration time.Duration) Event {
	event := newEvent(kind, l.key, s, err)
	event.Token, event.Duration = l.token, duration
	return event
}

func (l *lockState) lost(why string) *Error {
	err := fail(ErrLost, "lock %s is no longer held: %s", quote(l.key), why)
	err.Key = l.key
	return err
}

func (l *lockState) notHeldError() *Error {
	return l.lost("its lease expired, or another client released it").because(ErrNotHeld)
}
