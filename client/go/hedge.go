// Hedges an idempotent request whose response is late: another attempt follows, and the first response counts (the "hedge
// a late request" rule).

package loquet

import (
	"context"
	"slices"
	"time"
)

// A hedge holds the attempts of one idempotent request that were still unanswered when the next one began.
type hedge struct {
	router  *router
	earlier []*request    // oldest first
	ended   chan struct{} // signaled when one of them is done
}

// await waits for r, which was submitted with the given time left. It returns the first attempt that gets a response, or r
// once that has failed. It returns nil if r is late and has joined the earlier attempts.
func (h *hedge) await(ctx context.Context, r *request, left time.Duration, got *outcome) *request {
	timeout := max(scale(min(left, requestTimeout), hedgeLateFraction), minResponseTimeout)
	for pause := min(left, sweepInterval); ; {
		r.await(pause, ctx.Done(), h.ended)
		if answered := h.takeAnswered(got); answered != nil {
			h.earlier = append(h.earlier, r)
			return answered
		}
		if r.isDone() {
			return r
		}
		if left = h.timeLeft(r); left <= 0 {
			h.timeOut(r)
		} else if ctx.Err() != nil {
			h.router.giveUp(r)
		} else if pause = min(left, h.checkProgress(r, timeout)); pause <= 0 {
			return nil
		}
	}
}

// awaitEarlier returns the first earlier attempt that gets a response, or last if none does in time.
func (h *hedge) awaitEarlier(ctx context.Context, last *request, got *outcome) *request {
	for len(h.earlier) > 0 && ctx.Err() == nil && h.timeLeft(last) > 0 {
		h.earlier[0].await(min(h.timeLeft(last), sweepInterval), ctx.Done(), h.ended)
		if answered := h.takeAnswered(got); answered != nil {
			return answered
		}
	}
	return last
}

// takeAnswered removes the earlier attempts that are done, and returns one that has a response, or nil.
func (h *hedge) takeAnswered(got *outcome) (answered *request) {
	h.earlier = slices.DeleteFunc(h.earlier, func(r *request) bool {
		switch {
		case !r.isDone():
			return false
		case r.err == nil && answered == nil:
			answered = r
		default:
			got.recordUnanswered(r)
		}
		return true
	})
	return answered
}

// giveUp stops waiting for the earlier attempts.
func (h *hedge) giveUp(got *outcome) {
	for _, r := range h.earlier {
		h.router.giveUp(r)
		got.recordUnanswered(r)
	}
	h.earlier = nil
}

// timeOut gives up r, and leaves its server if that had time to respond.
func (h *hedge) timeOut(r *request) {
	rt := h.router
	rt.mu.Lock()
	defer rt.unlock()
	if rt.withdraw(r) {
		return
	}
	if r.conn.giveUp(r); !r.conn.draining && rt.running.left(time.Now(), r.sentRun, minResponseTimeout) <= 0 {
		rt.drainServer(r.conn.server)
	}
}

// timeLeft returns the time that the latest attempt has left. During its overtime, it may extend its timeout.
func (h *hedge) timeLeft(r *request) time.Duration {
	rt := h.router
	rt.mu.Lock()
	defer rt.mu.Unlock()
	now := time.Now()
	isInFlight := len(h.earlier) > 0 || r.sent && !r.isDone()
	if isInFlight && now.Before(r.overtime) && rt.timeLeft(r, now) <= 0 {
		r.timeout = rt.running.read(now) - r.beganRun + min(requestTimeout, r.overtime.Sub(now))
	}
	return rt.timeLeft(r, now)
}

// checkProgress returns the delay until the next check of r, whose response is late after timeout in running time. It
// pings a server that is late. If r needs a hedge, it moves r to the earlier attempts and returns 0.
func (h *hedge) checkProgress(r *request, timeout time.Duration) time.Duration {
	rt := h.router
	rt.mu.Lock()
	defer rt.unlock()
	if r.isDone() || !r.sent || r.noResend {
		return sweepInterval
	}
	c, now := r.conn, time.Now()
	switch left := rt.running.left(now, r.sentRun, timeout); {
	case left > 0:
		return min(left, sweepInterval)
	case c.hasBacklog():
	case c.isFailing(now) || rt.running.left(now, r.sentRun, h.delay(r, now)) <= 0:
		if h.ended == nil {
			h.ended = make(chan struct{}, 1)
		}
		h.earlier, r.notify = append(h.earlier, r), h.ended
		if !c.draining {
			rt.drainServer(c.server)
		}
		return 0
	case now.Sub(c.received) >= minResponseTimeout:
		c.ping(now)
	}
	return sweepInterval
}

// delay returns how long r waits alone if its server is ready and responds to pings. The caller must hold router.mu.
func (h *hedge) delay(r *request, now time.Time) time.Duration {
	rt := h.router
	leftWhenSent := max(rt.timeLeft(r, now), r.overtime.Sub(now)) + rt.running.read(now) - r.sentRun
	fraction := hedgeSlowFraction
	if !r.overtime.IsZero() {
		fraction = hedgeRenewalFraction
	}
	delay := min(scale(r.conn.server.responseTime, hedgeSlowFactor), scale(leftWhenSent, fraction))
	if len(rt.servers) == 1 { // It leads to another server only if it is a load balancer.
		delay = max(delay, requestTimeout)
	}
	if len(h.earlier) > 0 {
		age := r.sentRun - h.earlier[0].sentRun
		delay = max(delay, min(scale(age, hedgeBackoffFactor), scale(leftWhenSent, hedgeBackoffFraction)))
	}
	return delay
}

func scale(d time.Duration, factor float64) time.Duration { return time.Duration(float64(d) * factor) }
