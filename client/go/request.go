// The life cycle of a single request: submitting, canceling and giving it up.

package loquet

import (
	"container/list"
	"slices"
	"time"
)

// A request is one attempt to send a frame and receive its response. It is sent at most once.
//
//	in a queue of the router <-> in the queue of a connection -> sent -> done
//	                                                      `-> given up
//
// An unsent request can be withdrawn, and moves to another connection automatically if its connection fails. A sent request can
// only be given up. Such a request stays registered, so that its response is not mistaken for another's and a
// late grant is released.
//
// From submit until the request is done or given up, its fields are guarded by router.mu.
type request struct {
	requestFrame
	deadline time.Time     // the request is not sent after this time, and an acquire stops waiting at this time
	timeout  time.Duration // if nonzero, all attempts of an idempotent request are also limited to this much running time
	overtime time.Time     // until this time, the timeout starts again while a server may still respond
	once     bool          // make only one round of dials, instead of retrying until the deadline
	// An extend-only renewal may leave a longer lease than requested. If that happens and mustShorten is set, the
	// client sends a second renewal, of the kind that can shorten a lease.
	mustShorten bool
	// If noResend is set, the request is not sent again once a server may have executed it. It is set on a renewal
	// whose purpose is to shorten a lease.
	noResend bool
	watch    *watch // set if the request starts a watch; it is then done only when that watch is interrupted
	claim    *claim // set for an acquire or abandon
	chain    *chain // set for an acquire that was sent with links
	// The cluster instance that responded. If it is set beforehand, the request is not sent to any other.
	origin origin
	tries  int // number of earlier attempts in the same call

	beganRun time.Duration // when the first attempt was submitted, in running time

	done    chan struct{}
	notify  chan<- struct{} // if set, it is also signaled when the request is done
	due     time.Time       // the deadline, or the end of the timeout if that is earlier and the process does not stall
	since   uint64          // router.failures (the count of server failures) when the request was submitted
	conn    *connection
	givenUp bool
	sent    bool          // a server may have executed the request, or may execute it later
	sentAt  time.Duration // when the request was sent, read from leaseClock
	sentRun time.Duration // the same moment in running time

	element        *list.Element // position in a requestQueue
	heapIndex      int           // position in the heap of that requestQueue
	previous, next *request      // neighbors in a sendQueue

	isContinued bool // it was given up in favor of the next attempt of its claim
	sharesWrite bool // it is an acquire or release for which a caller is waiting; see shared_write.go
	isResuming  bool // it has counted in connection.resuming

	response response
	err      *Error // set if there was no response, or the response was FAILED
	retry    bool   // a retry, on another server or later, may succeed
}

func (r *request) kind() requestKind {
	switch {
	case r.watch != nil:
		return watchKind
	case r.wait > 0:
		return waitKind
	case r.acquires():
		return tryKind
	}
	return idempotentKind
}

// mayLeaveGrant reports whether the client must release a grant that arrives for r after it was given up.
func (r *request) mayLeaveGrant() bool { return r.acquires() && !r.isContinued }

// server returns the server to which the completed request was assigned, or nil.
func (r *request) server() *server {
	if r.conn == nil {
		return nil
	}
	return r.conn.server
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
	select {
	case r.notify <- struct{}{}:
	default:
	}
	if r.watch != nil {
		r.watch.interrupted(err, r.retry)
	}
}

// without removes item from list. Unlike slices.Delete in Go 1.21, it clears the vacated last element, so no stale
// pointer remains.
func without[T any](list []*T, item *T) []*T {
	rest := slices.DeleteFunc(list, func(other *T) bool { return other == item })
	clear(list[len(rest):])
	return rest
}

// submit sends r as soon as a connection is available. It returns the time that r has left.
func (rt *router) submit(r *request) time.Duration {
	rt.mu.Lock()
	defer rt.unlock()
	now := time.Now()
	if r.tries == 0 {
		r.beganRun = rt.running.read(now)
	}
	left := rt.timeLeft(r, now)
	r.done, r.since, r.due = make(chan struct{}), rt.failures, now.Add(left)
	switch c := rt.route(r, now, left); {
	case c == nil:
		if r.tries == 0 && !rt.hasQueuedCalls() {
			rt.resetBackoff()
		}
		rt.queues[r.kind()].push(r)
	case c.isQuiet() && !c.sendsLinks(r): // Links may exceed the socket's buffer.
		c.flush(r)
	default:
		// A request that has to borrow a connection from waits is not delayed, but later ones get their own.
		if c.class != r.kind().class() && !rt.isScarce(now) && !rt.isClosing() {
			rt.race(immediateClass, now, nil)
		}
		c.enqueue(r)
	}
	return left
}

// timeLeft returns the time until the deadline or timeout of r. The caller must hold rt.mu.
func (rt *router) timeLeft(r *request, now time.Time) time.Duration {
	if r.timeout == 0 {
		return r.deadline.Sub(now)
	}
	return min(r.deadline.Sub(now), rt.running.left(now, r.beganRun, r.timeout))
}

// submitTo sends r on c, or fails r if c is draining or closed.
func (rt *router) submitTo(c *connection, r *request) {
	rt.mu.Lock()
	defer rt.unlock()
	r.done, r.due = make(chan struct{}), r.deadline
	if c.draining {
		r.finish(c.timeoutError())
	} else {
		c.enqueue(r)
	}
}

// withdraw fails r if it has not been sent, and reports whether r is done. The caller must hold rt.mu.
func (rt *router) withdraw(r *request) bool {
	if r.isDone() || r.sent {
		return r.isDone()
	}
	if c := r.conn; c != nil {
		c.queue.remove(r)
		c.callers--
	} else {
		rt.queues[r.kind()].remove(r)
	}
	r.finish(rt.unsentError())
	return true
}

// cancel withdraws an acquire that has not been sent. If it has been sent, cancel asks the server to cancel it. See the
// "cancel at the deadline" rule in docs/internals/protocol.md.
func (rt *router) cancel(r *request) {
	rt.mu.Lock()
	defer rt.unlock()
	if !rt.withdraw(r) && r.wait > 0 {
		r.conn.sendControl(requestFrame{op: opCancel, number: r.number, key: r.key})
	}
}

// closeOverdue aborts an overdue acquire by closing its connection. See the "cancel at the deadline" rule in
// docs/internals/protocol.md.
func (rt *router) closeOverdue(r *request) {
	rt.mu.Lock()
	defer rt.unlock()
	if !rt.withdraw(r) {
		r.conn.closeUnresponsive()
	}
}

// giveUp fails r without affecting other requests on its connection.
func (rt *router) giveUp(r *request) {
	rt.mu.Lock()
	defer rt.unlock()
	if rt.withdraw(r) {
		return
	}
	r.conn.giveUp(r)
	if r.acquires() { // The server did not respond to the cancellation in time, so stop using it.
		rt.drainServer(r.conn.server)
	}
}
