// Chooses the connection for each request, and probes idle connections before they carry an acquire.
//
// An acquire that was sent to a dead server has an unknown outcome, whereas an unsent one can go elsewhere. So an
// acquire is assigned only to a connection on which the server was heard recently:
//
//	fresh --(a second of silence)--> stale --(an acquire arrives: ping)--> probing --(no pong in time)--> suspected
//
// Any frame makes the connection fresh again. Once every candidate is suspected, the router dials as well, and the acquire
// takes whichever connection responds first. All methods in this file require router.mu to be held.

package loquet

import (
	"slices"
	"time"
)

// A requestKind determines on which connections a request may be sent. Each kind has its own queue, so that acquires
// that are held back delay no other requests.
type requestKind int

const (
	idempotentKind requestKind = iota
	tryKind                    // an acquire that does not wait
	waitKind
	watchKind
	numKinds
)

func (k requestKind) class() connClass {
	if k == waitKind {
		return waitClass
	}
	return immediateClass
}

// isUsable reports whether the connection accepts requests.
func (c *connection) isUsable() bool { return c.ready && !c.draining }

func (c *connection) isResponsive() bool { return c.isUsable() && !c.suspected }

// isFresh reports whether a frame arrived recently. It also compares the wall clock, because the monotonic clock may
// stop while the machine is suspended.
func (c *connection) isFresh(now time.Time) bool {
	return now.Sub(c.received) < probeAfter && now.UnixNano()-c.received.UnixNano() < int64(probeAfter)
}

// dispatch assigns queued requests to connections. If any are left, it probes or dials for them, and sets the timer for
// the next step.
func (rt *router) dispatch() {
	now, pause := time.Now(), maxTimerDelay
	stagger := rt.stagger(now, maxStagger)
	rt.suspectSilent(now, stagger)
	if len(rt.inDoubt) > 0 {
		pause = min(pause, rt.replaceDoubted(now, stagger))
	}
	for kind := range rt.queues {
		q, kind := &rt.queues[kind], requestKind(kind)
		for q.len() > 0 {
			r := q.first()
			c := rt.route(r, now, century)
			if c == nil {
				break
			}
			q.remove(r)
			c.enqueue(r)
		}
		if q.len() > 0 {
			pause = min(pause, rt.findConn(kind, now, stagger))
		}
	}
	if rt.timer == nil {
		rt.timer = time.AfterFunc(pause, func() {
			rt.mu.Lock()
			defer rt.unlock() // rt.unlock calls dispatch again if requests are still queued.
		})
	} else {
		rt.timer.Reset(pause)
	}
}

// findConn probes or dials for requests of the given kind, and returns the delay until it should be called again.
func (rt *router) findConn(kind requestKind, now time.Time, stagger time.Duration) time.Duration {
	if next := rt.probe(kind, now, stagger); next > 0 {
		return next
	}
	return rt.race(kind.class(), now, nil)
}

// route returns the connection on which to send r now, or nil if there is none.
func (rt *router) route(r *request, now time.Time, timeLeft time.Duration) *connection {
	if r.origin.isKnown { // Failing that, the request is refused by connection.prepare.
		own := rt.conns[immediateClass]
		if i := slices.IndexFunc(own, func(c *connection) bool { return c.isResponsive() && r.origin.admits(c) }); i >= 0 {
			return own[i]
		}
	}
	if r.kind() == idempotentKind {
		return rt.idempotentConn(now, r.tries == 0)
	}
	if r.kind() == watchKind { // It may be repeated, so a stale connection will do.
		conns, _ := rt.candidates(watchKind, now)
		if i := slices.IndexFunc(conns, (*connection).isResponsive); i >= 0 {
			return conns[i]
		}
		return nil
	}
	return rt.acquireConn(r.kind(), now, timeLeft)
}

// acquireConn returns the connection for an acquire. If timeLeft is too short for a ping, it may be a stale one.
func (rt *router) acquireConn(kind requestKind, now time.Time, timeLeft time.Duration) *connection {
	var best *connection
	conns, shared := rt.candidates(kind, now)
	for _, c := range conns {
		switch {
		case !c.accepts(shared):
		case !shared && c.isFresh(now):
			return c
		case best == nil || c.callers < best.callers:
			best = c
		}
	}
	if best != nil && (best.isFresh(now) || timeLeft < 3*best.roundTrip) {
		return best
	}
	return nil
}

