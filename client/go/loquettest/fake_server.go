// Package loquettest provides an in-memory Loquet server for testing code that uses locks.
//
//	server := loquettest.NewFakeServer(t)
//	server.Hold("nightly")
//	err := runReport(ctx, server.Client()) // errors.Is(err, loquet.ErrHeld)
//
// Its clients are real [loquet.Client] values, which reach it without a socket. It has the FIFO queues, limits, pools,
// fencing tokens, token checks, leases, values, watches, claims and run records of a real server with the default
// settings, but no ACLs, quotas or reservations.
//
// Inside a testing/synctest bubble, waits and leases follow the bubble's fake clock. Create the server in the bubble.
package loquettest

import (
	"errors"
	"fmt"
	"math/rand"
	"slices"
	"sync"
	"time"

	"loquet"
	"loquet/internal/inmemory"
)

// TB is the part of [testing.TB] that this package uses.
type TB interface {
	Helper()
	Cleanup(func())
	Fatalf(format string, args ...any)
}

// A FakeServer is an in-memory lock server. It is safe for concurrent use.
type FakeServer struct {
	t        TB
	instance uint64

	mu            sync.Mutex
	changed       sync.Cond // signaled when a client has handled all responses on a connection
	table         table
	runs          map[string]runRecord
	conns         map[*conn]struct{}
	clients       []*loquet.Client
	unavailable   bool
	failures      []error // outcomes of the next acquires, from FailNextAcquire
	lostResponses int     // number of acquires whose response will be lost, from LoseNextResponse
}

// NewFakeServer returns a server that is closed, with all its clients, when the test ends. Outside a test, pass nil and
// call [FakeServer.Close]; misuse then causes a panic instead of failing the test.
func NewFakeServer(t TB) *FakeServer {
	if t == nil {
		t = noTest{}
	}
	s := &FakeServer{t: t, instance: rand.Uint64() | 1, conns: map[*conn]struct{}{}, runs: map[string]runRecord{}}
	s.changed.L = &s.mu
	s.table = table{mu: &s.mu, keys: map[string]*entry{}, records: map[claimKey]record{}, revision: 1, onChange: s.notify}
	s.table.lists = map[uint64]string{}
	t.Cleanup(s.Close)
	return s
}

// notify sends an event to the watches of key that ask for it. The caller must hold s.mu.
func (s *FakeServer) notify(key string, e *entry) {
	for c := range s.conns {
		for _, watch := range c.watches {
			if watch.key == key && (e.forced || watch.mode == watchChanges) {
				c.sendEvent(watch, e)
			}
		}
	}
}

type noTest struct{}

func (noTest) Helper()                           {}
func (noTest) Cleanup(func())                    {}
func (noTest) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

// Client returns a new client of the server. Clients are named "client-1", "client-2" and so on.
func (s *FakeServer) Client() *loquet.Client { return s.NewClient(loquet.Config{}) }

// NewClient is like [FakeServer.Client], but applies the Name, Logger and Hook of config. It ignores the other fields
// and the environment, so a test can pass the application's own configuration.
func (s *FakeServer) NewClient(config loquet.Config) *loquet.Client {
	s.mu.Lock()
	defer s.mu.Unlock()
	if config.Name == "" {
		config.Name = fmt.Sprint("client-", len(s.clients)+1)
	}
	client := inmemory.NewClient(config, transport{s}).(*loquet.Client)
	s.clients = append(s.clients, client)
	return client
}

// Close closes all clients and frees all keys. No goroutine or timer remains.
func (s *FakeServer) Close() {
	s.mu.Lock()
	clients := slices.Clone(s.clients)
	s.mu.Unlock()
	for _, client := range clients {
		client.Close()
		inmemory.StopReleases(client)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.table.keys {
		s.table.removeHolders(key, func(*holder) {})
	}
}

// Hold makes a client named "another client" hold key exclusively, until release is called or the key is expired. It
// fails the test if the key is not free. To hold a semaphore or read lock, acquire it with a second client.
func (s *FakeServer) Hold(key string) (release func()) {
	s.t.Helper()
	_, release = s.hold(key, 1, pool{})
	return release
}

// HoldSlot is like [FakeServer.Hold] for the lowest free slot of option, which is a [loquet.Pool] or [loquet.PoolSize]. It
// fails the test if no slot is free, or if other clients of the key use a pool that does not agree.
func (s *FakeServer) HoldSlot(key string, option loquet.Option) (slot int, release func()) {
	s.t.Helper()
	size, digest, list, err := inmemory.ReadPool(option)
	if err != nil {
		s.t.Fatalf("loquettest: cannot hold %q: %v", key, err)
		return 0, func() {}
	}
	return s.hold(key, size, pool{digest, size, 1, list})
}

func (s *FakeServer) hold(key string, limit int, p pool) (slot int, release func()) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	var held *holder
	obstacle := "it is already held"
	s.table.acquire(key, &waiter{
		name: "another client", limit: limit, pool: p,
		respond: func(h *holder) { held = h },
		refuse:  func(byte) { obstacle = "other clients use a different pool" },
	}, 0)
	if held == nil {
		s.t.Fatalf("loquettest: cannot hold %q: %s", key, obstacle)
		return 0, func() {}
	}
	return int(held.lowestSlot()), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.table.release(key, held.token)
	}
}

