// Keeps waiting claims alive, and moves them away from a server that has stopped serving them (the "ping while you
// wait" rule in docs/protocol.md).
//
//	trusted --(no pong, or not ready, for a second)--> in doubt --(another connection is ready)--> closed
//	   ^-------------------(it recovers first)------------'
//
// Closing the connection makes its attempts unknown, so their calls supersede them.
//
// A new waiting claim or release also starts an early check, which any frame ends. It has one ping, sooner and with less
// patience than the others. A release that fails it is resent by checkProgress. All methods in this file require pool.mu
// to be held.

package loquet

import (
	"slices"
	"time"
)

func (c *conn) hasWaitingClaim() bool {
	if c.level < 4 {
		return false
	}
	for _, requests := range c.open {
		if r := requests[0]; r.isAttempt() && r.wait > 0 && !r.givenUp {
			return true
		}
	}
	return false
}

// beginEarlyCheck is called when r is sent. It needs no timer, because the watchdog runs within earlyPingAfter. With only
// one address there is no check, because it could only make requests fail sooner.
func (c *conn) beginEarlyCheck(r *request) {
	if !c.inEarlyCheck && (r.op == opRelease || r.isAttempt() && r.wait > 0) && len(c.pool.servers) > 1 {
		c.inEarlyCheck, c.earlyRun = true, r.sentRun
	}
}

// pingEarly sends the ping of the early check once it is due. It returns the delay until it must run again.
func (c *conn) pingEarly(now time.Time) time.Duration {
	if !c.inEarlyCheck || !c.pinged.IsZero() {
		return watchEvery
	}
	if left := c.pool.running.left(now, c.earlyRun, earlyPingAfter); left > 0 {
		return left
	}
	c.sendPing(now)
	return watchEvery
}

// timeUntilEarlyDoubt returns how much longer the early check may last.
func (c *conn) timeUntilEarlyDoubt(now time.Time) time.Duration {
	if !c.inEarlyCheck || c.pinged.IsZero() {
		return century
	}
	return max(c.pool.running.left(now, c.earlyRun, earlyPingAfter), c.timeForPong(now, earlyDoubtAfter))
}

// timeForPong returns what is left of the given patience with the unanswered ping. A slow link gets more.
func (c *conn) timeForPong(now time.Time, patience time.Duration) time.Duration {
	return c.pool.running.left(now, c.pingedRun, max(patience, doubtRoundTrips*c.probeTrip))
}

// timeUntilDoubt returns how much longer the connection is trusted if nothing arrives on it.
func (c *conn) timeUntilDoubt(now time.Time) time.Duration {
	left := c.timeUntilEarlyDoubt(now)
	if !c.pinged.IsZero() {
		left = min(left, c.timeForPong(now, doubtAfter))
	}
	if !c.ready {
		left = min(left, c.pool.running.left(now, c.suspendedRun, doubtAfter))
	}
	return left
}

// watchClaims pings and judges a connection on which a claim waits. It returns the delay until it must run again.
func (c *conn) watchClaims(now time.Time) time.Duration {
	if !c.hasWaitingClaim() {
		c.endDoubt()
		return watchEvery
	}
	pause := c.timeUntilDoubt(now)
	if pause <= 0 {
		if pause = watchEvery; !c.inDoubt && !c.hasBacklog() {
			c.beginDoubt(now)
		}
	}
	if now.Sub(c.wroteAt) >= claimPingAfter {
		c.sendPing(now) // even if one is unanswered, because the server drops a waiter that is silent
	}
	return min(pause, claimPingAfter-now.Sub(c.wroteAt), watchEvery)
}

// beginDoubt starts the search for another connection, and keeps requests away from all connections to this server until
// they respond.
func (c *conn) beginDoubt(now time.Time) {
	p := c.pool
	c.inDoubt, p.inDoubt = true, append(p.inDoubt, c)
	p.skipServer(c.server)
	p.eachConn(func(other *conn) {
		if other.server == c.server && other.isUsable() {
			other.suspected, other.barred = true, true
			other.ping(now)
		}
	})
}

func (c *conn) endDoubt() {
	if c.inDoubt {
		c.inDoubt, c.pool.inDoubt = false, without(c.pool.inDoubt, c)
	}
}

// replaceDoubted closes the connections that are in doubt if another one can take their waits. Otherwise it probes or
// dials for one. It returns the delay until it should be called again.
func (p *pool) replaceDoubted(now time.Time, stagger time.Duration) time.Duration {
	if p.acquireConn(waitKind, now, century) == nil {
		return p.findConn(waitKind, now, stagger)
	}
	for _, c := range slices.Clone(p.inDoubt) {
		switch {
		case !c.hasWaitingClaim():
			c.endDoubt()
		case c.hasBacklog(): // It may just have recovered.
		case c.ready:
			c.close(c.timeoutError())
		default:
			c.close(c.noLeader())
		}
	}
	return readGrace
}
