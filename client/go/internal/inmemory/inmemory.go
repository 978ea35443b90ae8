// Package inmemory connects package loquet to package loquettest, without adding to the public API of either.
package inmemory

import (
	"net"
	"time"
)

// A Server stands in for the network and the servers behind it.
type Server interface {
	// Dial returns a new connection.
	Dial() net.Conn
	// Holds reports whether token holds key.
	Holds(key string, token uint64) bool
	// FailsAcquire reports whether the call that is about to send an acquire must end with an unknown outcome instead.
	// Breaking its connection would not do, because a call that waits recovers from that.
	FailsAcquire() bool
}

// Package loquet sets these functions. It imports this package, so its types appear here as any.
var (
	// NewClient takes a loquet.Config and returns a *loquet.Client that uses server.
	NewClient func(config any, server Server) any
	// Revoke makes a *loquet.Client lose its lock with the given key and token, if it has one.
	Revoke func(client any, key string, token uint64)
	// StopReleases ends the releases of a closed *loquet.Client, and makes later ones fail.
	StopReleases func(client any)
	// ReadPool takes a loquet.Option and returns its pool as a server learns it, or an error if it sets no valid pool.
	ReadPool func(option any) (size int, digest uint64, list string, err error)
	// WaitForever returns a loquet.Option like loquet.WaitForever, whose attempts have the given wait instead of a day.
	// Days of pings take too long even on a fake clock.
	WaitForever func(wait time.Duration) any
	// PoolDigest returns the digest of a pool. list is empty for a size.
	PoolDigest func(size int, list string) uint64
)
