// Tests what the comparison with a real server cannot: pools together with the controls of the fake server.

package loquettest_test

import (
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

func TestALostGrantDoesNotKeepItsSlot(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	s.LoseNextResponse()
	lock := acquire(t, s.Client(), "k", loquet.Pool("gpu0", "gpu1"), loquet.Wait(timeout))
	if lock.Item() != "gpu0" || len(s.Holders("k")) != 1 {
		t.Fatal(lock.Item(), s.Holders("k"))
	}
}

func TestAWaiterAloneFixesThePool(t *testing.T) {
	s := loquettest.NewFakeServer(t)
	s.Hold("k")
	begin(background, s.Client(), "k", loquet.PoolSize(2), loquet.Wait(timeout))
	until(t, "the waiter", func() bool { return len(s.Waiters("k")) == 1 })
	_, err := s.Client().Acquire(background, "k", loquet.PoolSize(3))
	is(t, err, loquet.ErrPoolMismatch)
}
