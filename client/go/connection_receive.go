// Reads frames from a connection and matches responses to requests.

package loquet

import (
	"errors"
	"slices"
	"time"
)

var (
	errHungUp     = errors.New("the server closed the connection")
	errNoLeader   = errors.New("no leader")
	errQuarantine = errors.New("quarantine")
	errOverQuota  = errors.New("this client's identity has reached its connection quota (connection_quota)")

	errSingleServer = errors.New("is a single server, which shares no locks with the other endpoints: " +
		"list only one server, or only the nodes of one cluster")
	errNoInfo = errors.New("the server responded to the probe without INFO")
)

// Read reads from the stream for c.responses, which calls it only after all buffered frames have been handled.
func (c *connection) Read(b []byte) (int, error) {
	c.handling.Store(false)
	defer c.handling.Store(true)
	return c.stream.Read(b)
}

// next blocks until the next frame arrives from the server.
func (c *connection) next() (response, error) {
	if c.responses.Scan() {
		return parseResponse(c.responses.Bytes()), nil
	}
	if err := c.responses.Err(); err != nil {
		return response{}, err
	}
	return response{}, errHungUp
}

func (c *connection) read() {
	for closed := false; !closed; {
		a, err := c.next()
		c.router.mu.Lock()
		if err != nil {
			c.closeFailed(c.brokenError(err))
		} else if !c.closed {
			c.handle(&a)
		}
		closed = c.closed
		c.router.unlock()
	}
}

func (c *connection) handle(a *response) {
	now := time.Now()
	if !c.pinged.IsZero() {
		if c.latestTrip = now.Sub(c.pinged); a.op == opPing && a.number == watchNonce {
			c.roundTrip = min(c.roundTrip, c.latestTrip)
		}
	}
	if c.suspected && c.isUsable() {
		c.router.reached(c.server)
	}
	c.silentSince, c.received, c.pinged, c.suspected, c.barred = now, now, time.Time{}, false, false
	c.inEarlyCheck = false
	if a.op == opInfo {
		c.level = a.level
	}
	switch {
	case a.op == opInstance:
		c.instance, c.router.mayConflict = a.number, true
	case a.op == opPing && a.number == watchNonce:
	case a.op == opError:
		c.handleError(a)
	case a.op == opInfo && a.code == notReady:
		c.suspend(c.noLeader())
	case a.op == opInfo && a.code == readyExpired:
		c.drain(nil)
		c.resume()
	case a.op == opInfo:
		c.resume()
	case a.isForWatch():
		c.handleWatch(a)
	case a.isForChain() && c.chains[a.number] != nil:
		c.collect(c.chains[a.number], a)
	default:
		c.handleResponse(a)
	}
}

// match finds the pending request to which the response belongs, removes it from c.open and returns it. It returns nil
// if there is no such request.
func (c *connection) match(a *response) *request {
	t := tag{a.number, a.key}
	requests := c.open[t]
	i := slices.IndexFunc(requests, func(r *request) bool { return r.matches(a) })
	if i < 0 {
		return nil
	}
	r := requests[i]
	if !r.givenUp {
		c.countPending(r, -1)
	}
	switch {
	case len(requests) == 1:
		delete(c.open, t)
	case i == 0: // Thousands of holder queries for one key can be open, and they are answered in order.
		requests[0], c.open[t] = nil, requests[1:]
	default:
		c.open[t] = without(requests, r)
	}
	return r
}

func (c *connection) handleResponse(a *response) {
	r := c.match(a)
	if r != nil && a.op != opFailed {
		if took := c.router.running.read(c.received) - r.sentRun; r.wait == 0 || took < c.server.responseTime {
			c.server.responseTime = took
		}
	}
	switch {
	case r == nil:
		c.closeFailed(c.mismatchError())
	case r.givenUp && r.mayLeaveGrant():
		if a.isGrant() {
			c.router.releaseGrants(r, a.token, r.lease, c.origin())
		}
		c.router.ended()
	case r.givenUp:
	case a.failsWith(reasonSilent) && r.acquires() && !time.Now().Before(r.deadline):
		// No time is left for another attempt, and the key was held for as long as this one waited.
		c.complete(r, &response{op: opTimeout, number: a.number, key: a.key})
	case a.op == opMismatch:
		c.callers--
		r.sent = false
		r.finish(otherPoolError(r.key, a.text))
	case a.op == opFailed && !(r.acquires() && limitReasons[a.code] != ""):
		c.callers--
		c.handleFailed(r, a)
	default:
		c.complete(r, a)
	}
}

// complete passes a response that is not a failure to the caller of r.
func (c *connection) complete(r *request, a *response) {
	c.callers--
	c.answered, c.server.backoff = true, 0
	r.response, r.origin = *a, c.origin()
	c.expectCaller(r)
	r.finish(nil)
}

