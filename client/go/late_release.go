// Carries the releases that are made after Close, when the work under a lock has stopped. They get a router of their own,
// which shuts down as soon as it is idle.

package loquet

import "sync"

// lateReleases holds the latest such router. Its mutex comes before router.mu.
type lateReleases struct {
	mu        sync.Mutex
	router    *router
	isStopped bool // only package loquettest stops them, so that nothing outlives a test
}

// enterForRelease returns a router in which a call is registered, as with [router.enter]. While Close is waiting, that is the
// client's own router, so that Close waits for this release too.
func (c *Client) enterForRelease() *router {
	if c.router.enterWhileRunning() {
		return c.router
	}
	return c.enterLateRouter()
}

// enterLateRouter is like enterForRelease, but returns a router that Close does not end, or nil if late releases are stopped.
func (c *Client) enterLateRouter() *router {
	late := &c.late
	late.mu.Lock()
	defer late.mu.Unlock()
	switch {
	case late.isStopped:
		return nil
	case late.router == nil:
		late.router = c.router.startSuccessor()
	case !late.router.enterWhileRunning():
		late.router = late.router.startSuccessor()
	}
	return late.router
}

func (late *lateReleases) stop() {
	late.mu.Lock()
	defer late.mu.Unlock()
	if late.isStopped = true; late.router != nil {
		late.router.shutDown()
	}
}

// enterWhileRunning is like enter, but also succeeds while close is waiting.
func (rt *router) enterWhileRunning() bool {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if rt.busy == 0 || rt.lifetime.Err() != nil {
		return false
	}
	rt.busy++
	return true
}

// startSuccessor returns a router with the addresses and the preferred server of rt, in which one call is registered.
func (rt *router) startSuccessor() *router {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	next := newRouter(rt.endpoints, rt.name, rt.tls, rt.events)
	next.resolve, next.dialSocket, next.leaseClock = rt.resolve, rt.dialSocket, rt.leaseClock
	next.servers, next.at, next.contact.isSettled = nil, rt.at, true
	for _, s := range rt.servers {
		next.servers = append(next.servers, &server{endpoint: s.endpoint, ip: s.ip})
	}
	go func() {
		<-next.drained
		next.shutDown()
	}()
	return next
}
