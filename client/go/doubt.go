// Keeps waiting claims alive, and moves them away from a server that has stopped serving them (the "ping while you
// wait" rule in docs/protocol.md).
//
//	trusted --(no pong, or not ready, for a second)--> in doubt --(another connection is ready)--> closed
//	   ^-------------------(it recovers first)------------'
//
// Closing the connection makes its attempts unknown, so their calls supersede them. All methods in this file require
// pool.mu to be held.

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

// timeUntilDoubt returns how much longer the connection is trusted if nothing arrives on it.
func (c *conn) timeUntilDoubt(now time.Time) time.Duration {
	left := century
	if !c.pinged.IsZero() {
		left = c.pool.running.left(now, c.pingedRun, max(doubtAfter, doubtRoundTrips*c.probeTrip))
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
