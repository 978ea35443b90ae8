package loquet

import (
	"bufio"
	"crypto/tls"
	"net"
	"time"
)

// A conn is a connection whose server has answered the probe. One goroutine reads and one writes, so no caller ever
// blocks in the network, and what many ask at the same time leaves in one write. A caller who finds it quiet writes
// by itself, which saves waking a thread.
//
// It takes requests while it is ready. When its server can't decide it rests, and is used again as soon as the server says
// so. One that is draining takes nothing more, and is closed when nobody waits for it.
type conn struct {
	pool      *pool
	server    *server
	class     connClass
	socket    net.Conn
	stream    net.Conn    // the socket, or TLS over it
	config    *tls.Config // nil without TLS
	responses *bufio.Scanner
	hasInfo   bool          // the server knows I and F: it is not of release 0.1.0
	wake      chan struct{} // for the writer

	// Guarded by the mutex of the pool, which is held in all methods but read, write and watch.
	ready, draining, closed bool

	writing     bool               // somebody is in flush
	batch       []byte             // and owns this
	level       byte               // of its cluster
	instance    uint64             // the id of its cluster; 0: none, or not known
	received    time.Time          // when the last frame arrived
	answered    bool               // it was of use
	queue       []*request         // unsent
	control     []byte             // unsent frames that are no request
	open        map[tag][]*request // sent, the oldest first
	callers     int                // requests in queue and open that are no ghosts
	silentSince time.Time          // when the present silence began
	pinged      time.Time          // zero if the server was heard since
	idle        time.Duration      // for how long it has had no caller
	watchdog    *time.Timer        // nil while there is nothing to watch
}

// A tag is what a question and its answer have in common.
type tag struct {
	number uint64
	key    string
}

func (c *conn) hasRoom() bool {
	return c.ready && !c.draining && (c.class == immediateClass || c.callers < waitsPerConn)
}

func (c *conn) enqueue(r *request) {
	if !c.hasInfo && !r.isBasic() {
		r.finish(c.tooOld())
		return
	}
	r.conn = c
	c.queue = append(c.queue, r)
	c.callers++
	c.idle = 0
	c.wakeWriter()
	c.armWatchdog()
}

// tell sends a frame whose answer, if it has one, nobody waits for.
func (c *conn) sendControl(q requestFrame) {
	c.control = q.appendTo(c.control)
	c.wakeWriter()
}

func (c *conn) ping() {
	c.pinged = time.Now()
	c.sendControl(requestFrame{op: opPing, number: watchNonce})
}

func (c *conn) wakeWriter() {
	if !c.writing && !c.closed && len(c.wake) == 0 {
		c.wake <- struct{}{}
	}
}

func (c *conn) write() {
	for range c.wake {
		c.pool.mu.Lock()
		if !c.writing {
			c.flush()
		}
		c.pool.unlock()
	}
}

// isQuiet reports whether the server has answered all. Then the socket has room, and a write does not block.
func (c *conn) isQuiet() bool { return c.callers == 0 && len(c.open) == 0 && !c.writing }

// flush writes one batch, with these requests at its end. It lets go of the mutex meanwhile.
func (c *conn) flush(requests ...*request) {
	c.writing = true
	for _, r := range requests {
		c.enqueue(r)
	}
	c.batch = c.render(c.batch[:0])
	c.pool.unlock()
	_, err := c.stream.Write(c.batch)
	c.pool.mu.Lock()
	c.writing = false
	if err != nil {
		c.drain() // the reader closes it: answers may have arrived before the break
	} else if len(c.queue)+len(c.control) > 0 {
		c.wakeWriter()
	}
}

