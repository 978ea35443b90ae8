package loquet

import (
	"syscall"
	"time"
	"unsafe"
)

// leaseClock is the time by which leases are counted. Unlike Go's monotonic clock it goes on while the machine sleeps.
func leaseClock() time.Duration {
	const clockBoottime = 7
	var now syscall.Timespec
	if _, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&now)), 0); errno != 0 {
		panic("loquet: cannot read CLOCK_BOOTTIME: " + errno.Error())
	}
	return time.Duration(now.Nano())
}
