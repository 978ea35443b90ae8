// Keeps waiting claims alive, and moves them away from a server that has stopped serving them (the "ping while you
// wait" rule).
//
//	trusted --(no pong, or not ready, for a second)--> in doubt --(another connection is ready)--> closed
//	   ^-------------------(it recovers first)------------'
//
// Closing the connection makes its attempts unknown, so their calls supersede them.
//
// A new waiting claim or release also starts an early check, which any frame ends. It has one ping, sooner and with less
// patience than the others. If it fails, the connection is in doubt for its releases too. They are resent if another
// server responds first, but do not cause the connection to be closed. All methods in this file require router.mu to be
// held.

package loquet

import (
	"slices"
	"time"
)

// countPending is called with 1 when r is sent, and with -1 when its caller stops waiting for the response.
func (c *connection) countPending(r *request, change int) {
	if r.op == opRelease {
		c.releases += change
	} else if r.isWaitingClaim() {
		c.waitingClaims += change
	}
}

func (r *request) isWaitingClaim() bool { return r.wait > 0 }

func (c *connection) hasWaitingClaim() bool { return c.waitingClaims > 0 }

// beginEarlyCheck is called when r is sent. It needs no timer, because the watchdog runs within earlyPingAfter. With only
// one address there is no check, because it could only make requests fail sooner.
func (c *connection) beginEarlyCheck(r *request) {
	canBlockKey := r.op == opRelease || r.isWaitingClaim()
	if !c.inEarlyCheck && canBlockKey && len(c.router.servers) > 1 {
		c.inEarlyCheck, c.earlyRun = true, r.sentRun
	}
}

// pingEarly sends the ping of the early check once it is due. It returns the delay until it must run again.
func (c *connection) pingEarly(now time.Time) time.Duration {
	if !c.inEarlyCheck || !c.pinged.IsZero() {
		return sweepInterval
	}
	if left := c.router.running.left(now, c.earlyRun, earlyPingAfter); left > 0 {
		return left
	}
	c.sendPing(now)
	return sweepInterval
}

// timeUntilEarlyDoubt returns how much longer the early check may last.
func (c *connection) timeUntilEarlyDoubt(now time.Time) time.Duration {
	if !c.inEarlyCheck || c.pinged.IsZero() {
		return century
	}
	patience := max(earlyDoubtAfter, doubtRoundTrips*c.latestTrip) // The link may have become slow since the handshake.
	return max(c.router.running.left(now, c.earlyRun, earlyPingAfter), c.timeForPong(now, patience))
}

// timeForPong returns what is left of the given patience with the unanswered ping. A slow link gets more.
func (c *connection) timeForPong(now time.Time, patience time.Duration) time.Duration {
	return c.router.running.left(now, c.pingedRun, max(patience, doubtRoundTrips*c.probeTrip))
}

// timeUntilDoubt returns how much longer the connection is trusted if nothing arrives on it.
func (c *connection) timeUntilDoubt(now time.Time) time.Duration {
	if !c.hasWaitingClaim() && c.releases == 0 {
		return century
	}
	left := c.timeUntilEarlyDoubt(now)
	if !c.hasWaitingClaim() {
		return left
	}
	if !c.pinged.IsZero() {
		left = min(left, c.timeForPong(now, doubtAfter))
	}
	if !c.ready {
		left = min(left, c.router.running.left(now, c.suspendedRun, doubtAfter))
	}
	return left
}

// watchPending judges a connection on which a claim or release is pending, and pings it for a claim. It returns the
// delay until it must run again.
func (c *connection) watchPending(now time.Time) time.Duration {
	pause := c.timeUntilDoubt(now)
	if pause <= 0 {
		if pause = sweepInterval; !c.inDoubt && !c.hasBacklog() {
			c.beginDoubt(now)
		}
	}
	if !c.hasWaitingClaim() {
		return min(pause, sweepInterval)
	}
	if now.Sub(c.wroteAt) >= waitPingAfter {
		c.sendPing(now) // even if one is unanswered, because the server drops a waiter that is silent
	}
	return min(pause, waitPingAfter-now.Sub(c.wroteAt), sweepInterval)
}

// beginDoubt starts the search for another connection, and keeps requests away from all connections to this server until
// they respond. Those that could take its waits must respond too, because the whole network may have become slow.
func (c *connection) beginDoubt(now time.Time) {
	rt := c.router
	c.inDoubt, c.doubtedAt, rt.inDoubt = true, now, append(rt.inDoubt, c)
	rt.skipServer(c.server)
	rt.eachConn(func(other *connection) {
		if isSame := other.server == c.server; other.isUsable() && (isSame || other.class == waitClass) {
			other.suspected, other.barred = true, other.barred || isSame
			other.ping(now)
		}
	})
}

func (c *connection) endDoubt() {
	if c.inDoubt {
		c.inDoubt, c.router.inDoubt = false, without(c.router.inDoubt, c)
	}
}

// replaceDoubted runs the race of every connection that is in doubt. It returns the delay until it should be called
// again.
func (rt *router) replaceDoubted(now time.Time, stagger time.Duration) time.Duration {
	pause := maxTimerDelay
	for _, c := range slices.Clone(rt.inDoubt) {
		if c.releases > 0 && c.timeUntilEarlyDoubt(now) <= 0 {
			pause = min(pause, c.moveReleases(now, stagger))
		}
		if c.timeUntilDoubt(now) > 0 {
			c.endDoubt()
		} else if c.hasWaitingClaim() {
			pause = min(pause, c.moveWaits(now, stagger))
		}
	}
	return pause
}

// moveWaits closes the connection if another one can take its waits. Otherwise it probes or dials for one. It returns
// the delay until it should be called again.
func (c *connection) moveWaits(now time.Time, stagger time.Duration) time.Duration {
	switch {
	case c.router.acquireConn(waitKind, now, century) == nil:
		return c.router.findConn(waitKind, now, stagger)
	case c.hasBacklog(): // It may just have recovered.
	case c.ready:
		c.close(c.timeoutError())
	default:
		c.close(c.noLeader())
	}
	return readGrace
}

// moveReleases has the pending releases resent if another server has responded since the doubt began. Otherwise it
// probes or dials for one. It returns the delay until it should be called again.
func (c *connection) moveReleases(now time.Time, stagger time.Duration) (pause time.Duration) {
	rt, hasLost := c.router, false
	rt.eachConn(func(other *connection) {
		switch {
		case other.server == c.server || !other.isUsable():
		case other.received.After(c.doubtedAt) && !other.suspected:
			hasLost = true
		default:
			other.suspected = true // so that the winner carries the releases
			other.ping(now)
			pause = max(pause, stagger-now.Sub(other.pinged))
		}
	})
	switch {
	case !hasLost && pause > 0:
		return pause
	case !hasLost:
		return rt.race(immediateClass, now, c.server)
	case c.hasBacklog(): // It may just have recovered.
		return readGrace
	}
	for _, requests := range c.open {
		for _, r := range requests {
			if r.op == opRelease && !r.givenUp {
				r.retry = true
				c.giveUp(r)
			}
		}
	}
	rt.drainServer(c.server)
	return readGrace
}