// render turns what is unsent into bytes. From here on it counts as sent.
func (c *conn) render(batch []byte) []byte {
	batch, c.control = append(batch, c.control...), nil
	now, sentAt := time.Now(), leaseClock()
	if len(c.open) == 0 {
		c.silentSince = now
	}
	for len(c.queue) > 0 && len(batch) < maxBatch {
		r := c.queue[0]
		if !now.Before(r.deadline) {
			c.pool.withdraw(r)
			continue
		}
		c.queue = c.queue[1:]
		if r.acquires() && c.pool.hasConflict() {
			c.callers--
			r.finish(errInstanceConflict)
			continue
		}
		if r.extend > 0 && c.level >= 3 {
			r.op, r.lease = opExtendOnly, r.extend
		}
		q := r.requestFrame
		q.wait = min(q.wait, r.deadline.Sub(now)) // duty 2
		batch = q.appendTo(batch)
		r.sent, r.sentAt = true, sentAt
		c.open[tag{r.number, r.key}] = append(c.open[tag{r.number, r.key}], r)
	}
	return batch
}

// haunt ends a sent request for its caller, and leaves a ghost.
func (c *conn) abandon(r *request) {
	r.abandoned = true
	c.callers--
	if r.acquires() {
		c.pool.busy++ // Close waits for what may have to be given back
	}
	r.finish(c.timeoutError())
}

// handBack returns what is unsent to the pool (duty 1).
func (c *conn) requeue() {
	for _, r := range c.queue {
		r.conn = nil
		c.pool.queues[r.class()] = append(c.pool.queues[r.class()], r)
	}
	c.callers -= len(c.queue)
	c.queue = nil
}

func (c *conn) drain() {
	c.draining = true
	c.requeue()
	c.armWatchdog()
}

// rest stops using a server that can't decide.
func (c *conn) suspend(why *Error) {
	c.ready = false
	c.requeue()
	c.armWatchdog()
	c.pool.failed(c.server, why)
}

// close ends the connection and all requests that were sent over it.
func (c *conn) close(why *Error) {
	if c.closed {
		return
	}
	c.closed, c.draining = true, true
	c.pool.conns[c.class] = without(c.pool.conns[c.class], c)
	c.requeue()
	c.socket.Close() // closing the stream might block
	close(c.wake)
	if c.watchdog != nil {
		c.watchdog.Stop()
	}
	for _, requests := range c.open {
		for _, r := range requests {
			if !r.abandoned {
				r.retry = why.Kind == ErrUnavailable
				r.finish(why)
			} else if r.acquires() {
				c.pool.ended()
			}
		}
	}
	c.open = nil
}

// lose closes a connection that has failed. If it was of use before, its server may be asked again without a pause.
func (c *conn) closeFailed(why *Error) {
	if c.closed {
		return
	}
	inUse := c.ready && !c.draining
	c.close(why)
	if !c.answered && c.ready {
		c.pool.failed(c.server, why)
	} else if inUse {
		c.pool.skipServer(c.server)
	}
}

// giveUp closes a connection that is silent. The others to its server are no better.
func (c *conn) closeUnresponsive() {
	if !c.draining {
		c.pool.drainServer(c.server)
	}
	c.close(c.timeoutError())
}

func (c *conn) armWatchdog() {
	if c.watchdog == nil && !c.closed {
		c.watchdog = time.AfterFunc(watchEvery, c.watch)
	}
}

// watch pings a server that is silent, and closes a connection that is dead or of no more use.
func (c *conn) watch() {
	c.pool.mu.Lock()
	defer c.pool.unlock()
	c.watchdog = nil
	if c.callers == 0 {
		c.idle += watchEvery
	}
	switch due := len(c.open) > 0; {
	case c.closed:
	case !due && c.class == immediateClass && c.callers == 0 && c.pool.pick(immediateClass) == c:
		return // this one stays, and costs nothing until it is used
	case c.idle > idleTimeout || c.draining && c.callers == 0 && !due:
		c.close(c.timeoutError())
	case due && c.pinged.IsZero() && time.Since(c.silentSince) >= pingAfter:
		c.ping()
	case due && !c.pinged.IsZero() && time.Since(c.pinged) >= pingTimeout:
		c.closeUnresponsive()
	}
	c.armWatchdog()
}
