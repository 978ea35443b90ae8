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
// continues, and the first connection to succeed is used. All pool methods in this file require pool.mu to be held.
type server struct {
	endpoint
	ip string // empty until the host name is resolved

	works    bool
	dials    [numClasses]int       // number of dials in progress
	dialedAt [numClasses]time.Time // when the most recent dial started
	backoff  time.Duration
	resumeAt time.Time
	failure  uint64 // value of the counter pool.failures when this server last failed
	why      *Error // the last failure; reset to nil when the server becomes ready
}

func (s *server) refusesTLS() bool { return s.why != nil && s.why.Kind == ErrTLS }

// jitter returns a random duration below maximum.
func jitter(maximum time.Duration) time.Duration { return time.Duration(rand.Int63n(int64(maximum))) }

// dialForQueue dials a server on behalf of the queued requests that need a connection of the given class. It also sets
// a timer for the next dial attempt.
func (p *pool) dialForQueue(class connClass) {
	now := time.Now()
	if class == waitClass && now.Before(p.waitDialAfter) {
		p.setDialTimer(class, p.waitDialAfter.Sub(now))
		return
	}
	pause := probeTimeout
	for i := range p.servers {
		at := (p.at + i) % len(p.servers)
		s := p.servers[at]
		if now.Before(s.resumeAt) {
			pause = min(pause, s.resumeAt.Sub(now))
		} else if s.dials[class] == 0 || now.Sub(s.dialedAt[class]) < probeTimeout {
			p.at = at
			p.startDials(s, class)
			pause = probeTimeout - now.Sub(s.dialedAt[class])
			break
		}
	}
	p.setDialTimer(class, pause)
}

func (p *pool) startDials(s *server, class connClass) {
	wanted, alone := 1, len(p.servers) == 1
	if class == waitClass && s.works {
		wanted = min((len(p.queues[class])+waitsPerConn-1)/waitsPerConn, maxDials)
	}
	for ; s.dials[class] < wanted; s.dials[class]++ {
		s.dialedAt[class] = time.Now()
		switch {
		case s.ip == "":
			p.spawn(func() { p.lookUpFirst(s, class) })
		case p.tls != nil:
			p.spawn(func() { p.dial(s, class, handshakeTimeout) })
		case alone:
			p.spawn(func() { p.dial(s, class, pingTimeout) })
		default:
			p.spawn(func() { p.dial(s, class, probeTimeout) })
		}
	}
}

func (p *pool) setDialTimer(class connClass, after time.Duration) {
	if p.dialTimers[class] != nil {
		p.dialTimers[class].Stop()
	}
	p.dialTimers[class] = time.AfterFunc(after, func() {
		p.mu.Lock()
		p.unlock() // p.unlock calls dialForQueue again if requests are still queued.
	})
}

// resetBackoff clears the backoff of every server whose last failure was not a TLS failure. The pool calls it when a
// request arrives and no other request is queued. That request can then dial immediately.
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
	if at := slices.Index(p.servers, s); at >= 0 && !p.servers[p.at].works {
		p.at = at
	}
}

// skipServer marks s as not working. If s is the pool's preferred server, the pool moves on to the next server.
func (p *pool) skipServer(s *server) {
	if s.works && p.tls != nil {
		p.waitDialAfter = time.Now().Add(jitter(reconnectJitter))
	}
	s.works = false
	if p.servers[p.at] == s {
		p.at = (p.at + 1) % len(p.servers)
	}
}

// drainServer stops sending new requests on all connections to a slow server.
func (p *pool) drainServer(s *server) {
	p.skipServer(s)
	for _, conns := range p.conns {
		for _, c := range conns {
			if c.server == s {
				c.drain()
			}
		}
	}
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
	if s.ip != "" && s.isName() && now.Sub(p.lookedUp[s.endpoint]) >= lookupGap {
		p.lookedUp[s.endpoint] = now
		p.spawn(func() { _ = p.lookUp(s.endpoint) }) // If the lookup fails, the old addresses are kept.
	}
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

// failHopeless fails the queued requests that are not worth retrying. A request is failed if both of these hold:
//   - Every server has failed since the request was queued.
//   - The request tries each server only once, or TLS has failed with every endpoint.
func (p *pool) failHopeless() {
	oldest, refused := p.failures, p.allRefuseTLS()
	for _, s := range p.servers {
		oldest = min(oldest, s.failure)
	}
	why := p.unsentError()
	for class := immediateClass; class < numClasses; class++ {
		if p.pick(class) != nil {
			continue
		}
		p.queues[class] = slices.DeleteFunc(p.queues[class], func(r *request) bool {
			if r.since < oldest && (r.once || refused) {
				r.finish(why)
			}
			return r.isDone()
		})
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
	if why == nil {
		return fail(ErrUnavailable, "timed out connecting to %s", p.servers[p.at])
	}
	return &Error{Kind: kind, text: why.text, cause: why.cause}
}

// setAddresses gives endpoint e one server for each address in ips. Servers whose address is still listed keep their
// state.
func (p *pool) setAddresses(e endpoint, ips []string) {
	current := p.servers[p.at]
	p.servers = slices.DeleteFunc(p.servers, func(s *server) bool { return s.endpoint == e && !slices.Contains(ips, s.ip) })
	for _, i := range rand.Perm(len(ips)) {
		if !slices.ContainsFunc(p.servers, func(s *server) bool { return s.endpoint == e && s.ip == ips[i] }) {
			p.servers = append(p.servers, &server{endpoint: e, ip: ips[i]})
		}
	}
	if p.at = slices.Index(p.servers, current); p.at < 0 {
		p.at = len(p.servers) - 1
	}
}
