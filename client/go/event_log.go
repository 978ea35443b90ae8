// Writes the noteworthy events to the application's logger.

package loquet

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"
)

const releaseFailedMessage = "loquet: release failed; the lease will expire"

// An eventLog turns events into log records. It limits the rate of each message, because an outage affects all locks
// and connections at once.
type eventLog struct {
	logger *slog.Logger

	mu             sync.Mutex
	isDisconnected bool // a connection has failed, and none has been opened since
	budgets        map[string]*logBudget
}

// A logBudget counts the records with one message in the current period.
type logBudget struct {
	since               time.Time
	written, suppressed int
}

func newEventLog(logger *slog.Logger) *eventLog {
	return &eventLog{logger: logger, budgets: map[string]*logBudget{}}
}

func (l *eventLog) record(ctx context.Context, event Event) {
	switch {
	case event.Kind == EventConnected && l.setDisconnected(false):
		l.write(ctx, slog.LevelInfo, "loquet: reconnected", event.attrs()...)
	case event.Kind == EventDisconnected && event.Err != nil && l.setDisconnected(true):
		l.write(ctx, slog.LevelInfo, "loquet: disconnected", event.attrs()...)
	case event.Kind == EventRenewFailed:
		l.write(ctx, slog.LevelWarn, "loquet: renewal failed", event.attrs()...)
	case event.Kind == EventReleased && errors.Is(event.Err, errInBackground):
		l.write(ctx, slog.LevelWarn, "loquet: release not confirmed yet", event.attrs()...)
	case event.Kind == EventReleased && event.Err != nil:
		l.write(ctx, slog.LevelWarn, releaseFailedMessage, event.attrs()...)
	case event.Kind == EventLost:
		l.write(ctx, slog.LevelError, "loquet: lock lost", event.attrs()...)
	}
}

// setDisconnected records the state of the client's connections, and reports whether it changed.
func (l *eventLog) setDisconnected(isDisconnected bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	changed := l.isDisconnected != isDisconnected
	l.isDisconnected = isDisconnected
	return changed
}

// write logs a record unless its message has exceeded its rate. The next record that is written counts those omitted.
func (l *eventLog) write(ctx context.Context, level slog.Level, message string, attrs ...slog.Attr) {
	defer func() { _ = recover() }() // A handler that panics must not take a lock operation down with it.
	suppressed, allowed := l.spend(message, time.Now())
	if suppressed > 0 {
		attrs = append(attrs, slog.Int("suppressed", suppressed))
	}
	if allowed {
		l.logger.LogAttrs(ctx, level, message, attrs...)
	}
}

// spend reports whether message may be logged now, and if so, how many times it was suppressed since its last record.
func (l *eventLog) spend(message string, now time.Time) (suppressed int, allowed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	budget := l.budgets[message]
	if budget == nil {
		budget = &logBudget{}
		l.budgets[message] = budget
	}
	if now.Sub(budget.since) >= logPeriod {
		budget.since, budget.written = now, 0
	}
	if budget.written == logBurst {
		budget.suppressed++
		return 0, false
	}
	budget.written++
	suppressed, budget.suppressed = budget.suppressed, 0
	return suppressed, true
}
