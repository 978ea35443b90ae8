// Tests the controls of the fake server in real time.

package loquettest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"loquet"
	"loquet/loquettest"
)

const timeout = 30 * time.Second // generous limit for steps that take milliseconds on an idle machine

var background = context.Background()

// is checks that err matches want, which may be nil.
func is(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
}

func acquire(t *testing.T, c *loquet.Client, key string, options ...loquet.Option) *loquet.Lock {
	t.Helper()
	lock, err := c.Acquire(background, key, options...)
	is(t, err, nil)
	return lock
}

type result struct {
	lock *loquet.Lock
	err  error
}

func begin(ctx context.Context, c *loquet.Client, key string, options ...loquet.Option) chan result {
	done := make(chan result, 1)
	go func() {
		lock, err := c.Acquire(ctx, key, options...)
		done <- result{lock, err}
	}()
	return done
}

func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(timeout); !holds(); time.Sleep(100 * time.Microsecond) {
		if time.Now().After(end) {
			t.Fatal("timed out waiting for", what)
		}
	}
}

func receive(t *testing.T, done chan result) result {
	t.Helper()
	until(t, "an acquire", func() bool { return len(done) > 0 })
	return <-done
}

func TestLongNameKeepsItsLastWord(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	c := s.NewClient(loquet.Config{Name: strings.Repeat("a", 190) + " UTC+0100"})
	is(t, receive(t, begin(background, c, "k")).err, nil)
	if h := s.Holders("k"); h[0].Name != strings.Repeat("a", 180)+" UTC+0100" {
		t.Fatal(h)
	}
}

func TestHold(t *testing.T) {
	t.Setenv("LOQUET_TLS_CA", "missing.pem")
	s := loquettest.NewFakeServer(t)
	c, release := s.NewClient(loquet.Config{Name: "web", Endpoints: "ignored;"}), s.Hold("k")
	is(t, receive(t, begin(background, c, "k")).err, loquet.ErrHeld)
	if h, err := c.Who(background, "k", 0); err != nil || h.Name != "another client" {
		t.Fatal(h, err)
	}
	waits := begin(background, c, "k", loquet.WaitForever())
	until(t, "the waiter", func() bool { return slices.Equal(s.Waiters("k"), []string{"web"}) })
	release()
	got := receive(t, waits)
	is(t, got.err, nil)
	release()
	if h := s.Holders("k"); len(h) != 1 || h[0].Name != "web" || h[0].Token != got.lock.Token() || !slices.Equal(s.Keys(), []string{"k"}) {
		t.Fatal(h, s.Keys())
	}
	if is(t, got.lock.Release(), nil); len(s.Keys()) > 0 {
		t.Fatal(s.Keys())
	}
}

func TestExpireIsNoticedAtOnce(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	reader := acquire(t, s.Client(), "k", loquet.Shared())
	err := s.Client().Do(background, "k", func(ctx context.Context, _ uint64) error {
		if n := s.Expire("k"); n != 2 {
			t.Error(n, "holders expired")
		}
		is(t, context.Cause(ctx), loquet.ErrNotHeld)
		is(t, context.Cause(reader.Context()), loquet.ErrLost)
		return nil
	}, loquet.Shared())
	is(t, err, loquet.ErrLost)
	if s.ForceRelease("k") != 0 {
		t.Fatal("the key still had a holder")
	}
}

func TestExpireDoesNotMissAGrantOnItsWay(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	c := s.Client()
	for i := 0; i < 200; i++ {
		s.Hold("k")
		waits := begin(background, c, "k", loquet.WaitForever())
		until(t, "the waiter", func() bool { return len(s.Waiters("k")) == 1 })
		s.Expire("k")
		s.Expire("k")
		if got := receive(t, waits); got.err == nil {
			is(t, got.lock.Err(), loquet.ErrLost)
		}
	}
}

func TestOutagesStartAndEndAtOnce(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	c := s.Client()
	release := s.Hold("held")
	waits := begin(background, c, "held", loquet.WaitForever())
	for i := 0; i < 200; i++ {
		s.SetAvailable(false)
		is(t, receive(t, begin(background, c, "k")).err, loquet.ErrUnavailable)
		s.SetAvailable(true)
		is(t, acquire(t, c, "k").Release(), nil)
	}
	release()
	is(t, receive(t, waits).err, nil)
}

func TestFailNextAcquire(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	c, kinds := s.Client(), []error{loquet.ErrBusy, loquet.ErrUnknown, loquet.ErrUnknown, loquet.ErrBusy}
	for _, kind := range kinds {
		s.FailNextAcquire(kind)
	}
	for _, kind := range append(kinds, nil) {
		is(t, receive(t, begin(background, c, "k", loquet.WaitForever())).err, kind)
	}
}

func TestMisuseWithoutATestPanics(t *testing.T) {
	s := loquettest.NewFakeServer(nil)
	defer s.Close()
	s.Hold("k")
	for text, misuse := range map[string]func(){
		"already held": func() { s.Hold("k") }, "needs loquet.ErrBusy": func() { s.FailNextAcquire(loquet.ErrHeld) },
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, text) {
					t.Errorf("got %s, want %s", got, text)
				}
			}()
			misuse()
		}()
	}
}

func TestLoseNextResponse(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	c := s.Client()
	s.LoseNextResponse()
	is(t, receive(t, begin(background, c, "k", loquet.Lease(4*time.Minute))).err, loquet.ErrUnknown)
	lock := acquire(t, c, "k") // The abandon is ahead of this acquire.
	is(t, lock.Release(), nil)
	s.LoseNextResponse()
	s.LoseNextResponse()
	if next := acquire(t, c, "k", loquet.Wait(timeout)); next.Token() != lock.Token()+3 || len(s.Holders("k")) != 1 {
		t.Fatal(lock.Token(), next.Token(), s.Holders("k"))
	}
}

func TestWaitersKeepTheirOrderThroughAnOutage(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	s.Hold("k")
	var want []string
	for i := 1; i <= 6; i++ {
		begin(background, s.Client(), "k", loquet.WaitForever())
		want = append(want, fmt.Sprint("client-", i))
		until(t, "a waiter", func() bool { return len(s.Waiters("k")) == i })
	}
	s.SetAvailable(false)
	s.SetAvailable(true)
	until(t, "the waiters", func() bool { return len(s.Waiters("k")) == len(want) })
	if got := s.Waiters("k"); !slices.Equal(got, want) {
		t.Fatal(got)
	}
}
