// Selects a server, and tracks the failures and backoff of each server.

package loquet

import (
	"errors"
	"math/rand"
	"slices"
	"time"
)

// A server is one address of an endpoint. The pool picks a server at random and keeps using it while it works. A server
// that fails is skipped with exponential backoff. A server that is slow to connect is also skipped, but its dial
// continues, and the first connection to succeed is used. Unless noted, pool methods in this file require pool.mu to
// be held.
type server struct {
	endpoint
	ip string // empty until the host name is resolved

	works    bool
	dials    [numClasses]int       // number of dials in progress
	dialedAt [numClasses]time.Time // when those dials started, or when one of them last succeeded
	backoff  time.Duration
	resumeAt time.Time
	failure  uint64 // value of the counter pool.failures when this server last failed
	why      *Error // the last failure; reset to nil when the server becomes ready
}

func (s *server) refusesTLS() bool { return s.why != nil && s.why.Kind == ErrTLS }

// jitter returns a random duration below maximum.
func jitter(maximum time.Duration) time.Duration { return time.Duration(rand.Int63n(int64(maximum))) }

// race dials a server for a connection of the given class, unless an earlier dial has not had its stagger yet. It leaves
// out the server except, which may be nil. It returns the delay until it should be called again.
func (p *pool) race(class connClass, now time.Time, except *server) time.Duration {
	p.expectContact(now)
	p.refreshNames(now)
	if class == waitClass && now.Before(p.waitDialAfter) && p.shortestTimeLeft(now) > 8*reconnectJitter {
		return p.waitDialAfter.Sub(now)
	}
	pause, stagger := maxTimerDelay, p.stagger(now, maxStagger)
	for i := range p.servers {
		at := (p.at + i) % len(p.servers)
		s, stagger := p.servers[at], stagger
		if s == except {
			continue
		}
		if p.tls != nil && s.ip != "" {
			stagger = p.stagger(now, maxTLSStagger)
		}
		if now.Before(s.resumeAt) {
			pause = min(pause, s.resumeAt.Sub(now))
		} else if s.dials[class] == 0 || now.Sub(s.dialedAt[class]) < stagger {
			p.at = at
			p.startDials(s, class, now)
			return stagger - now.Sub(s.dialedAt[class])
		}
	}
	return pause
}

// startDials makes sure that a dial to s is in progress. If s works, it starts enough dials for the queued waits.
func (p *pool) startDials(s *server, class connClass, now time.Time) {
	wanted, timeout := 1, pingTimeout
	if class == waitClass && s.works {
		room := p.waitConnsLeft()
		for _, other := range p.servers {
			if other != s {
				room -= other.dials[class]
			}
		}
		wanted = max(min((p.queues[waitKind].len()+waitsPerConn-1)/waitsPerConn, maxDials, room), 1)
	}
	if p.tls != nil {
		timeout = handshakeTimeout
	}
	if s.dials[class] == 0 {
		s.dialedAt[class] = now
	}
	for ; s.dials[class] < wanted; s.dials[class]++ {
		if s.ip == "" {
			p.resolveName(s, now)
		} else {
			p.spawn(func() { p.dial(s, class, timeout) })
		}
	}
}

// resetBackoff clears the backoff of every server whose last failure was not a TLS failure. The pool calls it when a
// request arrives and no other call is queued. That request can then dial immediately.
func (p *pool) resetBackoff() {
	for _, s := range p.servers {
		if !s.refusesTLS() {
			s.resumeAt, s.backoff = time.Time{}, 0
		}
	}
}

// reached records that s is ready.
func (p *pool) reached(s *server) {
	s.works, s.why = true, nil
	p.settleContact()
	if at := slices.Index(p.servers, s); at >= 0 && !p.servers[p.at].works {
		p.at = at
	}
}

// skipServer marks s as not working. If s is the pool's preferred server, the pool moves on to the next server.
func (p *pool) skipServer(s *server) {
	// A claim does not wait, because its unknown attempt may be blocking the key.
	if s.works && p.tls != nil && p.level < 4 {
		p.waitDialAfter = time.Now().Add(jitter(reconnectJitter))
	}
	if state := p.lookups[s.endpoint]; state != nil && s.works {
		state.after = time.Time{} // The name may have just moved.
	}
	s.works = false
	if p.servers[p.at] == s {
		p.at = (p.at + 1) % len(p.servers)
	}
}

