//go:build !linux

// Checks a socket for unread input on systems other than Linux.

package loquet

import "net"

// hasUnread always returns false, because package syscall has no portable way to find out. The reader then has only
// readGrace to catch up.
func hasUnread(net.Conn) bool { return false }
