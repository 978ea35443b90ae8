// Carries the releases that are made after Close, when the work under a lock has stopped. They get a pool of their own,
// which shuts down as soon as it is idle.

package loquet

import "sync"

// lateReleases holds the latest such pool. Its mutex comes before pool.mu.
type lateReleases struct {
	mu        sync.Mutex
	pool      *pool
	isStopped bool // only package loquettest stops them, so that nothing outlives a test
}

// enterForRelease returns a pool in which a call is registered, as with [pool.enter]. While Close is waiting, that is the
// client's own pool, so that Close waits for this release too.
func (c *Client) enterForRelease() *pool {
	if c.pool.enterWhileRunning() {
		return c.pool
	}
	return c.enterLatePool()
}

// enterLatePool is like enterForRelease, but returns a pool that Close does not end, or nil if late releases are stopped.
func (c *Client) enterLatePool() *pool {
	late := &c.late
	late.mu.Lock()
	defer late.mu.Unlock()
	switch {
	case late.isStopped:
		return nil
	case late.pool == nil:
		late.pool = c.pool.startSuccessor()
	case !late.pool.enterWhileRunning():
		late.pool = late.pool.startSuccessor()
	}
	return late.pool
}

func (late *lateReleases) stop() {
	late.mu.Lock()
	defer late.mu.Unlock()
	if late.isStopped = true; late.pool != nil {
		late.pool.shutDown()
	}
}

// enterWhileRunning is like enter, but also succeeds while close is waiting.
func (p *pool) enterWhileRunning() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.busy == 0 || p.lifetime.Err() != nil {
		return false
	}
	p.busy++
	return true
}

// startSuccessor returns a pool with the addresses and the preferred server of p, in which one call is registered.
func (p *pool) startSuccessor() *pool {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := newPool(p.endpoints, p.name, p.tls, p.events)
	next.resolve, next.dialSocket, next.leaseClock = p.resolve, p.dialSocket, p.leaseClock
	next.servers, next.at, next.contact.isSettled = nil, p.at, true
	for _, s := range p.servers {
		next.servers = append(next.servers, &server{endpoint: s.endpoint, ip: s.ip})
	}
	go func() {
		<-next.drained
		next.shutDown()
	}()
	return next
}
