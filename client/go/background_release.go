// Finishes releases in the background: those whose call got no response, those of grants that the application never
// receives, and abandons. Unless noted, all methods in this file require router.mu to be held.

package loquet

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"
)

// An origin identifies the cluster instance that granted a lock. Tokens of another instance are unrelated.
type origin struct {
	instance uint64 // 0 for an in-memory server
	isKnown  bool   // not set for a request that any instance may get
}

func (c *connection) origin() origin { return origin{c.instance, true} }

// admits reports whether the server of c may belong to the instance.
func (o origin) admits(c *connection) bool { return !o.isKnown || o.instance == c.instance }

var errOtherInstance = errors.New("another cluster instance")

// A pendingRelease is a release or abandon that the client sends until a server responds.
type pendingRelease struct {
	router   *router
	frame    requestFrame
	claim    *claim // set for an abandon
	origin   origin
	deadline time.Time
	first    *request    // the first attempt, if it was submitted in advance
	isDone   atomic.Bool // a server has responded, to this release or to a later call of Release
}

// newPendingRelease prepares to free a key whose lease is at most the given one.
func (rt *router) newPendingRelease(q requestFrame, lease time.Duration, from origin) *pendingRelease {
	return &pendingRelease{router: rt, frame: q, origin: from, deadline: time.Now().Add(lease + releaseGrace)}
}

// submit starts an attempt. The caller must not hold router.mu.
func (release *pendingRelease) submit(tries int) *request {
	r := &request{requestFrame: release.frame, claim: release.claim, origin: release.origin, deadline: release.deadline, tries: tries}
	release.router.submit(r)
	return r
}

// backgroundReleases holds the pending releases for one cluster instance, oldest first. Each instance has its own, so that
// one that is gone does not delay the releases for its successor.
type backgroundReleases struct {
	waiting []*pendingRelease
	running int // goroutines, each with one release
}

// releaseInBackground frees a key whose lease is at most the given one. rt.busy must be positive.
func (rt *router) releaseInBackground(key string, token uint64, lease time.Duration, from origin) *pendingRelease {
	release := rt.newPendingRelease(requestFrame{op: opRelease, number: token, key: key}, lease, from)
	rt.queueRelease(release)
	return release
}

// queueRelease has release sent as soon as a goroutine is free for it. rt.busy must be positive.
func (rt *router) queueRelease(release *pendingRelease) {
	from := release.origin
	q := rt.releases[from]
	if q == nil {
		q = &backgroundReleases{}
		rt.releases[from] = q
	}
	q.waiting = append(q.waiting, release)
	if q.running < maxReleases {
		q.running++
		rt.busy++
		rt.spawn(func() {
			defer rt.exit()
			for next := rt.nextRelease(from); next != nil; next = rt.nextRelease(from) {
				rt.finishRelease(next)
			}
		})
	}
}

// nextRelease returns the oldest release that needs sending, or nil if the calling goroutine must end. The caller must
// not hold rt.mu.
func (rt *router) nextRelease(from origin) *pendingRelease {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	q := rt.releases[from]
	for len(q.waiting) > 0 && rt.lifetime.Err() == nil {
		release := q.waiting[0]
		if q.waiting[0], q.waiting = nil, q.waiting[1:]; !release.isDone.Load() {
			return release
		}
	}
	if q.running--; q.running == 0 {
		delete(rt.releases, from)
	}
	return nil
}

// finishRelease sends a release until it has a result or no time is left. The caller must not hold rt.mu.
func (rt *router) finishRelease(release *pendingRelease) {
	err := rt.persist(release)
	rt.mu.Lock()
	defer rt.mu.Unlock()
	switch {
	case release.claim != nil:
		rt.abandons--
	case err == nil:
		release.isDone.Store(true)
	case !release.isDone.Load():
		rt.events.warn(context.Background(), releaseFailedMessage, slog.String("key", printable(release.frame.key)),
			slog.String("error", err.Error()))
	}
}

// persist submits attempts with backoff while that is worthwhile, and returns the error of the last one. The caller must
// not hold rt.mu.
func (rt *router) persist(release *pendingRelease) *Error {
	r := release.first
	if r == nil {
		r = release.submit(0)
	}
	h, unused := hedge{router: rt}, &outcome{}
	defer h.giveUp(unused)
	for tries, pauses := 0, (backoff{}); ; r = release.submit(tries) {
		tries++
		if r = h.await(rt.lifetime, r, time.Until(release.deadline), unused); r == nil {
			continue
		}
		if !rt.shouldResend(r) {
			return r.err
		}
		if errors.Is(r.err, errOtherInstance) {
			rt.dialUnconnected()
		}
		switch {
		case r.tries == 0 && r.retry:
		case !rt.isClosing():
			rt.pause(rt.lifetime, pauses.next()) // Close cuts this pause short.
		case !sleep(rt.lifetime, closeRetryGap):
			return r.err
		}
	}
}

// shouldResend reports whether another attempt should follow r, which runs in the background. Close does not wait for a
// failure that is likely to last, such as a server of another cluster instance.
func (rt *router) shouldResend(r *request) bool {
	isSettled := r.err == nil || r.err.Kind == ErrDenied || r.err.Kind == ErrInvalid
	if isSettled || rt.lifetime.Err() != nil {
		return false
	}
	return (r.retry || !rt.isClosing()) && time.Now().Before(r.deadline)
}

// dialUnconnected looks for a cluster instance among the servers to which the router has no connection. The caller must
// not hold rt.mu.
func (rt *router) dialUnconnected() {
	rt.mu.Lock()
	defer rt.unlock()
	now := time.Now()
	for _, s := range rt.servers {
		isConnected := slices.ContainsFunc(rt.conns[immediateClass], func(c *connection) bool { return c.server == s })
		if !isConnected && !now.Before(s.resumeAt) && !rt.isClosing() {
			rt.startDials(s, immediateClass, now)
		}
	}
}
