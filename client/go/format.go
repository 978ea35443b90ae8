// How locks, errors and events appear in JSON, in log/slog and in formatted text. Only the JSON form of a lock has its
// token, because anyone who knows a token can release the lock.

package loquet

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"time"
)

// MarshalJSON returns {"key": "job", "token": "42", "held": true}, from which another process can [Client.Adopt] the
// lock. The token is a string, because many JSON parsers round numbers of 64 bits. A pool adds "slot", "item",
// "slots" and "items".
func (l *Lock) MarshalJSON() ([]byte, error) {
	var slot *int
	if number, ok := l.Slot(); ok {
		slot = &number
	}
	return json.Marshal(struct {
		Key   string   `json:"key"`
		Token uint64   `json:"token,string"`
		Held  bool     `json:"held"`
		Slot  *int     `json:"slot,omitempty"`
		Item  string   `json:"item,omitempty"`
		Slots []int    `json:"slots,omitempty"`
		Items []string `json:"items,omitempty"`
	}{l.key, l.token, l.Err() == nil, slot, l.Item(), l.Slots(), l.Items()})
}

// LogValue returns the key and state of the lock for log/slog, without the token.
func (l *Lock) LogValue() slog.Value {
	if l == nil {
		return slog.AnyValue(nil)
	}
	return slog.GroupValue(slog.String("key", printable(l.key)), slog.String("state", l.state()))
}

// String returns a description such as "lock 'job' (held)", without the token.
func (l *Lock) String() string { return "lock " + printable(quote(l.key)) + " (" + l.state() + ")" }

func (l *Lock) state() string {
	switch l.Err() {
	case nil:
		return "held"
	case ErrReleased:
		return "released"
	}
	return "lost"
}

var kindNames = map[error]string{
	ErrHeld: "held", ErrBusy: "busy", ErrUnavailable: "unavailable", ErrUnknown: "unknown", ErrLost: "lost",
	ErrDenied: "denied", ErrTLS: "tls", ErrInvalid: "invalid", ErrClosed: "closed", context.Canceled: "canceled",
	context.DeadlineExceeded: "deadline_exceeded", ErrPoolMismatch: "pool_mismatch",
}

// MarshalJSON returns an object with "kind" (such as "held" or "lost") and "message". Where they apply, it also has
// "key", "holder", and for a loss "certain".
func (e *Error) MarshalJSON() ([]byte, error) {
	object := map[string]any{"kind": kindNames[e.Kind], "message": e.Error()}
	if e.Key != "" {
		object["key"] = e.Key
	}
	if e.Kind == ErrLost {
		object["certain"] = errors.Is(e, ErrNotHeld)
	}
	if h := e.Holder; h != nil {
		holder := map[string]any{
			"name": h.Name, "address": h.Address, "left_ms": h.Left.Milliseconds(),
			"holders": h.Holders, "limit": h.Limit, "waiters": h.Waiters,
		}
		if h.Held >= 0 {
			holder["held_ms"] = h.Held.Milliseconds()
		}
		if h.RemoteAddress != "" {
			holder["remote_address"] = h.RemoteAddress
		}
		e.Details.addTo(holder)
		object["holder"] = holder
	}
	return json.Marshal(object)
}

// addTo adds the details that apply to the JSON form of a holder. d may be nil.
func (d *HolderDetails) addTo(holder map[string]any) {
	if d == nil {
		return
	}
	if d.Slots != nil {
		holder["slots"] = d.Slots
	}
	if d.Items != nil {
		holder["items"] = d.Items
	}
	if d.Reservation != "" {
		holder["reservation"] = d.Reservation
	}
}

// LogValue returns the kind, message and key of the error for log/slog, and for a loss whether it is certain.
func (e *Error) LogValue() slog.Value {
	if e == nil {
		return slog.AnyValue(nil)
	}
	attrs := []slog.Attr{slog.String("kind", kindNames[e.Kind]), slog.String("message", e.Error())}
	if e.Key != "" {
		attrs = append(attrs, slog.String("key", printable(e.Key)))
	}
	if e.Kind == ErrLost {
		attrs = append(attrs, slog.Bool("certain", errors.Is(e, ErrNotHeld)))
	}
	return slog.GroupValue(attrs...)
}

// LogValue returns the fields of the event that apply for log/slog, without the token.
func (e Event) LogValue() slog.Value {
	return slog.GroupValue(append([]slog.Attr{slog.String("kind", string(e.Kind))}, e.attrs()...)...)
}

func (e Event) attrs() []slog.Attr {
	var attrs []slog.Attr
	if e.Key != "" {
		attrs = append(attrs, slog.String("key", printable(e.Key)))
	}
	if e.Server != "" {
		attrs = append(attrs, slog.String("server", e.Server))
	}
	if e.Duration != 0 {
		attrs = append(attrs, slog.Duration("duration", e.Duration.Round(time.Microsecond)))
	}
	if e.Err != nil {
		attrs = append(attrs, slog.String("error", e.Err.Error()))
	}
	return attrs
}
