// The events that a client reports, and the hook that receives them.

package loquet

import (
	"context"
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
