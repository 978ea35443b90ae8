// Package loquet is the client for Loquet, a distributed lock service with fair queues, leases and fencing tokens.
//
//	lock, err := client.Acquire(ctx, "orders", loquet.Wait(time.Minute))
//	if err != nil {
//		return err
//	}
//	defer lock.Release()
//	return work(lock.Context(), lock.Token())
//
// A lock is renewed until it is released. If it is lost, its context is canceled before the lock can be granted to
// another client. However, a process can be paused between any two instructions. Where that matters, have the protected
// resource reject any token smaller than the largest it has seen.
//
// [Client.Scheduled] runs a scheduled job on one replica. [Client.Election] elects a leader and lets other clients follow
// it. [Client.LockAll] acquires several keys.
//
// [Client] and [Lock] are safe for concurrent use by multiple goroutines. To test code that uses them without a server,
// see package [loquet/loquettest]. Child processes inherit no connections or locks.
//
// After the machine was suspended, [Lock.Err] is accurate at once, and the lock's context follows within a second.
// Outside Linux, a suspend is detected from the wall clock, so setting that clock ahead can lose a lock early.
package loquet

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/rand"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"loquet/internal/inmemory"
)

// Config holds the server addresses and the client's identity. Empty strings are filled in from the environment.
type Config struct {
	// Endpoints is "HOST[:PORT][,HOST[:PORT]...]". The default is $LOQUET_ENDPOINTS, then the loquet.conf that
	// $LOQUET_CONFIG names, which then also has the last defaults for TLS. Otherwise the client uses 127.0.0.1:7311, and
	// New fails with [ErrInvalid] if the loquet command's own files name other servers.
	Endpoints string

	// Name is shown to other clients as the name of the holder. The default is $LOQUET_NAME, then "HOST/PID PROGRAM".
	Name string

	// CertFile, KeyFile and CAFile are PEM files. They are read for each new connection, so they can be replaced while
	// the client runs. If any of them is set, the client uses only TLS. Without CAFile it uses the system trust store,
	// and without KeyFile it reads the key from CertFile. The defaults are $LOQUET_TLS_CERT, $LOQUET_TLS_KEY and
	// $LOQUET_TLS_CA.
	CertFile, KeyFile, CAFile string

	// TLS enables TLS with credentials that are not in files. If it is set, the $LOQUET_TLS* variables are ignored.
	TLS *tls.Config

	// UseTLS enables TLS even if no file is set, in which case the client uses the system trust store. Setting
	// $LOQUET_TLS to 1 has the same effect.
	UseTLS bool

	// Logger receives reconnects at the info level and losses as errors. It is warned of failed renewals and releases,
	// of held locks that the application has dropped, and if no server has ever been reached. It is also warned of
	// work that waits for its own lock with that lock's context. A message appears at most five times in 30 s, and the
	// attribute "suppressed" counts the rest. Tokens are never logged. If Logger is nil, the client logs none of this.
	// The warnings of [Client.Scheduled] are never suppressed, and go to [slog.Default] if Logger is nil.
	Logger *slog.Logger

	// Hook receives the client's events, for metrics and tracing. It may be nil.
	Hook Hook
}

func (c *Config) fillDefaults() {
	fill := func(field *string, variable, otherwise string) {
		if *field == "" {
			*field = strings.TrimSpace(os.Getenv(variable))
		}
		if *field == "" {
			*field = otherwise
		}
	}
	host, _ := os.Hostname() // Errors are ignored: the default name then omits the host or the program.
	program, _ := os.Executable()
	fill(&c.Endpoints, "LOQUET_ENDPOINTS", "")
	fill(&c.Name, "LOQUET_NAME", fmt.Sprintf("%s/%d %s", host, os.Getpid(), filepath.Base(program)))
	if c.TLS == nil {
		fill(&c.CertFile, "LOQUET_TLS_CERT", "")
		fill(&c.KeyFile, "LOQUET_TLS_KEY", "")
		fill(&c.CAFile, "LOQUET_TLS_CA", "")
	}
}

