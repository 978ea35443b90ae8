// Tests the validity, renewal, loss and release of acquired locks.

package loquet

import (
	"context"
	"io"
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
	got.recordRenewal(600*s, &outcome{response: response{op: opRenew}, sentAt: 110 * s})
	is(170*s, 649*s)
	got.shorten(30*s, 120*s)
	got.recordRenewal(30*s, &outcome{mayShorten: true})
	is(130*s, 146*s)
	got.recordRenewal(600*s, &outcome{response: response{op: opRenew}, sentAt: 130 * s})
	// The unanswered 30 s renewal may still reach the server and override the 600 s one, so the client can rely
	// on only 30 s.
	is(140*s, 156*s)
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
	ok(t, acquire(t, c, "k", MaxHold(1<<63-1)).Release())
}
