// Tests the limit on goroutines for the keys of sets.

package loquet

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"
)

func lockFullSet(t *testing.T, c *Client, prefix string, options ...Option) *LockSet {
	t.Helper()
	keys := make([]string, maxKeys)
	for i := range keys {
		keys[i] = fmt.Sprintf("%s/%02d", prefix, i)
	}
	set, err := c.LockAll(background, keys, options...)
	ok(t, err)
	return set
}

func TestTheGoroutinesForKeysAreBounded(t *testing.T) {
	t.Parallel()
	var f fanOut
	var begun atomic.Int32
	gate, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		f.run(2*maxFanOut, func(int) {
			begun.Add(1)
			<-gate
		})
	}()
	if !eventually(timeout, func() bool { return begun.Load() == maxFanOut+1 && f.lent.Load() == maxFanOut }) {
		t.Error(begun.Load(), "calls are running")
	}
	if begun.Load() < 100*maxKeys {
		t.Error("a hundred full sets need several round trips, which can outlast a short lease on a slow link")
	}
	close(gate)
	if receive(t, done); begun.Load() != 2*maxFanOut || f.lent.Load() != 0 {
		t.Fatal(begun.Load(), "calls were made, and", f.lent.Load(), "goroutines are missing")
	}
}

func TestASetNeedsNoSpareGoroutine(t *testing.T) {
	c, _ := setUp(t)
	c.fanOut.lent.Store(maxFanOut)
	set, err := c.LockAll(background, []string{"a", "b", "c"}, Wait(timeout), Lease(time.Hour))
	if ok(t, err); set.Remaining() <= firstLease {
		t.Fatal("the leases were not extended:", set.Remaining())
	}
	if ok(t, set.Renew(background, 4*time.Minute)); set.locks[2].Remaining() > 4*time.Minute {
		t.Fatal("the last lease was not shortened:", set.locks[2].Remaining())
	}
	ok(t, set.Release())
	waitForCounts(t, c, "c", 0, 0)
}

// With a timeout for each key in turn, these calls would take over five minutes.
func TestTheKeysOfASetShareOneTimeout(t *testing.T) {
	direct, c, first, _ := setUpRoutes(t)
	released := lockFullSet(t, c, "released", Wait(timeout), Lease(4*time.Minute))
	renewed := lockFullSet(t, c, "renewed", Wait(timeout), Lease(4*time.Minute))
	c.fanOut.lent.Store(maxFanOut)
	first.setDown(true)
	releases, renews := make(chan error, 1), make(chan error, 1)
	go func() { renews <- renewed.Renew(background, 4*time.Minute) }()
	go func() { releases <- released.Release() }()
	if err := receive(t, releases); !errors.Is(err, errInBackground) {
		t.Fatal(err)
	}
	if receive(t, renews) == nil {
		t.Fatal("a set was renewed without a server")
	}
	first.setDown(false)
	for key := range released.Tokens() {
		waitForCounts(t, direct, key, 0, 0)
	}
}

func TestAKeyThatAwaitsItsReleaseCannotBeLost(t *testing.T) {
	c, _ := setUp(t)
	set := lockFullSet(t, c, "k", Wait(timeout), Lease(4*time.Minute))
	c.fanOut.lent.Store(maxFanOut)
	first, last := set.locks[0], set.locks[maxKeys-1]
	first.mu.Lock()
	first.release.isBusy = true // The caller then stays at the first key.
	first.mu.Unlock()
	releases := make(chan error, 1)
	go func() { releases <- set.Release() }()
	receive(t, last.Context().Done())
	if err := last.Err(); err != ErrReleased {
		t.Error(err)
	}
	waitForCounts(t, c, last.key, 1, 0)
	first.mu.Lock()
	first.release.isBusy = false
	first.release.callEnded.Signal()
	first.mu.Unlock()
	if err := receive(t, releases); err != nil && !errors.Is(err, errInBackground) {
		t.Fatal(err)
	}
	waitForCounts(t, c, last.key, 0, 0)
}