// A Client acquires locks from a single server or a cluster. One Client is enough for a process.
type Client struct {
	router    *router
	events    *reporter       // nil if there is no hook or logger
	fake      inmemory.Server // nil unless package loquettest created the client
	owner     atomic.Uint64   // owner ID of the most recent acquire or abandon
	locks     heldLocks
	scheduler scheduler
	renewals  renewalQueue
	fanOut    fanOut
	late      lateReleases
	lastCalls sync.Map // for each key with a run record, the launch of the latest call of Scheduled that ran or skipped
	isClosing atomic.Bool
	closed    chan struct{}
}

// New returns a client, or [ErrInvalid] if config is invalid. The client connects on first use.
func New(config Config) (*Client, error) {
	config.fillDefaults()
	if config.Endpoints == "" {
		settings, err := readCommandConfig()
		if err != nil {
			return nil, err
		}
		settings.applyTo(&config)
	}
	endpoints, err := parseEndpoints(config.Endpoints)
	if err != nil {
		return nil, err
	}
	credentials, err := newCredentials(config)
	if err != nil {
		return nil, err
	}
	return newClient(config, endpoints, credentials), nil
}

func newClient(config Config, endpoints []endpoint, credentials *credentials) *Client {
	name := strings.Join(strings.Fields(config.Name), " ")
	c := &Client{events: newReporter(config.Hook, config.Logger), closed: make(chan struct{})}
	c.router = newRouter(endpoints, name[:min(len(name), maxText)], credentials, c.events)
	c.locks.byKey = map[string]*lockState{}
	c.scheduler.clock = func() time.Duration { return c.router.leaseClock() }
	c.renewals.clock = c.scheduler.clock
	c.owner.Store(rand.Uint64())
	return c
}

func (c *Client) newOwner() uint64 { return c.owner.Add(1) }

// Close stops all calls, observers, connections and goroutines of the client within about two seconds. In that time it
// also finishes the releases that were already requested, records the results of jobs that have ended, and abandons
// attempts whose outcome is unknown. It always returns nil.
//
// Locks that are still held are reported as lost. Close does not release them, because the work that they protect may
// need time to stop. [Lock.Release] still frees such a lock, during and after Close. All other calls fail with [ErrClosed].
func (c *Client) Close() error {
	if !c.isClosing.CompareAndSwap(false, true) {
		<-c.closed
		return nil
	}
	c.scheduler.close()
	for _, l := range c.locks.close() {
		l.end(l.lost("the client was closed").because(ErrClosed))
		if l.provisional.Load() {
			c.router.mu.Lock()
			c.router.releaseInBackground(l.key, l.token, 0, l.origin)
			c.router.unlock()
		}
	}
	c.router.close()
	close(c.closed)
	if c.events != nil {
		c.events.flush(eventCloseTimeout)
	}
	return nil
}

// Ping returns nil as soon as a ready server responds. It tries for at most five seconds.
func (c *Client) Ping(ctx context.Context) error {
	if got := c.router.call(ctx, requestFrame{op: opPing, number: callNonce}); got.err != nil {
		return got.err
	}
	return nil
}

// Do acquires key, runs work, and releases the lock, even if work panics. The context passed to work is canceled when
// ctx is done or the lock is lost. With a pool, work gets its slot and item from [SlotFromContext].
//
// If the lock cannot be acquired, Do returns that error. Otherwise it returns the error from work. If the lock was lost
// before work returned, [ErrLost] is joined to the result. A release that reaches no server is not an error, because
// the work is complete and the release continues in the background.
func (c *Client) Do(ctx context.Context, key string, work func(ctx context.Context, token uint64) error, options ...Option) (err error) {
	lock, err := c.Acquire(ctx, key, options...)
	if err != nil {
		return err
	}
	defer func() {
		if loss := lock.Release(); errors.Is(loss, ErrLost) && !errors.Is(err, loss) {
			err = errors.Join(loss, err)
		}
	}()
	ctx, cancel := context.WithCancelCause(lock.assignment.addTo(lock.mark(ctx)))
	defer cancel(ErrReleased)
	lock.cancelOnEnd(cancel)
	return work(ctx, lock.Token())
}
