// Resolves host names, and resolves them again whenever the router needs a new connection.

package loquet

import (
	"errors"
	"math/rand"
	"os"
	"slices"
	"time"
)

// A lookup is the state of the DNS lookups for one endpoint.
type lookup struct {
	running bool
	after   time.Time // the name is not resolved again before this time
}

// resolveName starts to resolve the host name of s, unless a lookup is running. The lookup has its own goroutine, so a
// slow name delays no other address. The caller must hold rt.mu.
func (rt *router) resolveName(s *server, now time.Time) {
	state := rt.lookups[s.endpoint]
	if state.running {
		return
	}
	state.running, state.after = true, now.Add(lookupGap)
	rt.spawn(func() {
		ips, err := rt.resolve(rt.lifetime, s.host)
		if err == nil && len(ips) == 0 {
			err = errors.New("the host name has no addresses")
		}
		rt.mu.Lock()
		defer rt.unlock()
		state.running = false
		if err == nil {
			rt.setAddresses(s.endpoint, ips[:min(len(ips), maxAddresses)])
		} else if s.ip == "" { // A name that was resolved earlier keeps its old addresses.
			s.dials = [numClasses]int{}
			rt.failed(s, lookupError(s.endpoint, err))
		}
		rt.failHopeless()
	})
}

func lookupTimeoutError(e endpoint) *Error {
	return fail(ErrUnavailable, "cannot resolve %s: the DNS lookup timed out", e)
}

func lookupError(e endpoint, err error) *Error {
	if os.IsTimeout(err) {
		return lookupTimeoutError(e)
	}
	return dialError(e, err)
}

// refreshNames resolves the known host names again, in case they have moved. The caller must hold rt.mu.
func (rt *router) refreshNames(now time.Time) {
	for _, s := range rt.servers {
		if state := rt.lookups[s.endpoint]; state != nil && s.ip != "" && !now.Before(state.after) {
			rt.resolveName(s, now)
		}
	}
}

// isRefreshing reports whether a lookup may yet replace the known addresses of a name. The caller must hold rt.mu.
func (rt *router) isRefreshing() bool {
	return slices.ContainsFunc(rt.servers, func(s *server) bool {
		state := rt.lookups[s.endpoint]
		return state != nil && state.running && s.ip != ""
	})
}

// setAddresses gives endpoint e one server for each address in ips. Servers whose address is still listed keep their
// state. If the name has moved, a new address is dialed next, unless the current server works. The caller must hold
// rt.mu.
func (rt *router) setAddresses(e endpoint, ips []string) {
	current, hasMoved := rt.servers[rt.at], false
	wasResolved := slices.ContainsFunc(rt.servers, func(s *server) bool { return s.endpoint == e && s.ip != "" })
	rt.servers = slices.DeleteFunc(rt.servers, func(s *server) bool { return s.endpoint == e && !slices.Contains(ips, s.ip) })
	for _, i := range rand.Perm(len(ips)) {
		if !slices.ContainsFunc(rt.servers, func(s *server) bool { return s.endpoint == e && s.ip == ips[i] }) {
			rt.servers = append(rt.servers, &server{endpoint: e, ip: ips[i]})
			hasMoved = wasResolved
		}
	}
	if rt.at = slices.Index(rt.servers, current); rt.at < 0 || hasMoved && !current.works {
		rt.at = len(rt.servers) - 1
	}
}
