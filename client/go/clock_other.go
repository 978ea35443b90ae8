//go:build !linux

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

// leaseClock is the time by which leases are counted. Go's monotonic clock may stand still while the machine sleeps, and only
// the wall clock shows that. So a jump ahead counts as sleep, which ends a lease too early at worst.
func leaseClock() time.Duration {
	const noise = 50 * time.Millisecond // the two clocks are not read at once, and may tick coarsely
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
