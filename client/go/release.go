// Releases a lock at the application's request.

package loquet

import (
	"context"
	"errors"
	"sync"
	"time"
)

// A releaseState combines all calls of Release on one lock.
type releaseState struct {
	// These fields serialize the calls. A mutex would stop the clock of testing/synctest while a call waits. The other
	// fields belong to the call that has set isBusy.
	isBusy    bool
	callEnded sync.Cond

	calls      int
	op         byte // the response; 0 if there is none yet
	unanswered bool // an attempt without a response may have been executed
	continues  bool // the background may have freed the key
	pending    *pendingRelease
}

var errInBackground = errors.New("continues in the background")

// Release cancels the lock's context and frees the key, trying for up to five seconds. It takes no context, so it works
// even after the caller's context is done. Calling it again resends the release only if no server has responded yet.
//
// If no server responds in that time, Release returns an error and the client keeps trying in the background, for the
// lease plus an hour or until a later [Client.Close] returns. Release returns [ErrLost] if the lock was already lost,
// which includes closing its client, but still frees the key. It never frees a key before [KeepAtLeast] has passed.
func (l *Lock) Release() error {
	began := l.client.router.leaseClock()
	l.endAsReleased(began)
	return l.releaseWithin(began, requestTimeout)
}

// endAsReleased ends the lock, unless it was lost when the call of Release began.
func (l *lockState) endAsReleased(began time.Duration) {
	l.mu.Lock()
	l.remaining(began)
	l.mu.Unlock()
	if l.minHold.rest(began) > 0 {
		l.endAfterRenewal(began + deadlineMargin - l.client.router.leaseClock())
	} else {
		l.end(ErrReleased)
	}
}

// releaseWithin does the rest of Release for a lock that has ended. The timeout must be positive.
func (l *lockState) releaseWithin(began, timeout time.Duration) error {
	l.mu.Lock()
	for l.release.isBusy {
		l.release.callEnded.Wait()
	}
	l.release.isBusy = true
	lease := l.longestLease
	l.mu.Unlock()

	server, err := l.sendRelease(lease, timeout)
	l.release.calls++
	isFirst := l.release.calls == 1

	l.mu.Lock()
	l.release.isBusy = false
	l.release.callEnded.Signal()
	l.mu.Unlock()

	if l.client.events != nil && isFirst && context.Cause(l.ctx) == ErrReleased {
		event := l.event(EventReleased, server, err, began-l.acquiredAt)
		if err != nil && err.Kind == ErrLost {
			event.Kind = EventLost
		}
		l.client.events.report(l.values, event)
	}
	return err.withKey(l.key)
}

// sendRelease frees the key unless a server has already responded, and returns the result of Release. The lock must
// have ended, and the caller must have set l.release.isBusy.
func (l *lockState) sendRelease(lease, timeout time.Duration) (*server, *Error) {
	var got outcome
	cause := context.Cause(l.ctx)
	if !errors.Is(cause, ErrNotHeld) && !l.isReleaseDone() {
		if l.minHold.rest(l.client.router.leaseClock()) > 0 {
			got = l.leaveToExpire(lease, timeout)
		} else {
			got = l.callRelease(requestFrame{op: opRelease, number: l.token, key: l.key}, lease, timeout)
		}
	}
	switch {
	case cause != ErrReleased:
		return got.server, cause.(*Error)
	// If an unanswered attempt already released the lock, the retry gets opNotHeld. So opNotHeld means that the lock
	// was lost only if every attempt got a response.
	case l.release.op == opNotHeld && !l.release.unanswered && !l.release.continues:
		return got.server, l.notHeldError()
	}
	return got.server, got.err
}

func (l *lockState) isReleaseDone() bool {
	return l.release.op != 0 || l.release.pending != nil && l.release.pending.isDone.Load()
}

// callRelease sends the release q, and leaves it to the background if no server responds in time.
func (l *lockState) callRelease(q requestFrame, lease, timeout time.Duration) outcome {
	rt, state, began := l.client.enterForRelease(), &l.release, time.Now()
	got := l.releaseThrough(rt, q, timeout)
	if got.isTransient() && rt != nil && rt.isClosing() { // Close is ending that router, so continue in another.
		rt.exit()
		rt = l.client.enterLateRouter()
		if left := timeout - time.Since(began); left > 0 {
			got = l.releaseThrough(rt, q, left)
		}
	}
	if rt == nil {
		return got
	}

	rt.mu.Lock()
	defer rt.mu.Unlock()
	defer rt.ended()
	switch {
	case got.err == nil && state.pending != nil && got.origin == l.origin:
		state.pending.isDone.Store(true)
	case got.isTransient() && rt.lifetime.Err() == nil:
		if state.pending == nil || state.pending.router != rt || time.Now().After(state.pending.deadline) {
			state.pending, state.continues = rt.newPendingRelease(q, lease, l.origin), true
			rt.queueRelease(state.pending)
		}
		got.err = got.err.because(errInBackground)
		got.err.text += "; the release continues in the background"
	}
	return got
}

// releaseThrough sends q through rt, which may be nil, and records the outcome.
func (l *lockState) releaseThrough(rt *router, q requestFrame, timeout time.Duration) outcome {
	if rt == nil {
		return outcome{err: closedError()}
	}
	r := request{requestFrame: q, deadline: time.Now().Add(century), timeout: timeout}
	got := rt.retryIdempotent(context.Background(), &r)
	l.release.op, l.release.unanswered = got.op, l.release.unanswered || got.unanswered
	return got
}
