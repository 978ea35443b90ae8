package loquet

import (
	"slices"
	"time"
)

// errHeldBack ends an acquire that was not sent because the connections lead to two cluster instances, which would
// grant the same keys independently.
var errInstanceConflict = fail(ErrUnavailable, "the connections lead to two cluster instances")

// identified returns the connections that know their instance id. The mutex is held.
func (p *pool) identified() []*conn {
	all := append(slices.Clone(p.conns[immediateClass]), p.conns[waitClass]...)
	return slices.DeleteFunc(all, func(c *conn) bool { return c.instance == 0 })
}

// conflict describes two of these connections that have different ids; nil if there are none.
func conflict(conns []*conn) *Error {
	for _, c := range conns {
		if first := conns[0]; c.instance != first.instance {
			return fail(ErrUnavailable, "the endpoints lead to two cluster instances: %s is in %016x, %s is in %016x",
				first.server, first.instance, c.server, c.instance)
		}
	}
	return nil
}

// hasConflict costs nothing unless an id has arrived since the ids last agreed. The mutex is held.
func (p *pool) hasConflict() bool {
	p.mayConflict = p.mayConflict && conflict(p.identified()) != nil
	return p.mayConflict
}

// checkInstances pings all connections, since one may be a dead leftover of an instance that was replaced. It returns
// nil once the ids agree, and an error if two instances answer or the caller has no more time.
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

// challenge pings the connections that have been silent since began, and closes those that stay so. It returns the
// conflict among all connections, and that among those that have answered.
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