// Expire ends the leases of all holders of key, and returns their number. Before it returns, and before the key passes
// to a waiter, their locks are lost and their contexts are canceled. With a real server, a holder would find out a
// moment later. The context that [loquet.Client.Do] passes to its work is canceled at the same moment.
func (s *FakeServer) Expire(key string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.removeHolders(key, func(h *holder) {
		for _, client := range s.clients {
			inmemory.Revoke(client, key, h.token)
		}
	})
}

// ForceRelease simulates the command "loquet force-release". To a client, that is the same as [FakeServer.Expire].
func (s *FakeServer) ForceRelease(key string) int { return s.Expire(key) }

// SetAvailable starts or ends an outage, in which the server behaves like a cluster without a leader. An acquire that
// does not wait fails with [loquet.ErrUnavailable] at once. Other calls retry until their deadline or timeout, and
// leases keep running out. Waiters keep their order.
func (s *FakeServer) SetAvailable(available bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unavailable = !available
	for c := range s.conns {
		c.sendInfo()
		if !available {
			for _, watch := range c.watches {
				c.fail(watch, reasonNoLeader)
			}
			clear(c.watches)
		}
	}
	if !available {
		s.table.withdraw(func(w *waiter) bool { return true }, func(w *waiter) { w.refuse(reasonNoLeader) })
	}
	// Wait until the clients have noticed, so that the next call sees the new state.
	for s.hasUnhandledResponses() {
		s.changed.Wait()
	}
}

func (s *FakeServer) hasUnhandledResponses() bool {
	for c := range s.conns {
		if c.hasUnhandledInfo {
			return true
		}
	}
	return false
}

// FailNextAcquire makes the next acquire of any client fail without taking the lock. kind must be [loquet.ErrBusy] or
// [loquet.ErrUnknown]. Repeated calls apply to successive acquires.
func (s *FakeServer) FailNextAcquire(kind error) {
	s.t.Helper()
	if !errors.Is(kind, loquet.ErrBusy) && !errors.Is(kind, loquet.ErrUnknown) {
		s.t.Fatalf("loquettest: FailNextAcquire needs loquet.ErrBusy or loquet.ErrUnknown, not %v", kind)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures = append(s.failures, kind)
}

// LoseNextResponse makes the server execute the next acquire of any client, and break its connection in place of the
// grant or timeout. As in production, a call that waits recovers with another attempt. A call that does not wait fails
// with [loquet.ErrUnknown], and the client frees the key in the background. Repeated calls apply to successive attempts.
func (s *FakeServer) LoseNextResponse() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lostResponses++
}

// takeFailure reports whether the next acquire must fail with kind, and if so, consumes that failure. The caller must
// hold s.mu.
func (s *FakeServer) takeFailure(kind error) bool {
	if len(s.failures) == 0 || !errors.Is(s.failures[0], kind) {
		return false
	}
	s.failures = s.failures[1:]
	return true
}

// A Holder is one grant of a key.
type Holder struct {
	Name  string // the name of the client that acquired it
	Token uint64
	Limit int           // 1 for an exclusive lock
	Left  time.Duration // time left on the lease
	Value string
}

// Holders returns the holders of key, oldest first.
func (s *FakeServer) Holders(key string) []Holder {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []Holder
	for _, h := range s.table.lookUp(key).holders {
		all = append(all, Holder{Name: h.name, Token: h.token, Limit: h.limit, Left: h.left(), Value: h.value})
	}
	return all
}

// Waiters returns the names of the clients that wait for key, in the order of the queue.
func (s *FakeServer) Waiters(key string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var names []string
	for _, w := range s.table.lookUp(key).waiters {
		names = append(names, w.name)
	}
	return names
}

// Keys returns the keys that are held, sorted. It is empty if the code under test has released all its locks.
func (s *FakeServer) Keys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var keys []string
	for key := range s.table.keys {
		if len(s.table.lookUp(key).holders) > 0 {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
