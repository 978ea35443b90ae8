// The connection pool, which routes requests to a ready server.

package loquet

import (
	"context"
	"math/rand"
	"net"
	"slices"
	"sync"
	"time"
)

// A connClass is a class of requests that has its own connections. The classes are kept apart because the client may
// have to close a connection to abort a waiting acquire. That must not disrupt renewals, nor a large number of other
// acquires.
type connClass int

const (
	immediateClass connClass = iota // requests that get an immediate response; they share one connection
	waitClass
	numClasses
)

// A pool assigns requests to connections.
//
// One mutex guards the pool, its servers, its connections and their requests. Nothing blocks while the mutex is held.
// After changing any state, release the mutex by calling p.unlock, which also dispatches the queued requests.
type pool struct {
	endpoints []endpoint
	name      string
	tls       *credentials // nil for plain TCP
	events    *reporter    // nil if there is no hook or logger

	// Tests and package loquettest replace these functions.
	resolve    func(ctx context.Context, host string) ([]string, error)
	dialSocket func(ctx context.Context, address string) (net.Conn, error)
	leaseClock func() time.Duration

	closing    chan struct{}   // closed when Close starts
	drained    chan struct{}   // closed when busy reaches zero, which happens only after Close has started
	lifetime   context.Context // canceled when Close stops waiting for pending calls, which aborts dials and lookups
	end        context.CancelFunc
	goroutines sync.WaitGroup

	mu            sync.Mutex
	busy          int // number of calls and goroutines for background releases that Close must wait for, plus 1 until Close is called
	queues        [numKinds]requestQueue
	conns         [numClasses][]*conn
	servers       []*server
	at            int                  // index in servers of the server in use, or of the next one to try
	failures      uint64               // total number of server failures so far
	lookups       map[endpoint]*lookup // has an entry for each endpoint with a host name
	waitDialAfter time.Time            // connections for waiting acquires are not dialed before this time
	mayConflict   bool                 // a server has reported a cluster instance ID that may differ from the others
	scarceUntil   time.Time            // until this time, requests share the existing connections because a new one was refused
	timer         *time.Timer          // starts the next dial while requests are queued
	running       runClock
	inDoubt       []*conn // connections whose waiting claims or releases need another one; see doubt.go
	abandons      int     // number of pending abandons
	releases      map[origin]*releaseQueue
	contact       firstContact

	watches map[*watch]struct{} // all watches that have not ended
	parked  map[*watch]struct{} // those that wait for feature level 3
	level   byte                // the feature level that a ready server reported last
	lastID  uint64              // of a watch or token check
	notice  earlyNotice
}

func newPool(endpoints []endpoint, name string, tls *credentials, events *reporter) *pool {
	p := &pool{
		endpoints: endpoints, name: name, tls: tls, events: events,
		resolve: net.DefaultResolver.LookupHost, dialSocket: dialTCP, leaseClock: leaseClock,
		closing: make(chan struct{}), drained: make(chan struct{}),
		busy: 1, at: rand.Intn(len(endpoints)), lookups: map[endpoint]*lookup{},
		watches: map[*watch]struct{}{}, parked: map[*watch]struct{}{}, releases: map[origin]*releaseQueue{},
	}
	p.notice.pool, p.notice.limit = p, maxHints
	p.lifetime, p.end = context.WithCancel(context.Background())
	for i, e := range endpoints {
		if slices.Contains(endpoints[:i], e) && e.isName() {
			continue // One lookup serves all mentions of a name.
		}
		s := &server{endpoint: e}
		if e.isName() {
			p.lookups[e] = &lookup{}
		} else {
			s.ip = e.host
		}
		p.servers = append(p.servers, s)
	}
	p.at %= len(p.servers)
	return p
}

// unlock assigns queued requests to connections, dials new connections for any that are left, and releases p.mu.
func (p *pool) unlock() {
	defer p.mu.Unlock()
	switch {
	case !p.hasQueued() && len(p.inDoubt) == 0:
	case p.lifetime.Err() == nil:
		p.dispatch()
	default:
		for kind := range p.queues {
			for _, r := range p.queues[kind].extract(func(*request) bool { return true }) {
				r.finish(closedError())
			}
		}
	}
}

func (p *pool) hasQueued() bool { return p.hasQueuedCalls() || p.queues[watchKind].len() > 0 }

func (p *pool) hasQueuedCalls() bool {
	return p.queues[idempotentKind].len()+p.queues[tryKind].len()+p.queues[waitKind].len() > 0
}

// eachConn calls visit for every connection. visit must not close any. The caller must hold p.mu.
func (p *pool) eachConn(visit func(*conn)) {
	for _, conns := range p.conns {
		for _, c := range conns {
			visit(c)
		}
	}
}

// spawn runs f in a goroutine that close waits for. The caller must hold p.mu.
func (p *pool) spawn(f func()) {
	p.goroutines.Add(1)
	go func() {
		defer p.goroutines.Done()
		f()
	}()
}

// enter registers a call, which must be ended with exit. It returns false if the client is closed.
func (p *pool) enter() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isClosing() {
		return false
	}
	p.busy++
	return true
}

func (p *pool) exit() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended()
}

// ended unregisters a call, as exit does, but the caller must already hold p.mu.
func (p *pool) ended() {
	if p.busy--; p.busy == 0 {
		close(p.drained)
	}
}

func (p *pool) isClosing() bool { return isClosed(p.closing) }

// pause waits until d has passed, ctx is done or Close starts.
func (p *pool) pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-p.closing:
	}
}

func closedError() *Error { return fail(ErrClosed, "the client is closed") }

// close waits briefly for pending calls, background releases and abandons, and then shuts the pool down.
func (p *pool) close() {
	close(p.closing)
	p.mu.Lock()
	for w := range p.watches {
		w.fail(closedError())
	}
	p.notice.close()
	p.resetBackoff() // Pending releases have little time left.
	p.ended()
	p.unlock()
	timer := time.NewTimer(closeTimeout)
	defer timer.Stop()
	select {
	case <-p.drained:
	case <-timer.C:
	}
	p.shutDown()
}

// shutDown fails all requests, closes all connections and waits for all goroutines.
func (p *pool) shutDown() {
	p.mu.Lock()
	p.end()
	p.closeContact()
	for class := immediateClass; class < numClasses; class++ {
		for len(p.conns[class]) > 0 {
			p.conns[class][0].closeUnneeded(closedError())
		}
	}
	if p.timer != nil {
		p.timer.Stop()
	}
	p.unlock()
	<-p.drained
	p.goroutines.Wait()
}
