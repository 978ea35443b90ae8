// The clock for leases on Linux.

package loquet

import (
	"syscall"
	"time"
	"unsafe"
)

// leaseClock returns the time used to measure leases. Unlike Go's monotonic clock, it advances while the machine is
// suspended.
func leaseClock() time.Duration {
	const clockBoottime = 7
	var now syscall.Timespec
	if _, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&now)), 0); errno != 0 {
		panic("loquet: cannot read CLOCK_BOOTTIME: " + errno.Error())
	}
	return time.Duration(now.Nano())
}
