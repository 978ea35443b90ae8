// Makes a call for each key of a set, on a bounded number of goroutines.
//
// With a goroutine for every key, a thousand sets put tens of thousands of goroutines in line for the processors, router.mu
// and the connection. The renewal of any other lock then waits behind them all.

package loquet

import (
	"sync"
	"sync/atomic"
	"time"
)

// A fanOut lends goroutines to all sets of a client.
type fanOut struct{ lent atomic.Int32 }

// run calls step for 0 to count-1, starting the calls in that order, and waits for them. While no goroutine is left, the
// caller makes the next call itself, so it never waits for another set. The calls must therefore share any timeout.
func (f *fanOut) run(count int, step func(i int)) {
	var calls sync.WaitGroup
	for i := 0; i < count; i++ {
		if f.lent.Add(1) > maxFanOut {
			f.lent.Add(-1)
			step(i)
			continue
		}
		calls.Add(1)
		go func(i int) {
			defer calls.Done()
			defer f.lent.Add(-1)
			step(i)
		}(i)
	}
	calls.Wait()
}

// runOrGiveUp is like run, for calls that each have a timeout of their own. Once one has returned false and requestTimeout
// has passed, it omits the rest.
func (f *fanOut) runOrGiveUp(count int, step func(i int) bool) {
	var hasFailed atomic.Bool
	began := time.Now()
	f.run(count, func(i int) {
		if hasFailed.Load() && time.Since(began) >= requestTimeout {
			return
		}
		if !step(i) {
			hasFailed.Store(true)
		}
	})
}
