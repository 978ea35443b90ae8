//go:build !linux

package loquet

import (
	"testing"
	"time"
	"unsafe"
)

// passTime moves the clock's last reading back, as if the wall clock and the monotonic clock had advanced since. Package
// time has no way to move only one of the two.
func passTime(wall, monotonic time.Duration) {
	clock.Lock()
	defer clock.Unlock()
	clock.last = clock.last.Add(-wall)
	(*struct {
		_         uint64
		monotonic time.Duration
	})(unsafe.Pointer(&clock.last)).monotonic += wall - monotonic
}

func TestOnlyAForwardJumpOfTheWallClockCounts(t *testing.T) {
	const h = time.Hour
	for _, row := range []struct{ wall, monotonic, want time.Duration }{{h, h, h}, {3 * h, h, 3 * h}, {-h, h, h}, {0, 0, 0}} {
		before := leaseClock()
		passTime(row.wall, row.monotonic)
		if got := leaseClock() - before; got.Truncate(h) != row.want || got < 0 {
			t.Fatalf("%v have passed, want %v", got, row.want)
		}
	}
}
