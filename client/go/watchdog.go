// The timer of a connection, which pings its server and closes it once it is dead or unneeded.

package loquet

import "time"

// armWatchdog makes sure that watch will run. The caller must hold router.mu.
func (c *connection) armWatchdog() {
	if c.watchdog == nil && !c.closed {
		c.watchdog = time.AfterFunc(sweepInterval, c.watch)
	}
}

// watch runs periodically. It pings the server if the server has been silent. It closes the connection if the
// connection is dead or no longer needed.
func (c *connection) watch() {
	c.router.mu.Lock()
	defer c.router.unlock()
	c.watchdog = nil
	now := time.Now()
	c.router.running.read(now)
	if c.callers == 0 && len(c.watches) == 0 {
		c.idle += sweepInterval
	}
	switch due := c.expectsInput(); {
	case c.closed:
	case due && c.pongOverdue(now, pingTimeout):
		c.closeUnresponsive()
	case c.pongOverdue(now, pingTimeout):
		c.close(c.timeoutError())
	case c.isUnused(due) && c.pinged.IsZero() && c.router.idempotentConn(now, true) == c:
		return // Keep the connection that the next renewal will use. It needs no timer until it is used again.
	case c.idledOut(due) || c.drained(due):
		c.closeUnneeded(c.timeoutError())
	case due && now.Sub(c.silentSince) >= pingAfter:
		c.ping(now)
	}
	if pause := min(c.pingEarly(now), c.watchPending(now)); c.watchdog == nil && !c.closed {
		c.watchdog = time.AfterFunc(pause, c.watch)
	}
}

// isUnused reports whether nothing depends on the connection. due says whether a response or an event is expected.
func (c *connection) isUnused(due bool) bool {
	return !due && c.callers == 0
}

// idledOut reports whether the connection has had no caller for too long. If only a pong is outstanding, it waits for that.
func (c *connection) idledOut(due bool) bool {
	return c.idle > idleTimeout && (due || c.pinged.IsZero())
}

func (c *connection) drained(due bool) bool {
	return c.draining && c.isUnused(due)
}
