// The in-memory connection between a client and the fake server.

package loquettest

import (
	"bytes"
	"io"
	"net"
	"sync"
	"time"

	"loquet"
)

// transport is the fake server as package loquet sees it. A separate type keeps these methods out of the public API.
type transport struct{ server *FakeServer }

func (t transport) Dial() net.Conn {
	s := t.server
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &conn{server: s, watches: map[uint64]request{}}
	c.readable.L = &s.mu
	s.conns[c] = struct{}{}
	return c
}

func (t transport) Holds(key string, token uint64) bool {
	t.server.mu.Lock()
	defer t.server.mu.Unlock()
	return t.server.table.find(key, token) != nil
}

func (t transport) FailsAcquire() bool {
	t.server.mu.Lock()
	defer t.server.mu.Unlock()
	return t.server.takeFailure(loquet.ErrUnknown)
}

// A conn is the client's end of a connection. Write executes the requests before it returns, so the server needs no
// goroutine. Read waits on a condition variable, which testing/synctest recognizes as blocked. The fields are guarded by
// server.mu.
type conn struct {
	server           *FakeServer
	readable         sync.Cond
	output           bytes.Buffer       // responses that the client has not read
	watches          map[uint64]request // by ID
	name             string
	isProbed, closed bool
	broken           bool // the server's side has ended; see FakeServer.LoseNextResponse
	hasUnhandledInfo bool // the client has not yet handled the last INFO frame
}

func (c *conn) Read(b []byte) (int, error) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	for c.output.Len() == 0 && !c.closed {
		if c.broken {
			return 0, io.EOF
		}
		// The client reads again only after it has handled all earlier frames.
		c.hasUnhandledInfo = false
		c.server.changed.Broadcast()
		c.readable.Wait()
	}
	if c.closed {
		return 0, net.ErrClosed
	}
	return c.output.Read(b)
}

// Write executes the frames in b. The client always writes whole frames.
func (c *conn) Write(b []byte) (int, error) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	if c.closed {
		return 0, net.ErrClosed
	}
	for rest := b; len(rest) > 0 && !c.broken; {
		var q request
		q, rest = parseRequest(rest)
		c.execute(q)
	}
	return len(b), nil
}

func (c *conn) Close() error {
	s := c.server
	s.mu.Lock()
	defer s.mu.Unlock()
	c.closed = true
	delete(s.conns, c)
	s.table.withdraw(func(w *waiter) bool { return w.conn == c }, func(*waiter) {})
	c.readable.Broadcast()
	s.changed.Broadcast()
	return nil
}

// The client uses neither addresses nor deadlines.

func (c *conn) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (c *conn) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (c *conn) SetDeadline(time.Time) error      { return nil }
func (c *conn) SetReadDeadline(time.Time) error  { return nil }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
