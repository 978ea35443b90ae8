// Tests which requests wait for other callers, to share a write with them.

package loquet

import (
	"context"
	"net"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"
)

// With one core, the scheduler's order is predictable. The test sets that for the process, so it is not parallel.
func TestConcurrentCallersShareWrites(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	endpoint, _ := serve(t)
	through := &route{target: endpoint}
	c := open(t, Config{Endpoints: endpoint})
	c.router.dialSocket = func(ctx context.Context, _ string) (net.Conn, error) { return through.dial(ctx) }
	const callers, pairs = 64, 20
	var calls sync.WaitGroup
	for i := 0; i < callers; i++ {
		calls.Add(1)
		go func(key string) {
			defer calls.Done()
			for n := 0; n < pairs; n++ {
				if err := c.Do(background, key, func(context.Context, uint64) error { return nil }); err != nil {
					t.Error(err)
				}
			}
		}(strconv.Itoa(i))
	}
	calls.Wait()
	if writes := len(through.takeWritten()); writes > callers*pairs/2 {
		t.Fatal(callers*pairs, "pairs took", writes, "writes")
	}
}

func TestOnlyAcquiresAndReleasesWaitForOtherCallers(t *testing.T) {
	rt := newRouter([]endpoint{{defaultHost, defaultPort}}, "", nil, nil)
	c := &connection{router: rt, server: rt.servers[0], wake: make(chan struct{}, 1), watchdog: &time.Timer{}}
	newCall := func() *request { return &request{conn: c, done: make(chan struct{}), sharesWrite: true} }
	expect := func(wakes bool, when string) {
		t.Helper()
		if len(c.wake) > 0 != wakes {
			t.Fatal("whether the writer was woken is not", wakes, when)
		}
		c.wake = make(chan struct{}, 1)
	}
	hedged, woken := newCall(), make([]*request, 2*callersPerWrite)
	rt.stopWaiting(hedged)
	c.complete(hedged, &response{op: opRelease})
	for i := range woken {
		woken[i] = newCall()
		c.complete(woken[i], &response{op: opRelease})
	}
	c.enqueue(newCall())
	expect(false, "while callers have yet to run")
	c.enqueue(&request{requestFrame: extension("k", 1, time.Second)})
	expect(true, "for a renewal")
	for i, r := range woken {
		rt.stopWaiting(r)
		expect((i+1)%callersPerWrite == 0, "after caller "+strconv.Itoa(i+1))
	}
	c.enqueue(newCall())
	expect(true, "if no caller has yet to run")
}
