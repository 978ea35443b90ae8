// Creates the clients of package loquettest.

package loquet

import (
	"context"
	"net"
	"time"

	"loquet/internal/inmemory"
)

func init() {
	inmemory.NewClient = func(config any, server inmemory.Server) any { return newInMemory(config.(Config), server) }
	inmemory.Revoke = func(client any, key string, token uint64) {
		for _, l := range client.(*Client).locks.on(key) {
			if l.token == token {
				l.end(l.notHeldError())
			}
		}
	}
	inmemory.StopReleases = func(client any) { client.(*Client).late.stop() }
	inmemory.ReadPool = func(option any) (size int, digest uint64, list string, err error) {
		var o acquireParams
		if apply := option.(Option); apply != nil {
			apply(&o)
		}
		switch {
		case o.pool == nil:
			return 0, 0, "", fail(ErrInvalid, "the option must be Pool or PoolSize")
		case o.pool.invalid != nil:
			return 0, 0, "", o.pool.invalid
		}
		return o.pool.size, o.pool.digest, o.pool.list, nil
	}
	inmemory.WaitForever = func(wait time.Duration) any {
		return Option(func(o *acquireParams) { o.wait, o.endless = wait, true })
	}
	inmemory.PoolDigest = poolDigest
}

// newInMemory returns a client of server. It ignores the environment, and measures leases with package time, so that
// it follows the fake clock of testing/synctest.
func newInMemory(config Config, server inmemory.Server) *Client {
	c := newClient(config, []endpoint{{defaultHost, defaultPort}}, nil)
	c.router.servers[0].host = "loquettest"
	began := time.Now()
	c.fake = server
	c.router.leaseClock = func() time.Duration { return time.Since(began) }
	c.router.dialSocket = func(context.Context, string) (net.Conn, error) { return server.Dial(), nil }
	return c
}
