// Refuses acquires and token checks while the client is connected to two cluster instances, such as a cluster and a
// restored backup of it. The two would grant the same keys independently.

package loquet

import (
	"slices"
	"time"
)

// errInstanceConflict is the error for a request that was not sent because the client is connected to two cluster
// instances (such as a cluster and its restored backup), which would grant the same keys independently.
var errInstanceConflict = fail(ErrUnavailable, "connected to two different cluster instances")

// identified returns the connections whose server has reported its cluster instance ID. The caller must hold rt.mu.
func (rt *router) identified() []*connection {
	all := append(slices.Clone(rt.conns[immediateClass]), rt.conns[waitClass]...)
	return slices.DeleteFunc(all, func(c *connection) bool { return c.instance == 0 })
}

// conflict compares the cluster instance IDs of the given connections. It returns nil if all IDs agree. Otherwise it
// returns an error that names two servers with different IDs.
func conflict(conns []*connection) *Error {
	for _, c := range conns {
		if first := conns[0]; c.instance != first.instance {
			return fail(ErrUnavailable, "the endpoints belong to two different cluster instances: %s is in %016x, %s is in %016x",
				first.server, first.instance, c.server, c.instance)
		}
	}
	return nil
}

// hasConflict reports whether the connected servers have different cluster instance IDs. After finding that the IDs
// agree, hasConflict does not compare them again until a server reports a new ID. The caller must hold rt.mu.
func (rt *router) hasConflict() bool {
	rt.mayConflict = rt.mayConflict && conflict(rt.identified()) != nil
	return rt.mayConflict
}

// checkInstances resolves a conflict between cluster instance IDs. It pings all connections, because the conflict may
// come from a dead connection to a cluster that has since been replaced. It returns nil once all IDs agree. It returns
// an error if servers with different IDs respond, or if isOver returns true first.
func (rt *router) checkInstances(isOver func() bool) *Error {
	for began := time.Now(); ; time.Sleep(instancePoll) {
		suspected, proven := rt.pingInstances(began)
		if proven != nil {
			return proven
		}
		if suspected == nil || isOver() {
			return suspected
		}
	}
}

// pingInstances pings each connection that has received nothing since the time began, and closes those that do not
// respond. The result suspected is non-nil if two connections have different cluster instance IDs. The result proven is
// non-nil if two such connections have both responded.
func (rt *router) pingInstances(began time.Time) (suspected, proven *Error) {
	rt.mu.Lock()
	defer rt.unlock()
	var live []*connection
	for _, c := range rt.identified() {
		switch {
		case c.received.After(began):
			live = append(live, c)
		case c.pinged.IsZero():
			c.ping(time.Now())
		case c.pongOverdue(time.Now(), instanceCheckTimeout):
			c.closeFailed(c.timeoutError())
		}
	}
	return conflict(rt.identified()), conflict(live)
}
