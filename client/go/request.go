package loquet

import (
	"slices"
	"time"
)

// A request is one attempt to have a question answered. It is sent once at most.
//
//	in a queue of the pool <-> in the queue of a conn -> sent -> done
//	                                                      `-> ghost
//
// Until it is sent it can be withdrawn, and moves on by itself if its conn fails. After that its caller can only abandon it:
// as a ghost it waits for its answer, so that this is taken for no other's, and a grant is given back.
//
// From submit until it is done or abandoned, its fields are guarded by the mutex of the pool.
type request struct {
	requestFrame
	deadline    time.Time // it is not sent after this; a wait ends then
	once        bool      // it fails as soon as each server has failed
	mustShorten bool      // a renewal: the answer X is not enough, and a K or L follows
	single      bool      // this is that K or L: no copy follows one that may have been done
	tries       int       // earlier attempts of the same call

	done      chan struct{}
	since     uint64 // the pool's count of failures when it was submitted
	conn      *conn
	abandoned bool
	sent      bool          // a server may do it, or has done it
	sentAt    time.Duration // by leaseClock

	response response
	err      *Error // if there is no answer, or it is F
	retry    bool   // another server, or the same one later, may do better
}

func (r *request) class() connClass {
	if r.wait > 0 {
		return waitClass
	}
	return immediateClass
}

// await reports whether r is done within that time, and before one of the channels is closed.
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

// without removes an item and leaves no reference to it behind the end of the list, as slices.Delete of Go 1.21 would.
func without[T any](list []*T, item *T) []*T {
	rest := slices.DeleteFunc(list, func(other *T) bool { return other == item })
	clear(list[len(rest):])
	return rest
}

// submit sends r as soon as there is a connection for it.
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

// submitTo sends r over c, if that still works.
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

// withdraw ends r if it is unsent, and reports whether it is done. The mutex is held.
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

// cancel takes back an acquire: at once if it is unsent, else by asking the server (duty 3).
func (p *pool) cancel(r *request) {
	p.mu.Lock()
	defer p.unlock()
	if !p.withdraw(r) && r.wait > 0 {
		r.conn.sendControl(requestFrame{op: opCancel, number: r.number, key: r.key})
	}
}

// cut ends an acquire that is overdue by closing its connection (duty 3).
func (p *pool) closeOverdue(r *request) {
	p.mu.Lock()
	defer p.unlock()
	if !p.withdraw(r) {
		r.conn.closeUnresponsive()
	}
}

// abandon ends r without harm to other requests.
func (p *pool) abandon(r *request) {
	p.mu.Lock()
	defer p.unlock()
	if p.withdraw(r) {
		return
	}
	r.conn.abandon(r)
	if r.acquires() { // its margin is over
		p.drainServer(r.conn.server)
	}
}

// prod looks after a request that may be repeated, and returns when to do so again. If it has had no answer for a third of
// its time, it ends, to be asked elsewhere. Where there is no elsewhere, a ping shows whether its connection is dead.
func (p *pool) checkProgress(r *request, timeout time.Duration) time.Duration {
	p.mu.Lock()
	defer p.unlock()
	if r.isDone() || !r.sent || r.single {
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