// idempotentConn returns the connection for a release, renewal or query. Without a connection of their own class, such
// requests borrow the least loaded one for waits, so that the first renewal after a wait needs no dial. A retry borrows
// only a fresh connection, because whatever broke the first connection has probably broken the other idle ones.
func (rt *router) idempotentConn(now time.Time, isFirstTry bool) *connection {
	own := rt.conns[immediateClass]
	if i := slices.IndexFunc(own, (*connection).isResponsive); i >= 0 {
		return own[i]
	}
	var best *connection
	for _, c := range rt.conns[waitClass] {
		hasLeastLoad := best == nil || c.callers < best.callers
		mayBorrow := isFirstTry || rt.isScarce(now) || c.isFresh(now)
		if c.isResponsive() && hasLeastLoad && mayBorrow {
			best = c
		}
	}
	if i := slices.IndexFunc(own, func(c *connection) bool { return c.isUsable() && !c.barred }); i >= 0 && best == nil {
		return own[i]
	}
	return best
}

// candidates returns the connections that acquires or watches of the given kind may use. The result shared is true if
// no more connections should be opened, in which case waitsPerConnection does not apply.
func (rt *router) candidates(kind requestKind, now time.Time) (conns []*connection, shared bool) {
	immediate, waiting := rt.conns[immediateClass], rt.conns[waitClass]
	switch {
	case kind != waitKind && rt.isScarce(now) && !slices.ContainsFunc(immediate, (*connection).isUsable):
		return waiting, true
	case kind != waitKind:
		return immediate, false
	case rt.isScarce(now) && !slices.ContainsFunc(waiting, (*connection).isUsable):
		return immediate, true
	}
	return waiting, rt.isScarce(now) || len(waiting) >= maxWaitConnections && rt.waitConnsLeft() <= 0
}

// accepts reports whether the connection can take another acquire once it is fresh.
func (c *connection) accepts(shared bool) bool {
	hasRoom := shared || c.class == immediateClass || c.callers < waitsPerConnection
	return c.isResponsive() && hasRoom
}

// isScarce reports whether a new connection was recently refused for lack of descriptors or because of a quota.
func (rt *router) isScarce(now time.Time) bool { return now.Before(rt.scarceUntil) }

// waitConnsLeft returns how many more connections may be opened for waits. Connections that only finish their earlier
// waits do not count, up to a limit.
func (rt *router) waitConnsLeft() int {
	left := maxWaitConnections
	for _, c := range rt.conns[waitClass] {
		if c.isUsable() {
			left--
		}
	}
	return min(left, 2*maxWaitConnections-len(rt.conns[waitClass]))
}

// probe pings the stale connections that queued acquires could use. It returns how much longer to wait for a pong
// before dialing, or 0 if there is no such connection.
func (rt *router) probe(kind requestKind, now time.Time, stagger time.Duration) (pause time.Duration) {
	if kind == idempotentKind || kind == watchKind {
		return 0
	}
	conns, shared := rt.candidates(kind, now)
	for _, c := range conns {
		if c.accepts(shared) && !c.isFresh(now) {
			c.ping(now)
			pause = max(pause, stagger-now.Sub(c.pinged))
		}
	}
	return pause
}

// suspectSilent marks the connections whose pong is overdue, and the other stale connections to the same servers.
// Nothing is closed yet, so a pong that was merely slow costs only a dial.
func (rt *router) suspectSilent(now time.Time, stagger time.Duration) {
	rt.eachConn(func(c *connection) {
		isOverdue := !c.pinged.IsZero() && now.Sub(c.pinged) >= stagger
		if !c.isResponsive() || !isOverdue || c.isFresh(now) {
			return
		}
		rt.skipServer(c.server)
		rt.eachConn(func(other *connection) {
			if other.server == c.server && other.isResponsive() && !other.isFresh(now) {
				other.suspected = true
				other.ping(now)
			}
		})
	})
}

// shortestTimeLeft returns the time until the most urgent queued request times out.
func (rt *router) shortestTimeLeft(now time.Time) time.Duration {
	left := century
	for kind := range rt.queues {
		if q := &rt.queues[kind]; q.len() > 0 {
			left = min(left, q.earliestDue().Sub(now))
		}
	}
	return left
}

// stagger returns how long to wait for one server before also trying the next. It is short enough to try every address
// in half of the time that is left.
func (rt *router) stagger(now time.Time, maximum time.Duration) time.Duration {
	return max(min(maximum, rt.shortestTimeLeft(now)/time.Duration(2*len(rt.servers))), minStagger)
}
