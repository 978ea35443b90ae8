package loquet

import (
	"context"
	"math/rand"
	"net"
	"sync"
	"time"
)

// A lane is a kind of request with connections of its own. To give up on an acquire that waits, its connection may have
// to be closed: that must not hit renewals, nor many other acquires.
type connClass int

const (
	immediateClass connClass = iota // one connection for all that is answered at once
	waitClass
	numClasses
)

// A pool brings requests to connections. One mutex guards it, its servers, its conns and their requests. Nothing blocks
// under it, and whoever changes something leaves by unlock, which draws the consequences.
type pool struct {
	name    string
	tls     *credentials // nil: plain
	resolve func(ctx context.Context, host string) ([]string, error)

	closing    chan struct{}   // closed when Close begins
	drained    chan struct{}   // closed when nothing is busy after that
	lifetime   context.Context // ends when Close waits no longer
	end        context.CancelFunc
	goroutines sync.WaitGroup

	mu            sync.Mutex
	busy          int // calls and chores that Close waits for; the open client counts as one
	queues        [numClasses][]*request
	conns         [numClasses][]*conn
	servers       []*server
	at            int                     // the server in use, or to try next
	failures      uint64                  // of servers, ever
	lookedUp      map[endpoint]time.Time  // when names were last looked up again
	waitDialAfter time.Time               // no dialling for waits before this
	mayConflict   bool                    // the connections may lead to two cluster instances
	dialTimers    [numClasses]*time.Timer // for the next dial
}

func newPool(endpoints []endpoint, name string, tls *credentials) *pool {
	p := &pool{
		name: name, tls: tls, resolve: net.DefaultResolver.LookupHost,
		closing: make(chan struct{}), drained: make(chan struct{}),
		busy: 1, at: rand.Intn(len(endpoints)), lookedUp: map[endpoint]time.Time{},
	}
	p.lifetime, p.end = context.WithCancel(context.Background())
	for _, e := range endpoints {
		s := &server{endpoint: e}
		if !e.isName() {
			s.ip = e.host
		}
		p.servers = append(p.servers, s)
	}
	return p
}

// unlock gives queued requests to connections, dials for those that are left, and releases the mutex.
func (p *pool) unlock() {
	defer p.mu.Unlock()
	for class := immediateClass; class < numClasses; class++ {
		for ; len(p.queues[class]) > 0; p.queues[class] = p.queues[class][1:] {
			if c := p.pick(class); c != nil {
				c.enqueue(p.queues[class][0])
			} else if p.lifetime.Err() != nil {
				p.queues[class][0].finish(closedError())
			} else {
				p.dialForQueue(class)
				break
			}
		}
	}
}

func (p *pool) pick(class connClass) *conn {
	for _, c := range p.conns[class] {
		if c.hasRoom() {
			return c
		}
	}
	return nil
}

// spawn runs f in a goroutine that close waits for. The mutex is held.
func (p *pool) spawn(f func()) {
	p.goroutines.Add(1)
	go func() {
		defer p.goroutines.Done()
		f()
	}()
}

// enter begins a call, unless the client is closed. exit ends it.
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

// ended is exit for those who hold the mutex.
func (p *pool) ended() {
	if p.busy--; p.busy == 0 {
		close(p.drained)
	}
}

func (p *pool) isClosing() bool { return isClosed(p.closing) }

func closedError() *Error { return fail(ErrClosed, "the client is closed") }

// close lets calls and chores end, for a short while, and then ends all connections and goroutines.
func (p *pool) close() {
	close(p.closing)
	p.exit()
	timer := time.NewTimer(closeTimeout)
	defer timer.Stop()
	select {
	case <-p.drained:
	case <-timer.C:
	}
	p.mu.Lock()
	p.end()
	for class := immediateClass; class < numClasses; class++ {
		for len(p.conns[class]) > 0 {
			p.conns[class][0].close(closedError())
		}
		if p.dialTimers[class] != nil {
			p.dialTimers[class].Stop()
		}
	}
	p.unlock()
	<-p.drained
	p.goroutines.Wait()
}
