// Reports events to the application's hook and logger.

package loquet

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// A reporter delivers events. A client with neither a hook nor a logger has a nil reporter.
type reporter struct {
	hook Hook
	log  *eventLog // nil without a logger

	mu      sync.Mutex
	pending []func()      // deliveries that have not started, oldest first
	idle    chan struct{} // closed when the delivering goroutine ends; nil while there is none
	isSlow  bool          // a flush has timed out since that goroutine started
}

func newReporter(hook Hook, logger *slog.Logger) *reporter {
	if logger != nil {
		return &reporter{hook: hook, log: newEventLog(logger)}
	}
	if hook != nil {
		return &reporter{hook: hook}
	}
	return nil
}

// report delivers an event on the calling goroutine, which must hold no mutex. Events that were posted earlier are
// delivered first, unless the hook is slow.
func (r *reporter) report(ctx context.Context, event Event) {
	event.Time = time.Now()
	r.flush(eventOrderTimeout)
	r.deliver(ctx, event)
}

// post delivers an event in the background. It never blocks, so the caller may hold any mutex.
func (r *reporter) post(ctx context.Context, event Event) {
	event.Time = time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	// The number of losses is limited by the number of locks, so they are never dropped.
	if len(r.pending) < maxEvents || event.Kind == EventLost {
		r.enqueue(func() { r.deliver(ctx, event) })
	}
}

func (r *reporter) hasLogger() bool { return r != nil && r.log != nil }

// warn logs a warning that is not an event, if there is a logger. Like post, it never blocks. r may be nil.
func (r *reporter) warn(ctx context.Context, message string, attrs ...slog.Attr) {
	if !r.hasLogger() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.pending) < maxEvents {
		r.enqueue(func() { r.log.write(ctx, slog.LevelWarn, message, attrs...) })
	}
}

// enqueue requires r.mu to be held.
func (r *reporter) enqueue(deliver func()) {
	r.pending = append(r.pending, deliver)
	if r.idle == nil {
		r.idle = make(chan struct{})
		go r.deliverPending()
	}
}

func (r *reporter) deliverPending() {
	finished := false
	defer func() {
		if !finished { // The hook called runtime.Goexit, as testing.T.Fatal does.
			go r.deliverPending()
		}
	}()
	for deliver := r.next(); deliver != nil; deliver = r.next() {
		deliver()
	}
	finished = true
}

// next removes and returns the oldest pending delivery. If there is none, it marks the reporter as idle and returns nil.
func (r *reporter) next() func() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.pending) == 0 {
		close(r.idle)
		r.pending, r.idle, r.isSlow = nil, nil, false
		return nil
	}
	deliver := r.pending[0]
	r.pending[0], r.pending = nil, r.pending[1:]
	return deliver
}

// flush waits until the posted events are delivered. The wait is limited, because the caller may be the hook itself.
// After one short wait has timed out, later short waits are skipped until the hook has caught up.
func (r *reporter) flush(timeout time.Duration) {
	r.mu.Lock()
	idle, skip := r.idle, r.isSlow && timeout <= eventOrderTimeout
	r.mu.Unlock()
	if idle == nil || skip {
		return
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-idle:
	case <-timer.C:
		r.mu.Lock()
		defer r.mu.Unlock()
		r.isSlow = r.idle == idle
	}
}

func (r *reporter) deliver(ctx context.Context, event Event) {
	if r.log != nil {
		r.log.record(ctx, event)
	}
	if r.hook == nil {
		return
	}
	defer func() {
		if value := recover(); value != nil && r.log != nil {
			r.log.write(ctx, slog.LevelError, "loquet: the event hook panicked", slog.String("panic", printable(fmt.Sprint(value))))
		}
	}()
	r.hook.OnEvent(ctx, event)
}

// newEvent returns an event with the fields that most kinds share. Both s and err may be nil.
func newEvent(kind EventKind, key string, s *server, err *Error) Event {
	event := Event{Kind: kind, Key: key, Err: err.withKey(key)}
	if s != nil {
		event.Server = s.String()
	}
	return event
}
