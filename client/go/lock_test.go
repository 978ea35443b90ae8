// Tests the validity, renewal, loss and release of acquired locks.

package loquet

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"
)

func TestValidity(t *testing.T) {
	const s = time.Second
	got := newLeaseValidity(30*s, 100*s)
	is := func(renewAt, lostAt time.Duration) {
		t.Helper()
		if got.renewAt != renewAt || got.lostAt != lostAt {
			t.Fatal(got.renewAt, got.lostAt)
		}
	}
	is(110*s, 126*s)
	got.recordRenewal(600*s, &outcome{response: response{op: opRenewed}, sentAt: 110 * s})
	is(170*s, 649*s)
	got.shorten(30*s, 120*s)
	got.recordRenewal(30*s, &outcome{mayShorten: true})
	is(130*s, 146*s)
	got.recordRenewal(600*s, &outcome{response: response{op: opRenewed}, sentAt: 130 * s})
	// The unanswered 30 s renewal may still reach the server and override the 600 s one, so the client can rely
	// on only 30 s.
	is(140*s, 156*s)
	got.shorten(600*s, 135*s)
	is(140*s, 156*s)
	got.recordRenewal(600*s, &outcome{unanswered: true, mayShorten: true})
	got.postpone(135 * s)
	is(138*s, 156*s)
	got.recordRenewal(600*s, &outcome{response: response{op: opRenewed}, sentAt: 138 * s})
	is(148*s, 164*s)
	if !got.leftUnanswered {
		t.Fatal("a confirmed renewal hides an unanswered one")
	}
}

func TestWhenALockIsDue(t *testing.T) {
	const s = time.Second
	for want, l := range map[time.Duration]*lockState{
		26 * s: {holdUntil: century, hasNewEvent: true, manual: true},
		20 * s: {holdUntil: 20 * s, hasNewEvent: true, autoRenewing: true},
		15 * s: {holdUntil: 15 * s, overdueAt: 18 * s, autoRenewing: true},
	} {
		l.client, l.ctx, l.validity = &Client{scheduler: scheduler{isInPass: true}}, background, newLeaseValidity(30*s, 0)
		l.wantsNotice.Store(true)
		if l.schedule(10 * s); l.due != want {
			t.Errorf("due at %v, want %v", l.due, want)
		}
	}
}

func TestAStallPostponesAnOverdueRenewalOnce(t *testing.T) {
	const s = time.Second
	l := &lockState{autoRenewing: true, validity: newLeaseValidity(30*s, 0)}
	l.expectRenewal(&tickContext{now: 10 * s})
	// The stall ends 6 s before the lock would be lost, and the renewal gets half of that.
	for now := 20 * s; now < 26*s; now += s {
		if got := l.checkOverdue(&tickContext{now: now, stalled: 5 * s}); got != (now == 23*s) {
			t.Errorf("overdue at %v: %v", now, got)
		}
	}
}

func TestAQueuedRenewalIsDroppedOnceRenewalHasStopped(t *testing.T) {
	c, _ := setUp(t)
	lock := acquire(t, c, "k", NoRenewal())
	before := lock.validity
	if lock.autoRenew(); lock.validity != before {
		t.Fatal("the lock was renewed")
	}
}

func TestALockKnowsHowLongAndWhereToRetryItsRelease(t *testing.T) {
	c, _ := setUp(t)
	granted := acquire(t, c, "k", NoRenewal())
	lock, err := c.Adopt(background, "k", granted.Token(), NoRenewal())
	ok(t, err)
	ok(t, lock.Renew(background, time.Hour))
	ok(t, lock.Renew(background, time.Minute))
	if lock.longestLease != time.Hour || lock.origin != granted.origin {
		t.Fatal(lock.longestLease, lock.origin)
	}
}

