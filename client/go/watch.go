// Keeps watches running across outages and failovers (the "resume watches" rule in docs/internals/protocol.md).
//
//	queued -> live on a connection -> pausing -> queued ...
//
// Each start is a new request. A watch stays on a connection only while that is usable. It is not one of the
// connection's callers, so other requests are still written directly. A watch has no goroutine, and unless noted, all
// methods in this file require router.mu to be held.

package loquet

import "time"

// A watch follows one key until it is stopped or fails permanently. Its callbacks run with router.mu held, and must not
// block.
type watch struct {
	router *router
	key    string
	mode   byte
	// An early notice only serves to notice a loss early, so it must not affect any call.
	isEarlyNotice bool
	onEvent       func(event *response, isFirst bool) // isFirst is set for the first event after each start
	onError       func(*Error)                        // called at most once, when the watch ends without being stopped

	request   *request    // nil unless the watch is queued or live
	timer     *time.Timer // ends the pause
	backoff   backoff
	hasEvent  bool // the current request has delivered an event
	stopped   bool
	evictions int // earlyNotices.evictions when the current request was sent
}

// A backoff yields the pauses between the attempts of an endless operation.
type backoff struct {
	limit     time.Duration
	attemptAt time.Time
}

// next returns the next pause. The pauses start over after an attempt that lasted a while.
func (b *backoff) next() time.Duration {
	if time.Since(b.attemptAt) > maxBackoff {
		b.limit = 0
	}
	b.limit = min(max(2*b.limit, minBackoff), maxBackoff)
	pause := b.limit/2 + jitter(b.limit/2)
	b.attemptAt = time.Now().Add(pause)
	return pause
}

// begin registers and starts the watch.
func (w *watch) begin() {
	rt := w.router
	if rt.isClosing() {
		w.fail(closedError())
		return
	}
	rt.watches[w] = struct{}{}
	if !w.isEarlyNotice && !rt.hasQueued() {
		rt.resetBackoff()
	}
	w.start()
}

func (w *watch) start() {
	if w.stopped {
		return
	}
	rt, deadline := w.router, time.Now().Add(century)
	w.hasEvent, w.request = false, &request{
		requestFrame: requestFrame{op: opWatch, key: w.key, mode: w.mode},
		watch:        w, deadline: deadline, due: deadline, done: make(chan struct{}), since: rt.failures,
	}
	rt.queues[watchKind].push(w.request)
}

// interrupted is called when the request of the watch has failed.
func (w *watch) interrupted(why *Error, retry bool) {
	w.request = nil
	switch {
	case w.stopped:
	case retry || w.isEarlyNotice && why.Kind == ErrTLS:
		w.timer = time.AfterFunc(w.backoff.next(), func() {
			w.router.mu.Lock()
			defer w.router.unlock()
			w.start()
		})
	case why.Kind == ErrBusy && !w.isEarlyNotice && w.router.notice.makeRoom(w):
		w.start()
	default:
		w.fail(why)
	}
}

func (w *watch) fail(why *Error) {
	w.stop()
	w.onError(why)
}

// stop ends the watch. It may be called again.
func (w *watch) stop() {
	w.stopped = true
	delete(w.router.watches, w)
	if w.timer != nil {
		w.timer.Stop()
	}
	if r := w.request; r != nil && !w.router.withdraw(r) {
		r.conn.unwatch(r, nil)
	}
}

// unwatch ends a watch that is live on c. Unless the watch was stopped, it resumes on another connection.
func (c *connection) unwatch(r *request, why *Error) {
	delete(c.watches, r.number)
	c.sendControl(requestFrame{op: opUnwatch, number: r.number, key: r.key})
	r.retry = true
	r.finish(why)
}

func (c *connection) endWatches(why *Error) {
	for _, r := range c.watches {
		c.unwatch(r, why)
	}
}

// handleWatch handles an event, or the FAILED frame that ends a watch.
func (c *connection) handleWatch(a *response) {
	switch r := c.watches[a.number]; {
	case r == nil:
		// Frames may still arrive for a watch that has ended. A single read, however, is an ordinary request.
		if open := c.open[tag{a.number, a.key}]; len(open) > 0 && open[0].op == opWatch {
			c.handleResponse(a)
		}
	case r.key != a.key:
		c.closeFailed(c.mismatchError())
	case a.op == opWatch:
		isFirst := !r.watch.hasEvent
		c.answered, c.server.backoff, r.watch.hasEvent = true, 0, true
		r.watch.onEvent(a, isFirst)
	default:
		why := c.refusal(&r.requestFrame, a.code)
		delete(c.watches, r.number)
		r.retry = why.Kind == ErrUnavailable
		r.finish(why)
		switch {
		case !r.retry || r.watch.isEarlyNotice || !c.ready:
		case a.code == reasonNoLeader || a.code == reasonStopping:
			c.suspend(why)
		case len(c.router.servers) > 1:
			c.router.drainServer(c.server)
		}
	}
}
