// Tests elections and sets of keys on the fake server.

package loquettest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"loquet"
	"loquet/loquettest"
)

func holdsOnly(t *testing.T, s *loquettest.FakeServer, keys ...string) {
	t.Helper()
	until(t, fmt.Sprint(" only these keys to be held: ", keys), func() bool { return slices.Equal(s.Keys(), keys) })
}

func TestACampaignAndAnObserverOutlastFailures(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	release, observer := s.Hold("k"), s.Client().Election("k").Observe(background)
	first := <-observer.States()
	s.FailNextAcquire(loquet.ErrUnknown)
	s.FailNextAcquire(loquet.ErrBusy)
	done := make(chan result, 1)
	go func() {
		_, err := s.Client().Election("k").Campaign(background, "me")
		done <- result{err: err}
	}()
	until(t, "the candidate", func() bool { return len(s.Waiters("k")) == 1 })
	s.SetAvailable(false)
	s.SetAvailable(true)
	until(t, "the candidate to return", func() bool { return len(s.Waiters("k")) == 1 })
	release()
	is(t, receive(t, done).err, nil)
	second := <-observer.States()
	if first.Leader.Name != "another client" || second.Leader.Value != "me" || second.Revision <= first.Revision || second.Reset {
		t.Fatal(first, second)
	}
	if h := s.Holders("k"); len(h) != 1 || h[0].Value != "me" {
		t.Fatal(h)
	}
}

func TestRunCampaignsAgainOnlyAfterALoss(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	e, own, terms := s.Client().Election("k", loquet.NoRenewal(), loquet.Shared()), errors.New("own error"), 0
	is(t, e.Run(background, "me", func(ctx context.Context, term *loquet.Leadership) error {
		if h := s.Holders("k"); h[0].Limit != 1 || h[0].Token != term.Token() {
			t.Fatal(h)
		}
		if terms++; terms == 3 {
			return own
		}
		s.ForceRelease("k")
		is(t, context.Cause(ctx), loquet.ErrLost)
		return []error{nil, ctx.Err()}[terms-1]
	}), own)
	holdsOnly(t, s)
	is(t, e.Run(background, "me", func(_ context.Context, term *loquet.Leadership) error { return term.Resign() }), nil)
}

func TestRunResignsAfterCancellationOrAPanic(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	e := s.Client().Election("k")
	ctx, cancel := context.WithCancel(background)
	is(t, e.Run(ctx, "me", func(ctx context.Context, term *loquet.Leadership) error {
		cancel()
		is(t, ctx.Err(), context.Canceled)
		return term.Err() // The term lasts until the work has stopped.
	}), context.Canceled)
	holdsOnly(t, s)
	defer func() {
		if holdsOnly(t, s); recover() != "boom" {
			t.Fatal("the panic was swallowed")
		}
	}()
	e.Run(background, "me", func(context.Context, *loquet.Leadership) error { panic("boom") })
}

func failsOn(t *testing.T, err, kind error, key string) {
	t.Helper()
	var failure *loquet.Error
	if !errors.As(err, &failure) || failure.Kind != kind || failure.Key != key {
		t.Fatalf("got %#v, want %v for %q", err, kind, key)
	}
}

func TestLockAllReleasesItsKeysAfterAnyFailure(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	c, keys := s.Client(), []string{"d", "c", "b", "a", "a"}
	s.Hold("c")
	_, err := c.LockAll(background, keys)
	failsOn(t, err, loquet.ErrHeld, "c")
	_, err = c.LockAll(background, []string{"a", "b\n"})
	failsOn(t, err, loquet.ErrInvalid, "b\n")
	_, err = c.LockAll(background, nil)
	failsOn(t, err, loquet.ErrInvalid, "")
	canceled, cancel := context.WithCancel(background)
	for _, test := range []struct {
		ctx       context.Context
		interrupt func()
		kind      error
		key       string
	}{
		{canceled, cancel, context.Canceled, "c"},
		{background, func() { s.Expire("a") }, loquet.ErrLost, "a"},
		{background, func() { c.Close() }, loquet.ErrClosed, "c"},
	} {
		done := make(chan result, 1)
		go func(ctx context.Context) {
			_, err := c.LockAll(ctx, keys, loquet.WaitForever())
			done <- result{err: err}
		}(test.ctx)
		until(t, "the waiter", func() bool { return len(s.Waiters("c")) == 1 })
		test.interrupt()
		failsOn(t, receive(t, done).err, test.kind, test.key)
		holdsOnly(t, s, "c")
	}
	if !slices.Equal(keys, []string{"d", "c", "b", "a", "a"}) {
		t.Fatal("the caller's slice was changed")
	}
}

func TestTheLinksOfAnAttemptWithALostResponseAreReplaced(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	release, done := s.Hold("a"), make(chan result, 1)
	s.LoseNextResponse()
	go func() {
		set, err := s.Client().LockAll(background, []string{"a", "b", "c"}, loquet.Wait(timeout))
		if err == nil {
			err = set.Release()
		}
		done <- result{err: err}
	}()
	until(t, "the waiter", func() bool { return len(s.Waiters("a")) == 1 })
	holdsOnly(t, s, "a")
	release()
	is(t, receive(t, done).err, nil)
	holdsOnly(t, s)
}

func TestTheLossOfOneKeyIsTheLossOfTheSet(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	set, err := s.Client().LockAll(background, []string{"a", "b", "c"})
	is(t, err, nil)
	is(t, set.Renew(background, timeout*2), nil)
	if set.Remaining() <= timeout || set.Tokens()["b"] != s.Holders("b")[0].Token {
		t.Fatal(set.Remaining(), set.Tokens())
	}
	s.Expire("b")
	s.Expire("a")
	failsOn(t, context.Cause(set.Context()), loquet.ErrLost, "b")
	holdsOnly(t, s, "c")
	failsOn(t, set.Release(), loquet.ErrLost, "b")
	holdsOnly(t, s)
}