// handleFailed completes a request that got a FAILED response, which means that the request was not executed. If the
// reason is that the server is not ready, handleFailed also stops using the connection until the server is ready. An
// acquire without a wait never suspends the connection in this way, because it may simply have coincided with an
// election.
func (c *connection) handleFailed(r *request, a *response) {
	why := c.refusal(&r.requestFrame, a.code)
	needsNextAttempt := a.code == reasonSuperseded || a.code == reasonSilent || a.asksForList()
	isOutage := a.code == reasonNoLeader || a.code == reasonStopping || a.code == reasonQuarantine && !r.reads()
	switch r.sent = false; {
	case r.acquires() && needsNextAttempt:
		// The server is healthy. After reasonSuperseded, another attempt of the claim may hold the key.
		r.response, r.retry, r.sent = *a, true, a.code == reasonSuperseded
	case r.once || why.Kind != ErrUnavailable:
	case isOutage:
		r.retry = true
		if c.ready {
			c.suspend(why)
		}
	case r.tries+1 < len(c.router.servers): // Any other failure may be permanent, so try each server only once.
		r.retry = true
		c.router.drainServer(c.server)
	}
	r.finish(why)
}

func (c *connection) handleError(a *response) {
	for _, requests := range c.open {
		for _, r := range requests {
			// Before a server sends ERROR, it responds to every request that it executed.
			if !r.givenUp && !r.chain.mayHoldKey() {
				r.sent = false
			}
		}
	}
	kind := ErrInvalid
	if a.code == codeNoRight {
		kind = ErrDenied
	} else if a.code == codeStopping || a.code == codeNoLeader || a.code >= codeCertificate {
		kind = ErrUnavailable
	}
	c.closeFailed(fail(kind, "%s closed the connection: %s", c.server, a.key))
}

// refusal converts the reason in a FAILED frame to an error.
func (c *connection) refusal(q *requestFrame, reason byte) *Error {
	switch reason {
	case reasonNoRight:
		right := "lock"
		if q.reads() {
			right = "see"
		}
		return fail(ErrDenied, "%s lacks the right '%s' on %s", identity(c.config), right, quote(q.key))
	case reasonRange:
		if q.op == opWatch {
			return fail(ErrInvalid, "%s does not allow this kind of watch", c.server)
		}
		return fail(ErrInvalid, "the servers do not allow a lease of %v: max_lease, which also limits KeepAtLeast, "+
			"is 1 h unless changed. Ask for less, or raise it on every node with loquetd --max-lease", q.lease)
	case reasonLevel:
		return tooOld(c.server.endpoint, q.level())
	case reasonNoLeader:
		return c.noLeader()
	case reasonStopping:
		return fail(ErrUnavailable, "%s is stopping", c.server)
	case reasonQuarantine:
		return c.quarantine()
	case reasonMaxWatches:
		return fail(ErrBusy, "%s has reached its limit on watches "+
			"(max_watches, max_watches_per_connection, lock_quota or max_state_bytes)", c.server)
	case reasonSuperseded:
		return fail(ErrUnavailable, "%s reported that the attempt was superseded", c.server)
	case reasonOtherPool:
		return otherPoolError(q.key, "")
	case reasonNeedsList:
		return fail(ErrUnavailable, "%s asked for the items of the pool, and the call ended before they were sent", c.server)
	case reasonSilent:
		return fail(ErrUnavailable, "%s removed the waiter from the queue, because this process was blocked or cut off", c.server)
	}
	return fail(ErrUnavailable, "%s refused the request (reason %d)", c.server, reason)
}

// otherPoolError reports a pool mismatch. detail is what the server says about it, if anything.
func otherPoolError(key, detail string) *Error {
	if detail != "" {
		detail = ": " + detail
	}
	return fail(ErrPoolMismatch, "pool mismatch: other clients of %s use a different list of items or a different size; "+
		"the order of the items counts%s", quote(key), detail)
}

func tooOld(e endpoint, level byte) *Error {
	return fail(ErrInvalid, "%s is below feature level %d: upgrade all servers, then run 'loquet cluster raise'",
		e, level).because(errors.ErrUnsupported)
}

func (c *connection) otherInstanceError() *Error {
	return fail(ErrUnavailable, "%s belongs to another cluster instance", c.server).because(errOtherInstance)
}

func (c *connection) mismatchError() *Error {
	return fail(ErrUnavailable, "%s sent a response that matches no request", c.server)
}

func (c *connection) noLeader() *Error {
	return fail(ErrUnavailable, "%s has no leader, or is stopping", c.server).because(errNoLeader)
}

func (c *connection) quarantine() *Error {
	return fail(ErrUnavailable, "the cluster at %s is in quarantine: locks granted before its restore or restart may still be held",
		c.server).because(errNoLeader, errQuarantine)
}

func (c *connection) brokenError(err error) *Error {
	return fail(ErrUnavailable, "lost the connection to %s: %v", c.server, err).because(err)
}

func (c *connection) timeoutError() *Error {
	return fail(ErrUnavailable, "%s did not respond in time", c.server)
}
