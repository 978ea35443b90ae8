//go:build !linux

// The clock for leases on systems other than Linux.

package loquet

import (
	"sync"
	"time"
)

var clock = struct {
	sync.Mutex
	last time.Time
	sum  time.Duration
}{last: time.Now()}

// leaseClock returns the time used to measure leases. Go's monotonic clock may stop while the machine is suspended,
// which only the wall clock reveals. A forward jump of the wall clock is therefore treated as a suspend. At worst, that
// ends a lease early.
func leaseClock() time.Duration {
	const noise = 50 * time.Millisecond // The two clocks are not read atomically, and may have a coarse resolution.
	clock.Lock()
	defer clock.Unlock()
	now := time.Now()
	passed := now.Sub(clock.last)
	if wall := now.Round(0).Sub(clock.last); wall > passed+noise {
		passed = wall
	}
	clock.last = now
	clock.sum += passed
	return clock.sum
}
