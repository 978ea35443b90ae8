// Tests what the comparison with a real server cannot: pools together with the controls of the fake server.

package loquettest_test

import (
	"fmt"
	"strings"
	"testing"

	"loquet"
	"loquet/loquettest"
)

func TestAWaiterGetsTheSlotOfAnExpiredHolder(t *testing.T) {
	s, gpus := loquettest.NewFakeServer(t), loquet.Pool("gpu0")
	c := s.Client()
	expired := acquire(t, c, "k", gpus)
	waiting := begin(background, s.Client(), "k", gpus, loquet.Wait(timeout))
	until(t, "the waiter", func() bool { return len(s.Waiters("k")) == 1 })
	s.Expire("k")
	if got := receive(t, waiting); got.err != nil || got.lock.Item() != "gpu0" {
		t.Fatal(got)
	}
	if check, err := c.Check(background, "k", expired.Token()); err != nil || check.Held {
		t.Fatal(check, err)
	}
}

func TestALostGrantDoesNotKeepItsSlots(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	s.LoseNextResponse()
	lock := acquire(t, s.Client(), "k", loquet.Pool("a", "b", "c", "d"), loquet.Count(2), loquet.Wait(timeout))
	if fmt.Sprint(lock.Items()) != "[a b]" || lock.Token() != 2 || len(s.Holders("k")) != 1 {
		t.Fatal(lock.Items(), lock.Token(), s.Holders("k"))
	}
}

func TestALargerPoolLeavesAWaiterItsFreeSlots(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	s.HoldSlot("k", loquet.PoolSize(2))
	begin(background, s.Client(), "k", loquet.PoolSize(2), loquet.Count(2), loquet.Wait(timeout))
	until(t, "the waiter", func() bool { return len(s.Waiters("k")) == 1 })
	if slot, _ := s.HoldSlot("k", loquet.PoolSize(3)); slot != 2 {
		t.Fatal(slot)
	}
}

func TestAWaiterAloneFixesThePool(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	s.Hold("k")
	begin(background, s.Client(), "k", loquet.PoolSize(2), loquet.Wait(timeout))
	until(t, "the waiter", func() bool { return len(s.Waiters("k")) == 1 })
	_, err := s.Client().Acquire(background, "k", loquet.Pool("a", "b"))
	is(t, err, loquet.ErrPoolMismatch)
}

func TestAHeldSlotIsTakenUntilItIsReleased(t *testing.T) {
	s, gpus := loquettest.NewFakeServer(t), loquet.Pool("gpu0", "gpu1", "gpu2")
	first, release := s.HoldSlot("k", gpus)
	second, _ := s.HoldSlot("k", gpus)
	if lock := acquire(t, s.Client(), "k", gpus); first != 0 || second != 1 || lock.Item() != "gpu2" {
		t.Fatal(first, second, lock.Item())
	}
	_, err := s.Client().Acquire(background, "k", gpus)
	is(t, err, loquet.ErrHeld)
	release()
	if lock := acquire(t, s.Client(), "k", gpus); lock.Item() != "gpu0" {
		t.Fatal(lock.Item())
	}
}

func TestHoldSlotExplainsItsFailures(t *testing.T) {
	s := loquettest.NewFakeServer(nil)
	defer s.Close()
	s.HoldSlot("k", loquet.PoolSize(1))
	for _, c := range []struct {
		pool loquet.Option
		want string
	}{
		{loquet.PoolSize(1), "already held"},
		{loquet.Pool("a"), "a different pool"},
		{loquet.Pool("a", "a"), "twice"},
		{loquet.Limit(2), "must be Pool or PoolSize"},
		{nil, "must be Pool or PoolSize"},
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, c.want) {
					t.Errorf("got %q, want %q", got, c.want)
				}
			}()
			s.HoldSlot("k", c.pool)
		}()
	}
}