// Timers stand still during a suspend. Only the clock for leases advances.
func TestASuspendRenewsOrEndsLocks(t *testing.T) {
	c, _ := setUp(t)
	var suspended atomic.Int64
	c.router.leaseClock = func() time.Duration { return leaseClock() + time.Duration(suspended.Load()) }
	c.router.notice.limit = 0 // An event would cause a renewal too.
	long, short := acquire(t, c, "long", Lease(time.Hour)), acquire(t, c, "short", Lease(3*time.Minute))
	inspect(t, c, "nothing is due for a minute", hasWatches(0, 2))
	before := short.Remaining()
	suspended.Add(int64(25 * time.Second))
	if !eventually(timeout, func() bool { return short.Remaining() > before-20*time.Second }) {
		t.Fatal("the lock was not renewed")
	}
	suspended.Add(int64(time.Hour))
	failsWith(t, short.Err(), "this process was blocked", ErrLost)
	receive(t, long.Context().Done())
}

func TestLockOutlivesItsLeaseAndItsContext(t *testing.T) {
	type name struct{}
	c, _ := setUp(t)
	ctx, cancel := context.WithCancel(context.WithValue(background, name{}, 7))
	lock, err := c.Acquire(ctx, "k", Lease(5*time.Second))
	cancel()
	ok(t, err)
	failsWith(t, <-begin(background, c, "k", Wait(6*time.Second)), "", ErrHeld)
	if lock.Context().Err() != nil || lock.Context().Value(name{}) != 7 {
		t.Fatal(lock.Context())
	}
	ok(t, lock.Release())
	ok(t, lock.Release())
	failsWith(t, context.Cause(lock.Context()), "", ErrReleased)
	failsWith(t, lock.Renew(background, time.Minute), "", ErrReleased)
}

func TestLossIsReportedBeforeTheNextGrant(t *testing.T) {
	c, _ := setUp(t)
	lock := acquire(t, c, "k", NoRenewal())
	ok(t, lock.Renew(background, 3*time.Second))
	acquire(t, c, "k", Wait(20*time.Second))
	failsWith(t, lock.Err(), "'k' is no longer held", ErrLost)
	failsWith(t, lock.Release(), "'k' is no longer held", ErrLost)
}

func TestLossOfTheServerCancelsTheContext(t *testing.T) {
	c, server := setUp(t)
	lock := acquire(t, c, "k", Lease(3*time.Second))
	server.kill()
	receive(t, lock.Context().Done())
	failsWith(t, context.Cause(lock.Context()), "'k' is no longer held", ErrLost)
}

func TestDoReportsALossThatTheWorkIgnores(t *testing.T) {
	c, _ := setUp(t)
	err := c.Do(background, "k", func(ctx context.Context, token uint64) error {
		adopted, err := c.Adopt(ctx, "k", token)
		ok(t, err)
		ok(t, adopted.Release())
		_, err = c.Adopt(background, "k", token)
		failsWith(t, err, "does not hold", ErrLost, ErrNotHeld)
		receive(t, ctx.Done())
		failsWith(t, context.Cause(ctx), "", ErrLost, ErrNotHeld)
		return io.EOF
	}, Lease(9*time.Second))
	failsWith(t, err, "", ErrLost, io.EOF)
}

func TestDoReleasesAfterAPanic(t *testing.T) {
	c, _ := setUp(t)
	defer func() {
		if recover() != io.EOF {
			t.Error("the panic was swallowed")
		}
		acquire(t, c, "k")
	}()
	c.Do(background, "k", func(context.Context, uint64) error { panic(io.EOF) })
}

func TestAnAcquireSucceedsWithAnyMaxHold(t *testing.T) {
	c, _ := setUp(t)
	lock := acquire(t, c, "k", MaxHold(time.Nanosecond))
	failsWith(t, lock.Release(), "maximum hold time", ErrLost)
	if lock = acquire(t, c, "k", MaxHold(1<<63-1)); lock.Remaining() > 30*time.Second {
		t.Fatal("the lock outlasts its lease")
	}
	ok(t, lock.Release())
}
