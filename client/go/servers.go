package loquet

import (
	"errors"
	"math/rand"
	"slices"
	"time"
)

// A server is one address of an endpoint. One is chosen at random and kept while it works. One that fails is passed over
// for a pause that grows. One that is slow to connect is passed over, too, but its dial goes on: the first to get
// through is used. In all of this file the mutex of the pool is held.
type server struct {
	endpoint
	ip string // empty until the name is looked up

	works    bool
	dials    [numClasses]int       // under way
	dialedAt [numClasses]time.Time // when the last of them began
	backoff  time.Duration
	resumeAt time.Time
	failure  uint64 // the number of its last failure
	why      *Error // that failure, unless it was reached since
}

func (s *server) refusesTLS() bool { return s.why != nil && s.why.Kind == ErrTLS }

// jitter is a random time below most.
func jitter(maximum time.Duration) time.Duration { return time.Duration(rand.Int63n(int64(maximum))) }

// seek sees to it that a connection comes for the requests that are queued in a lane.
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
		p.unlock() // seeks again
	})
}

// endPauses lets a new call try at once where nobody is trying.
func (p *pool) resetBackoff() {
	for _, s := range p.servers {
		if !s.refusesTLS() {
			s.resumeAt, s.backoff = time.Time{}, 0
		}
	}
}

// reached notes that s can decide.
func (p *pool) reached(s *server) {
	s.works, s.why = true, nil
	if at := slices.Index(p.servers, s); at >= 0 && !p.servers[p.at].works {
		p.at = at
	}
}

// passOver makes another server than s the next to be dialled.
func (p *pool) skipServer(s *server) {
	if s.works && p.tls != nil {
		p.waitDialAfter = time.Now().Add(jitter(reconnectJitter))
	}
	s.works = false
	if p.servers[p.at] == s {
		p.at = (p.at + 1) % len(p.servers)
	}
}

// leave sends nothing more over the connections to a server that is slow.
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

// failed notes that s is of no use now.
func (p *pool) failed(s *server, why *Error) {
	now := time.Now()
	p.skipServer(s)
	p.failures++
	s.failure, s.why = p.failures, why
	if s.refusesTLS() {
		s.resumeAt = now.Add(tlsBackoff*3/4 + jitter(tlsBackoff/2))
	} else if !now.Before(s.resumeAt) { // connections that fail together count once
		s.backoff = min(max(2*s.backoff, minBackoff), maxBackoff)
		s.resumeAt = now.Add(s.backoff/2 + jitter(s.backoff/2))
	}
	if s.ip != "" && s.isName() && now.Sub(p.lookedUp[s.endpoint]) >= lookupGap {
		p.lookedUp[s.endpoint] = now
		p.spawn(func() { _ = p.lookUp(s.endpoint) }) // a name that is not found keeps its addresses
	}
	p.failHopeless()
}

// allRefuseTLS reports whether each endpoint does. Its other addresses may be dead, like one of localhost.
func (p *pool) allRefuseTLS() bool {
	for _, s := range p.servers {
		refuses := func(other *server) bool { return other.endpoint == s.endpoint && other.refusesTLS() }
		if s.why == nil || errors.Is(s.why, errNoLeader) || !slices.ContainsFunc(p.servers, refuses) {
			return false
		}
	}
	return true
}

// endHopeless ends queued requests for which each server has failed, if they try only once or TLS is to blame everywhere.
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

// obstacle says why requests are not sent. What a server said explains more than that another can't be reached.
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
		if s.why != nil && (why == nil || s.refusesTLS() || errors.Is(s.why, errNoLeader)) {
			why = s.why
		}
	}
	if why == nil {
		return fail(ErrUnavailable, "%s was not reached in time", p.servers[p.at])
	}
	return &Error{Kind: kind, text: why.text, cause: why.cause}
}

// setAddresses replaces the servers of e, and keeps what is known of those that stay.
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
