// Checks a socket for unread input on Linux.

package loquet

import (
	"net"
	"syscall"
	"unsafe"
)

// hasUnread reports whether the kernel holds input for socket that has not been read. It never blocks.
func hasUnread(socket net.Conn) bool {
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	var size int32 // stays 0 after any error
	_ = raw.Control(func(fd uintptr) {
		syscall.RawSyscall(syscall.SYS_IOCTL, fd, syscall.TIOCINQ, uintptr(unsafe.Pointer(&size)))
	})
	return size > 0
}
