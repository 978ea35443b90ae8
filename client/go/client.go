// Package loquet is the client of Loquet, a lock service with fair queues, leases and fencing tokens.
//
//	lock, err := client.Acquire(ctx, "nightly", loquet.Wait(10*time.Second))
//	if err != nil {
//		return err
//	}
//	defer lock.Release()
//	return work(lock.Context(), lock.Token())
//
// A lock is renewed until it is released. If it is lost, its context is cancelled before another can be granted it.
// A process can be paused between any two instructions, though: where it matters, let what the lock guards refuse
// tokens that are smaller than the greatest it has seen.
//
// Any goroutine may use a [Client] or a [Lock], and many at once.
package loquet

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
)

// Config says where the servers are and who the client is. A string that is empty is taken from the environment.
type Config struct {
	// Endpoints is "HOST[:PORT][,HOST[:PORT]...]". The default is $LOQUET_ENDPOINTS, then 127.0.0.1:7311.
	Endpoints string

	// Name is told to those who find a lock held. The default is $LOQUET_NAME, then "HOST/PID PROGRAM".
	Name string

	// These PEM files are read for each new connection, so they can be replaced while the client runs. With any of them the
	// client uses TLS and nothing else; without CAFile it trusts the system's CAs. The defaults are $LOQUET_TLS_CERT,
	// $LOQUET_TLS_KEY and $LOQUET_TLS_CA. Without KeyFile the key is in CertFile.
	CertFile, KeyFile, CAFile string

	// TLS turns TLS on for credentials that are not in files. With it the environment names no files.
	TLS *tls.Config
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
	host, _ := os.Hostname() // a name is of use without host or program, too
	program, _ := os.Executable()
	fill(&c.Endpoints, "LOQUET_ENDPOINTS", defaultHost)
	fill(&c.Name, "LOQUET_NAME", fmt.Sprintf("%s/%d %s", host, os.Getpid(), filepath.Base(program)))
	if c.TLS == nil {
		fill(&c.CertFile, "LOQUET_TLS_CERT", "")
		fill(&c.KeyFile, "LOQUET_TLS_KEY", "")
		fill(&c.CAFile, "LOQUET_TLS_CA", "")
	}
}

// A Client takes locks from a server or a cluster. One is enough for a process.
type Client struct {
	pool      *pool
	owner     atomic.Uint64 // of the last acquire
	closeOnce sync.Once

	mu    sync.Mutex
	locks map[*Lock]struct{} // that are held; nil once the client is closed
}

// New returns a client, or [ErrInvalid]. It connects when it is first used.
func New(config Config) (*Client, error) {
	config.fillDefaults()
	endpoints, err := parseEndpoints(config.Endpoints)
	if err != nil {
		return nil, err
	}
	credentials, err := newCredentials(config)
	if err != nil {
		return nil, err
	}
	name := strings.Join(strings.Fields(config.Name), " ")
	c := &Client{pool: newPool(endpoints, name[:min(len(name), maxText)], credentials), locks: map[*Lock]struct{}{}}
	c.owner.Store(rand.Uint64())
	return c, nil
}

// Close ends all calls, connections and goroutines of the client within about two seconds, and returns nil.
//
// Release locks first. Those that are still held are lost; since their work may need time to stop, they stay blocked
// until their leases end.
func (c *Client) Close() error {
	c.closeOnce.Do(func() {
		c.mu.Lock()
		locks := c.locks
		c.locks = nil
		c.mu.Unlock()
		for l := range locks {
			l.end(l.lost("the client was closed").because(ErrClosed))
		}
		c.pool.close()
	})
	return nil
}

// Ping returns nil as soon as a server answers that can decide. It looks for one for five seconds at most.
func (c *Client) Ping(ctx context.Context) error {
	if got := c.pool.call(ctx, requestFrame{op: opPing, number: callNonce}); got.err != nil {
		return got.err
	}
	return nil
}

// Do acquires key, runs work, and releases the lock, also if work panics. The context of work ends with ctx, and when
// the lock is lost.
//
// Do returns why the lock was not acquired, or the error of work, joined with [ErrLost] if the lock was lost before
// work returned. A release that reaches no server is no error: the work is done, and the lease will end.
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
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(ErrReleased)
	defer context.AfterFunc(lock.Context(), func() { cancel(lock.Err()) })()
	return work(ctx, lock.Token())
}

// track reports false if the client is closed.
func (c *Client) track(l *Lock) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.locks != nil {
		c.locks[l] = struct{}{}
	}
	return c.locks != nil
}

func (c *Client) forget(l *Lock) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.locks, l)
}
