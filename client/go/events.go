// Reports events to the application's hook and logger.

package loquet

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// An EventKind says what happened. Its value is suitable as a metric label. Later versions may add kinds.
type EventKind string

// The kinds of events. Every lock has one EventAcquired, followed by either EventReleased or EventLost.
const (
	// EventConnected means that a connection to a ready server was opened, or that its server became ready.
	EventConnected EventKind = "connected"
	// EventDisconnected means that such a connection can no longer be used. Err is nil if the client did not need it.
	EventDisconnected EventKind = "disconnected"
	// EventAcquired means that a call, such as Acquire or Campaign, obtained a lock. Duration includes the wait.
	EventAcquired EventKind = "acquired"
	// EventAcquireFailed means that such a call did not obtain the lock. Duration includes the wait.
	EventAcquireFailed EventKind = "acquire_failed"
	// EventRenewed means that a server confirmed a renewal. Duration is how long that took.
	EventRenewed EventKind = "renewed"
	// EventRenewFailed means that a renewal failed or is overdue. The lock may still be held.
	EventRenewFailed EventKind = "renew_failed"
	// EventLost means that a lock was lost. Duration is how long it was held.
	EventLost EventKind = "lost"
	// EventReleased means that a lock was released. Duration is how long it was held. Err is set if no server
	// confirmed the release in time.
	EventReleased EventKind = "released"
)

// An Event describes something that happened in a client. Fields that do not apply are zero.
type Event struct {
	Kind     EventKind
	Time     time.Time // when the event happened; the period that Duration measures ends at this time
	Key      string
	Token    uint64 // the fencing token; it authorizes a release, so keep it out of logs and traces
	Server   string // HOST:PORT
	Duration time.Duration
	Err      error
}

// A Hook receives the events of a client, for metrics and tracing. It must be safe for concurrent use. It may call the
// client, and a panic in it is recovered.
//
// The outcome of an acquire or a release is reported on the caller's goroutine before the call returns. Other events
// are reported in order on a separate goroutine, so a slow hook delays no renewal.
//
// For an acquire, ctx is the caller's context. For the later events of a lock, ctx has the values of that context.
type Hook interface {
	OnEvent(ctx context.Context, event Event)
}

// HookFunc adapts a function to the [Hook] interface.
type HookFunc func(ctx context.Context, event Event)

// OnEvent calls f.
func (f HookFunc) OnEvent(ctx context.Context, event Event) { f(ctx, event) }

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
	if len(r.pending) < maxPendingEvents || event.Kind == EventLost {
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
	if len(r.pending) < maxPendingEvents {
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
