// Tests the limits on renewals and watches of a client with many locks.

package loquet

import (
	"container/heap"
	"fmt"
	"math/rand"
	"testing"
	"time"

	"loquet/internal/testseed"
)

// inspect waits until holds, which runs with router.mu held, returns true.
func inspect(t *testing.T, c *Client, what string, holds func(rt *router) bool) {
	t.Helper()
	if !eventually(timeout, func() bool {
		c.router.mu.Lock()
		defer c.router.mu.Unlock()
		return holds(c.router)
	}) {
		t.Fatal("timed out waiting until " + what)
	}
}

func acquireMany(t *testing.T, c *Client, n int, options ...Option) []*Lock {
	locks := make([]*Lock, n)
	errs := make(chan error)
	const callers = 64
	for first := 0; first < callers; first++ {
		go func(i int) {
			var err error
			for ; i < n && err == nil; i += callers {
				locks[i], err = c.Acquire(background, fmt.Sprint("shard/", i), options...)
			}
			errs <- err
		}(first)
	}
	for i := 0; i < callers; i++ {
		ok(t, receive(t, errs))
	}
	return locks
}

func TestRenewalsInFlightAreBounded(t *testing.T) {
	_, c, first, second := setUpRoutes(t)
	const extra = 100
	locks := acquireMany(t, c, maxRenewals+extra, Lease(4*time.Minute))
	for _, l := range locks {
		l.renewalSlot <- struct{}{} // Its renewal then stays in flight, however slow the machine is.
		l.renewSoon()
	}
	counts := func(running, waiting int) func(*router) bool {
		return func(*router) bool {
			c.renewals.mu.Lock()
			defer c.renewals.mu.Unlock()
			return c.renewals.running == running && len(c.renewals.waiting) == waiting
		}
	}
	inspect(t, c, "the excess renewals wait", counts(maxRenewals, extra))
	first.setDown(true)
	second.setDown(false)
	for _, l := range locks {
		<-l.renewalSlot
	}
	inspect(t, c, "all renewals are done", counts(0, 0))
	for _, l := range locks {
		ok(t, l.Err())
	}
}

func TestTheMostUrgentRenewalGoesFirst(t *testing.T) {
	q := renewalQueue{clock: func() time.Duration { return 0 }, running: maxRenewals}
	for _, i := range rand.New(rand.NewSource(testseed.Get(t))).Perm(100) {
		q.push(&lockState{validity: leaseValidity{lostAt: requestTimeout + time.Duration(i)}})
	}
	for i := 0; i < 100; i++ {
		if l := q.next(); l.renewBy != requestTimeout+time.Duration(i) {
			t.Fatal(i, l.renewBy)
		}
	}
	urgent := &lockState{renewBy: time.Second}
	if !q.admits(urgent) {
		t.Fatal("a short lease waits for renewals that may hang for longer")
	}
	heap.Push(&q.waiting, urgent)
	if q.running = 2*maxRenewals + 1; q.next() != nil {
		t.Fatal("urgent renewals are not bounded")
	}
}

func hasWatches(watched, waiting int) func(*router) bool {
	return func(rt *router) bool { return rt.notice.watched.Len() == watched && rt.notice.waiting.Len() == waiting }
}

func TestALockTakesAWatchThatBecomesFree(t *testing.T) {
	c, _ := setUp(t)
	c.router.notice.limit = 2
	locks := acquireMany(t, c, 2, Lease(4*time.Minute))
	inspect(t, c, "two locks are watched", hasWatches(2, 0))
	gone, late := acquire(t, c, "gone"), acquire(t, c, "late", Lease(4*time.Minute))
	inspect(t, c, "two locks wait for a watch", hasWatches(2, 2))
	ok(t, gone.Release())
	inspect(t, c, "a released lock no longer waits", hasWatches(2, 1))
	if got := c.router.call(background, requestFrame{op: opRelease, number: late.Token(), key: "late"}); got.op != opRelease {
		t.Fatal(got.err)
	}
	ok(t, locks[0].Release())
	receive(t, late.Context().Done())
	inspect(t, c, "one lock is watched", hasWatches(1, 0))
}

func TestObserversTakeTheWatchesOfLocks(t *testing.T) {
	const limit = 10
	c, _ := setUp(t, "--max-watches-per-connection", fmt.Sprint(limit))
	locks := acquireMany(t, c, limit+1) // A further lock would be refused too, or wait, depending on when it asks.
	inspect(t, c, "the server has refused a watch", func(rt *router) bool { return rt.notice.limit == limit })
	inspect(t, c, "the locks use all watches", hasWatches(limit, 0))
	var observers []*Observer
	for i := 0; i < limit; i++ {
		observers = append(observers, c.Election("leader").Observe(background))
	}
	for _, o := range observers {
		receive(t, o.States())
		ok(t, o.Err())
	}
	tooMany := c.Election("leader").Observe(background)
	receive(t, tooMany.States())
	failsWith(t, tooMany.Err(), "limit on watches", ErrBusy)
	for _, l := range locks {
		ok(t, l.Err())
	}
}
