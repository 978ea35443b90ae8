// Measures timeouts in the time for which this process was running.

package loquet

import (
	"context"
	"os"
	"time"
)

// A runClock stops while the process is stopped, suspended or starved. Timeouts that blame a server use it, because a
// server's response may be waiting in the socket during such a stall. Deadlines and leases use real time instead.
//
// The clock has no timer of its own. Code that measures a timeout reads the clock at least every sweepInterval, so a much
// longer gap between two readings is either a stall or a period in which nothing was being measured.
type runClock struct {
	readAt    time.Time
	resumedAt time.Time // when the most recent gap ended
	ran       time.Duration
}

// read returns the running time at the real time now.
func (k *runClock) read(now time.Time) time.Duration {
	switch gap := now.Sub(k.readAt); {
	case gap < 0:
		return k.ran
	case gap > sweepInterval+minStall:
		k.ran, k.resumedAt = k.ran+runPerStall, now
	default:
		k.ran += gap
	}
	k.readAt = now
	return k.ran
}

// left returns how much remains of a timeout that started at the reading since. Just after a stall, it extends an
// expired timeout so that the sockets are read first. The extension is limited, because stalls may recur forever.
func (k *runClock) left(now time.Time, since, timeout time.Duration) time.Duration {
	left := since + timeout - k.read(now)
	if left > 0 || left < -2*readGrace {
		return left
	}
	return readGrace - now.Sub(k.resumedAt)
}

// countdown starts a timeout in running time. The returned function gives the delay until it must be called again,
// which is not positive once the timeout has expired.
func (rt *router) countdown(timeout time.Duration) func() time.Duration {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	since := rt.running.read(time.Now())
	return func() time.Duration {
		rt.mu.Lock()
		defer rt.mu.Unlock()
		return min(rt.running.left(time.Now(), since, timeout), sweepInterval)
	}
}

// awaitRunning is like [request.await], but maximum is in running time. After that, it keeps waiting for up to
// requestTimeout while the response may be in the backlog of the request's connection.
func (rt *router) awaitRunning(r *request, maximum time.Duration, stop, stopToo <-chan struct{}) {
	if r.isDone() {
		return
	}
	began := time.Now()
	for next := rt.countdown(maximum); !isClosed(stop) && !isClosed(stopToo); {
		pause := next()
		inGracePeriod := pause <= 0 && time.Since(began) < maximum+requestTimeout
		if inGracePeriod && !rt.isClosing() && rt.isBacklogged(r) {
			pause = readGrace
		}
		if pause <= 0 || r.await(pause, stop, stopToo) {
			return
		}
	}
}

func (rt *router) isBacklogged(r *request) bool {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	return r.conn != nil && r.conn.hasBacklog()
}

// within runs step with a context that is canceled after timeout in running time, or when ctx is done. If that
// happens before step returns, within returns [os.ErrDeadlineExceeded].
func (rt *router) within(ctx context.Context, timeout time.Duration, step func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	next := rt.countdown(timeout)
	go func() {
		defer cancel()
		for pause := next(); pause > 0 && sleep(ctx, pause); {
			pause = next()
		}
	}()
	err := step(ctx)
	if ctx.Err() != nil {
		return os.ErrDeadlineExceeded
	}
	return err
}

// sleep pauses for d. It returns false if ctx is done first.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
