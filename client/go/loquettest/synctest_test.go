//go:build go1.25

// Package synctest needs the timer channels of Go 1.23, but go.mod names an older version.
//go:debug asynctimerchan=0

// Tests the fake server, and the client's timing, on the fake clock of testing/synctest. A bubble fails if a goroutine
// outlives it, so these tests also detect leaks.

package loquettest_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loquet"
	"loquet/internal/inmemory"
	"loquet/loquettest"
)

func inBubble(t *testing.T, test func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration))) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		test(t, loquettest.NewFakeServer(t), func(want time.Duration) {
			t.Helper()
			if got := time.Since(began); got != want {
				t.Fatalf("%v have passed, want %v", got, want)
			}
		})
	})
}

func TestRenewalOutlastsAWait(t *testing.T) {
	inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
		lock := acquire(t, s.Client(), "k")
		is(t, (<-begin(background, s.Client(), "k", loquet.Wait(10*time.Minute))).err, loquet.ErrHeld)
		after(10 * time.Minute)
		is(t, lock.Release(), nil)
	})
}

func TestALeaseRunsOut(t *testing.T) {
	inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
		lock := acquire(t, s.Client(), "k", loquet.NoRenewal())
		waits := begin(background, s.Client(), "k", loquet.Wait(time.Minute))
		<-lock.Context().Done()
		after(26 * time.Second)
		is(t, (<-waits).err, nil)
		after(30 * time.Second)
	})
}

func TestKeepAtLeastCountsFromTheGrant(t *testing.T) {
	inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
		time.AfterFunc(time.Minute, s.Hold("k"))
		lock := acquire(t, s.Client(), "k", loquet.WaitForever(), loquet.Lease(time.Hour), loquet.KeepAtLeast(10*time.Minute))
		time.Sleep(3 * time.Minute)
		is(t, lock.Release(), nil)
		is(t, lock.Err(), loquet.ErrReleased)
		acquire(t, s.Client(), "k", loquet.Wait(time.Hour))
		after(11 * time.Minute)
	})
}

func TestKeepAtLeastEndsOnTimeAfterAnOutage(t *testing.T) {
	inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
		lock := acquire(t, s.Client(), "k", loquet.Lease(time.Hour), loquet.KeepAtLeast(time.Minute))
		s.SetAvailable(false)
		synctest.Wait()
		is(t, lock.Release(), loquet.ErrUnavailable)
		s.SetAvailable(true)
		acquire(t, s.Client(), "k", loquet.Wait(time.Hour))
		after(time.Minute)
		is(t, lock.Release(), nil)
	})
}

func TestKeepAtLeastNeedsAnAcquire(t *testing.T) {
	client, option := loquettest.NewFakeServer(t).Client(), loquet.KeepAtLeast(time.Minute)
	_, err := client.Election("k", option).Campaign(background, "")
	is(t, err, loquet.ErrInvalid)
	_, err = client.Adopt(background, "k", 1, option)
	is(t, err, loquet.ErrInvalid)
}

func TestALostSetIsNoLongerRenewed(t *testing.T) {
	inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
		time.AfterFunc(10*time.Minute, s.Hold("b"))
		set, err := s.Client().LockAll(background, []string{"a", "b"}, loquet.WaitForever())
		is(t, err, nil)
		after(10 * time.Minute)
		time.Sleep(time.Minute)
		is(t, set.Err(), nil)
		s.Expire("b")
		time.Sleep(31 * time.Second)
		if keys := s.Keys(); len(keys) > 0 {
			t.Fatal(keys)
		}
	})
}

func TestEventsOfAnOutage(t *testing.T) {
	for lease, lostAfter := range map[time.Duration]time.Duration{time.Second: 800 * time.Millisecond, 30 * time.Second: 26 * time.Second} {
		inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
			events := make(chan loquet.EventKind, 1000)
			c := s.NewClient(loquet.Config{Hook: loquet.HookFunc(func(_ context.Context, e loquet.Event) { events <- e.Kind })})
			lock := acquire(t, c, "k", loquet.Lease(lease))
			s.SetAvailable(false)
			<-lock.Context().Done()
			if after(lostAfter); !strings.Contains(lock.Err().Error(), "no leader") {
				t.Fatal(lock.Err())
			}
			synctest.Wait()
			s.SetAvailable(true)
			synctest.Wait()
			var got []loquet.EventKind
			for len(events) > 0 {
				got = append(got, <-events)
			}
			want := []loquet.EventKind{"connected", "acquired", "disconnected", "renew_failed", "lost", "connected"}
			if !slices.Equal(slices.Compact(got), want) {
				t.Fatal(got)
			}
		})
	}
}

func TestConcurrentCallsDoNotStopTheClock(t *testing.T) {
	inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
		c := s.Client()
		lock := acquire(t, c, "k")
		s.SetAvailable(false)
		errs := make(chan error, 2)
		for i := 0; i < cap(errs); i++ {
			go func() { errs <- lock.Release() }()
		}
		is(t, <-errs, loquet.ErrUnavailable)
		after(5 * time.Second)
		go c.Close()
		is(t, c.Close(), nil)
		<-errs
	})
}

func TestAWaitNeverTimesOutAfterAnUnknownAttempt(t *testing.T) {
	inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
		s.Hold("k")
		c := s.Client()
		s.LoseNextResponse()
		begin(background, c, "k", loquet.Wait(time.Second)) // Its lost timeout breaks the connection of both waits.
		synctest.Wait()
		is(t, (<-begin(background, c, "k", loquet.Wait(time.Minute))).err, loquet.ErrUnknown)
		after(time.Minute)
	})
}

func TestAnEndlessWaitKeepsItsPosition(t *testing.T) {
	const day = 20 * time.Second
	for _, want := range []error{nil, context.Canceled, loquet.ErrHeld, loquet.ErrClosed, loquet.ErrBusy} {
		inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
			release, c := s.Hold("k"), s.Client()
			ctx, cancel := context.WithTimeout(background, 5*day)
			defer cancel()
			waits := begin(ctx, c, "k", inmemory.WaitForever(day).(loquet.Option))
			synctest.Wait()
			begin(background, s.Client(), "k", loquet.WaitForever())
			time.Sleep(3*day + time.Second)
			if waiters := s.Waiters("k"); !slices.Equal(waiters, []string{"client-1", "client-2"}) {
				t.Fatal(waiters)
			}
			switch want {
			case nil:
				release()
			case context.Canceled:
				cancel()
			case loquet.ErrClosed:
				c.Close()
			case loquet.ErrBusy: // The earlier attempt stays in the queue until it is abandoned.
				s.FailNextAcquire(loquet.ErrBusy)
			}
			err := (<-waits).err
			synctest.Wait()
			if is(t, err, want); errors.Is(err, loquet.ErrUnknown) || len(s.Waiters("k")) != 1 {
				t.Fatal(err, s.Waiters("k"))
			}
		})
	}
}