// drainServer stops sending new requests on all connections to a slow server.
func (p *pool) drainServer(s *server) {
	p.skipServer(s)
	p.eachConn(func(c *conn) {
		if c.server == s {
			c.drain(c.timeoutError())
		}
	})
}

// failed records a failure of s and starts its backoff.
func (p *pool) failed(s *server, why *Error) {
	now := time.Now()
	p.skipServer(s)
	p.failures++
	s.failure, s.why = p.failures, why
	if s.refusesTLS() {
		s.resumeAt = now.Add(tlsBackoff*3/4 + jitter(tlsBackoff/2))
	} else if !now.Before(s.resumeAt) { // Connections that fail together increase the backoff only once.
		s.backoff = min(max(2*s.backoff, minBackoff), maxBackoff)
		s.resumeAt = now.Add(s.backoff/2 + jitter(s.backoff/2))
	}
	if p.hasQueued() && p.lifetime.Err() == nil {
		p.refreshNames(now)
	}
	p.checkContact()
	p.failHopeless()
}

// allRefuseTLS reports whether TLS has failed with every endpoint. An endpoint with several addresses counts as failed
// if TLS failed at one address and the other addresses are unreachable. That situation is common for localhost.
func (p *pool) allRefuseTLS() bool {
	for _, s := range p.servers {
		refuses := func(other *server) bool { return other.endpoint == s.endpoint && other.refusesTLS() }
		if s.why == nil || errors.Is(s.why, errNoLeader) || !slices.ContainsFunc(p.servers, refuses) {
			return false
		}
	}
	return true
}

// failHopeless fails the queued requests that are not worth retrying. A request is failed if all of these hold:
//   - No connection could carry it, and no lookup may yet find another address.
//   - Every server has failed since the request was queued.
//   - The request tries each server only once, or TLS has failed with every endpoint.
func (p *pool) failHopeless() {
	if p.isRefreshing() {
		return
	}
	now, oldest, refused := time.Now(), p.failures, p.allRefuseTLS()
	for _, s := range p.servers {
		oldest = min(oldest, s.failure)
	}
	why := p.unsentError()
	for kind := idempotentKind; kind < numKinds; kind++ {
		conns, shared := p.candidates(kind, now)
		mayCarry := func(c *conn) bool { return c.accepts(shared) || c.isUsable() && c.suspected }
		if kind == waitKind && !refused || slices.ContainsFunc(conns, mayCarry) {
			continue
		}
		for _, r := range p.queues[kind].extract(func(r *request) bool { return r.since < oldest && (r.once || refused) }) {
			r.finish(why)
		}
	}
}

// unsentError returns an error that explains why requests cannot be sent. A reason reported by a server takes
// precedence over a connection error.
func (p *pool) unsentError() *Error {
	var why *Error
	kind := ErrUnavailable
	if p.allRefuseTLS() {
		kind = ErrTLS
	}
	for _, s := range p.servers {
		if s.why != nil && errors.Is(s.why, errQuarantine) {
			why = s.why
			break
		}
		if s.why != nil && (why == nil || s.refusesTLS() || errors.Is(s.why, errNoLeader) || errors.Is(s.why, errOverQuota)) {
			why = s.why
		}
	}
	p.eachConn(func(c *conn) {
		if why == nil && !c.pinged.IsZero() {
			why = c.timeoutError()
		}
	})
	if why == nil {
		return fail(ErrUnavailable, "timed out connecting to %s", p.servers[p.at])
	}
	return &Error{Kind: kind, text: why.text, cause: why.cause}
}

// whyPending explains why an idempotent request has no response yet. The caller must not hold p.mu.
func (p *pool) whyPending() *Error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.idempotentConn(time.Now(), true); c != nil {
		return c.timeoutError()
	}
	return p.unsentError()
}
