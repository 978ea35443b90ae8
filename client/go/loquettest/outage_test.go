//go:build go1.25

// Tests background releases and the maximum hold time, on the fake clock of testing/synctest.

package loquettest_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"loquet"
	"loquet/loquettest"
)

func TestCloseFinishesOnlyRequestedReleases(t *testing.T) {
	inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
		c := s.Client()
		set, err := c.LockAll(background, []string{"a", "b"}, loquet.Lease(time.Hour))
		is(t, err, nil)
		acquire(t, c, "held", loquet.Lease(time.Hour))
		s.SetAvailable(false)
		is(t, set.Release(), loquet.ErrUnavailable)
		after(5 * time.Second)
		time.Sleep(10 * time.Minute)
		time.AfterFunc(time.Second, func() { s.SetAvailable(true) })
		is(t, c.Close(), nil)
		if keys := s.Keys(); len(keys) != 1 || keys[0] != "held" {
			t.Fatal(keys)
		}
	})
}

func TestAReleaseOutlastsClose(t *testing.T) {
	// The call may begin before or after Close. Without an end to the outage, the release must end with the test.
	for _, releaseAt := range []time.Duration{0, 3 * time.Second, 9 * time.Second} {
		for _, recovers := range []bool{true, false} {
			inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
				c := s.Client()
				set, err := c.LockAll(background, []string{"a", "b"}, loquet.Lease(time.Hour))
				is(t, err, nil)
				s.SetAvailable(false)
				time.AfterFunc(4*time.Second, func() { c.Close() })
				time.Sleep(releaseAt)
				_ = set.Release()
				after(releaseAt + 5*time.Second)
				time.Sleep(time.Minute)
				s.SetAvailable(recovers)
				time.Sleep(time.Second)
				if keys := s.Keys(); len(keys) == 0 != recovers {
					t.Fatal(releaseAt, keys)
				}
			})
		}
	}
}

func TestABackgroundReleaseGivesUp(t *testing.T) {
	for outage, closing := range map[time.Duration]time.Duration{60 * time.Minute: 2 * time.Second, 61 * time.Minute: 0} {
		inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
			c := s.Client()
			lock := acquire(t, c, "k")
			s.SetAvailable(false)
			is(t, lock.Release(), loquet.ErrUnavailable)
			time.Sleep(outage)
			is(t, c.Close(), nil)
			after(5*time.Second + outage + closing)
		})
	}
}

func TestMaxHold(t *testing.T) {
	for _, releases := range []bool{false, true} {
		inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
			time.AfterFunc(time.Minute, s.Hold("k"))
			lock := acquire(t, s.Client(), "k", loquet.WaitForever(), loquet.MaxHold(95*time.Second))
			waits := begin(background, s.Client(), "k", loquet.WaitForever())
			<-lock.Context().Done()
			after(155 * time.Second)
			if is(t, lock.Err(), loquet.ErrLost); !strings.Contains(lock.Err().Error(), "maximum hold time of 1m35s") {
				t.Fatal(lock.Err())
			}
			if releases {
				is(t, lock.Release(), loquet.ErrLost)
			}
			lostAt := time.Now()
			is(t, (<-waits).err, nil)
			// The last renewal was at most a third of the lease before the loss.
			if took := time.Since(lostAt); releases && took != 0 || !releases && (took < 20*time.Second || took > 30*time.Second) {
				t.Fatal("the key was freed after", took)
			}
		})
	}
}

func TestMaxHoldOfSetsAndTerms(t *testing.T) {
	inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
		c := s.Client()
		set, err := c.LockAll(background, []string{"a", "b"}, loquet.MaxHold(time.Minute), loquet.Shared())
		is(t, err, nil)
		<-set.Context().Done()
		after(time.Minute)
		terms := 0
		is(t, c.Election("k", loquet.MaxHold(time.Minute)).Run(background, "", func(ctx context.Context, _ *loquet.Leadership) error {
			if terms++; terms < 3 {
				<-ctx.Done()
			}
			return nil
		}), nil)
		after(3 * time.Minute)
		if keys := s.Keys(); len(keys) > 0 {
			t.Fatal(keys)
		}
		_, err = c.Acquire(background, "k", loquet.MaxHold(-1))
		is(t, err, loquet.ErrInvalid)
	})
}
