// Refuses acquires while connections lead to two cluster instances, which would grant the same keys independently.

package loquet

import (
	"slices"
	"time"
)

// errInstanceConflict fails an acquire that was not sent because the connections lead to two cluster instances, which
// would grant the same keys independently.
var errInstanceConflict = fail(ErrUnavailable, "connected to two different cluster instances")

// identified returns the connections whose instance ID is known. The caller must hold p.mu.
func (p *pool) identified() []*conn {
	all := append(slices.Clone(p.conns[immediateClass]), p.conns[waitClass]...)
	return slices.DeleteFunc(all, func(c *conn) bool { return c.instance == 0 })
}

// conflict returns an error that names two of conns with different instance IDs, or nil if all IDs agree.
func conflict(conns []*conn) *Error {
	for _, c := range conns {
		if first := conns[0]; c.instance != first.instance {
			return fail(ErrUnavailable, "the endpoints belong to two different cluster instances: %s is in %016x, %s is in %016x",
				first.server, first.instance, c.server, c.instance)
		}
	}
	return nil
}

// hasConflict reports whether the connections lead to two cluster instances. It compares their instance IDs only if a
// new ID has arrived since the last match. The caller must hold p.mu.
func (p *pool) hasConflict() bool {
	p.mayConflict = p.mayConflict && conflict(p.identified()) != nil
	return p.mayConflict
}

// checkInstances pings all connections, because one may be a dead connection to an instance that was replaced. It
// returns nil once all instance IDs agree. It returns an error if two different instances respond, or if isOver returns
// true.
func (p *pool) checkInstances(isOver func() bool) *Error {
	for began := time.Now(); ; time.Sleep(instancePoll) {
		suspected, proven := p.pingInstances(began)
		if proven != nil {
			return proven
		}
		if suspected == nil || isOver() {
			return suspected
		}
	}
}

// pingInstances pings the connections that have been silent since began, and closes those that do not respond.
// suspected is set if any two connections have different instance IDs. proven is set if two connections that have
// responded do.
func (p *pool) pingInstances(began time.Time) (suspected, proven *Error) {
	p.mu.Lock()
	defer p.unlock()
	var live []*conn
	for _, c := range p.identified() {
		switch {
		case c.received.After(began):
			live = append(live, c)
		case c.pinged.IsZero():
			c.ping()
		case time.Since(c.pinged) >= instanceCheck:
			c.closeFailed(c.timeoutError())
		}
	}
	return conflict(p.identified()), conflict(live)
}
