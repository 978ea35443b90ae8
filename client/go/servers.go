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
	dials    [lanes]int       // under way
	dialled  [lanes]time.Time // when the last of them began
	backoff  time.Duration
	resumeAt time.Time
	failure  uint64 // the number of its last failure
	why      *Error // that failure, unless it was reached since
}

func (s *server) refusesTLS() bool { return s.why != nil && s.why.Kind == ErrTLS }

// jitter is a random time below most.
func jitter(most time.Duration) time.Duration { return time.Duration(rand.Int63n(int64(most))) }

// seek sees to it that a connection comes for the requests that are queued in a lane.
func (p *pool) seek(l lane) {
	now := time.Now()
	if l == waitLane && now.Before(p.calm) {
		p.setAlarm(l, p.calm.Sub(now))
		return
	}
	pause := greetingTime
	for i := range p.servers {
		at := (p.at + i) % len(p.servers)
		s := p.servers[at]
		if now.Before(s.resumeAt) {
			pause = min(pause, s.resumeAt.Sub(now))
		} else if s.dials[l] == 0 || now.Sub(s.dialled[l]) < greetingTime {
			p.at = at
			p.startDials(s, l)
			pause = greetingTime - now.Sub(s.dialled[l])
			break
		}
	}
	p.setAlarm(l, pause)
}

func (p *pool) startDials(s *server, l lane) {
	wanted, alone := 1, len(p.servers) == 1
	if l == waitLane && s.works {
		wanted = min((len(p.queues[l])+waitsPerConn-1)/waitsPerConn, maxDials)
	}
	for ; s.dials[l] < wanted; s.dials[l]++ {
		s.dialled[l] = time.Now()
		switch {
		case s.ip == "":
			p.spawn(func() { p.lookUpFirst(s, l) })
		case p.tls != nil:
			p.spawn(func() { p.dial(s, l, handshakeTime) })
		case alone:
			p.spawn(func() { p.dial(s, l, pingPatience) })
		default:
			p.spawn(func() { p.dial(s, l, greetingTime) })
		}
	}
}

func (p *pool) setAlarm(l lane, after time.Duration) {
	if p.alarms[l] != nil {
		p.alarms[l].Stop()
	}
	p.alarms[l] = time.AfterFunc(after, func() {
		p.mu.Lock()
		p.unlock() // seeks again
	})
}

// endPauses lets a new call try at once where nobody is trying.
func (p *pool) endPauses() {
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
func (p *pool) passOver(s *server) {
	if s.works && p.tls != nil {
		p.calm = time.Now().Add(jitter(herdSpread))
	}
	s.works = false
	if p.servers[p.at] == s {
		p.at = (p.at + 1) % len(p.servers)
	}
}

// leave sends nothing more over the connections to a server that is slow.
func (p *pool) leave(s *server) {
	p.passOver(s)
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
	p.passOver(s)
	p.failures++
	s.failure, s.why = p.failures, why
	if s.refusesTLS() {
		s.resumeAt = now.Add(refusalPause*3/4 + jitter(refusalPause/2))
	} else if !now.Before(s.resumeAt) { // connections that fail together count once
		s.backoff = min(max(2*s.backoff, minBackoff), maxBackoff)
		s.resumeAt = now.Add(s.backoff/2 + jitter(s.backoff/2))
	}
	if s.ip != "" && s.isName() && now.Sub(p.lookedUp[s.endpoint]) >= lookupGap {
		p.lookedUp[s.endpoint] = now
		p.spawn(func() { _ = p.lookUp(s.endpoint) }) // a name that is not found keeps its addresses
	}
	p.endHopeless()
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
func (p *pool) endHopeless() {
	oldest, refused := p.failures, p.allRefuseTLS()
	for _, s := range p.servers {
		oldest = min(oldest, s.failure)
	}
	why := p.obstacle()
	for l := quickLane; l < lanes; l++ {
		if p.pick(l) != nil {
			continue
		}
		p.queues[l] = slices.DeleteFunc(p.queues[l], func(r *request) bool {
			if r.since < oldest && (r.once || refused) {
				r.finish(why)
			}
			return r.isDone()
		})
	}
}

// obstacle says why requests are not sent. What a server said explains more than that another can't be reached.
func (p *pool) obstacle() *Error {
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
