// The life cycle of a single request: submitting, canceling and abandoning it.

package loquet

import (
	"slices"
	"time"
)

// A request is one attempt to send a frame and receive its response. It is sent at most once.
//
//	in a queue of the pool <-> in the queue of a conn -> sent -> done
//	                                                      `-> abandoned
//
// An unsent request can be withdrawn, and moves to another conn automatically if its conn fails. A sent request can
// only be abandoned. An abandoned request stays registered, so that its response is not mistaken for another's and a
// late grant is released.
//
// From submit until the request is done or abandoned, its fields are guarded by pool.mu.
type request struct {
	requestFrame
	deadline time.Time // the request is not sent after this time, and an acquire stops waiting at this time
	once     bool      // try each server only once, instead of retrying until the deadline
	// An extend-only renewal may leave a longer lease than requested. If that happens and mustShorten is set, the
	// client sends a second renewal, of the kind that can shorten a lease.
	mustShorten bool
	// If noResend is set, the request is not sent again once a server may have executed it. It is set on a renewal
	// whose purpose is to shorten a lease.
	noResend bool
	tries    int // number of earlier attempts in the same call

	done      chan struct{}
	since     uint64 // pool.failures (the count of server failures) when the request was submitted
	conn      *conn
	abandoned bool
	sent      bool          // a server may have executed the request, or may execute it later
	sentAt    time.Duration // when the request was sent, read from leaseClock

	response response
	err      *Error // set if there was no response, or the response was FAILED
	retry    bool   // a retry, on another server or later, may succeed
}

func (r *request) class() connClass {
	if r.wait > 0 {
		return waitClass
	}
	return immediateClass
}

// await waits until r is done, the duration maximum has passed, or stop or stopToo is closed. It reports whether r is
// done.
func (r *request) await(maximum time.Duration, stop, stopToo <-chan struct{}) bool {
	timer := time.NewTimer(maximum)
	defer timer.Stop()
	select {
	case <-r.done:
	case <-timer.C:
	case <-stop:
	case <-stopToo:
	}
	return r.isDone()
}

func (r *request) isDone() bool { return isClosed(r.done) }

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

func (r *request) finish(err *Error) {
	r.err = err
	close(r.done)
}

// without removes item from list. Unlike slices.Delete in Go 1.21, it clears the vacated last element, so no stale
// pointer remains.
func without[T any](list []*T, item *T) []*T {
	rest := slices.DeleteFunc(list, func(other *T) bool { return other == item })
	clear(list[len(rest):])
	return rest
}

// submit sends r as soon as a connection is available.
func (p *pool) submit(r *request) {
	p.mu.Lock()
	defer p.unlock()
	r.done, r.since = make(chan struct{}), p.failures
	if c := p.pick(r.class()); c != nil && c.isQuiet() {
		c.flush(r)
		return
	}
	if r.tries == 0 && len(p.queues[immediateClass])+len(p.queues[waitClass]) == 0 {
		p.resetBackoff()
	}
	p.queues[r.class()] = append(p.queues[r.class()], r)
}

// submitTo sends r on c, or fails r if c is draining or closed.
func (p *pool) submitTo(c *conn, r *request) {
	p.mu.Lock()
	defer p.unlock()
	r.done = make(chan struct{})
	if c.draining {
		r.finish(c.timeoutError())
	} else {
		c.enqueue(r)
	}
}

// withdraw fails r if it has not been sent, and reports whether r is done. The caller must hold p.mu.
func (p *pool) withdraw(r *request) bool {
	if r.isDone() || r.sent {
		return r.isDone()
	}
	if c := r.conn; c != nil {
		c.queue = without(c.queue, r)
		c.callers--
	} else {
		p.queues[r.class()] = without(p.queues[r.class()], r)
	}
	r.finish(p.unsentError())
	return true
}

// cancel withdraws an acquire that has not been sent. If it has been sent, cancel asks the server to cancel it. See the
// "cancel at the deadline" rule in docs/protocol.md.
func (p *pool) cancel(r *request) {
	p.mu.Lock()
	defer p.unlock()
	if !p.withdraw(r) && r.wait > 0 {
		r.conn.sendControl(requestFrame{op: opCancel, number: r.number, key: r.key})
	}
}

// closeOverdue aborts an overdue acquire by closing its connection. See the "cancel at the deadline" rule in
// docs/protocol.md.
func (p *pool) closeOverdue(r *request) {
	p.mu.Lock()
	defer p.unlock()
	if !p.withdraw(r) {
		r.conn.closeUnresponsive()
	}
}

// abandon fails r without affecting other requests on its connection.
func (p *pool) abandon(r *request) {
	p.mu.Lock()
	defer p.unlock()
	if p.withdraw(r) {
		return
	}
	r.conn.abandon(r)
	if r.acquires() { // The server did not respond to the cancellation in time, so stop using it.
		p.drainServer(r.conn.server)
	}
}

// checkProgress checks a pending idempotent request, and returns the delay until the next check. If there has been no
// response within timeout, it abandons the request so that another server can be tried. If there is no other server, it
// keeps the request and sends a ping to find out whether the connection is dead.
func (p *pool) checkProgress(r *request, timeout time.Duration) time.Duration {
	p.mu.Lock()
	defer p.unlock()
	if r.isDone() || !r.sent || r.noResend {
		return timeout
	}
	switch c, waited := r.conn, leaseClock()-r.sentAt; {
	case waited < timeout:
		return timeout - waited
	case len(p.servers) > 1:
		r.retry = true
		c.abandon(r)
		p.drainServer(c.server)
	case c.pinged.IsZero():
		c.ping()
	case time.Since(c.pinged) >= minAttemptTimeout:
		c.closeUnresponsive()
	}
	return timeout
}
