// The errors of this package, and helpers that format their messages.

package loquet

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
)

// Error kinds. Test for them with [errors.Is].
var (
	// ErrHeld means that the lock was not acquired because others hold it.
	ErrHeld = errors.New("loquet: held by another")
	// ErrBusy means that the lock was not acquired because the server has reached a resource limit.
	ErrBusy = errors.New("loquet: busy")
	// ErrUnavailable means that the request was not executed because no server was reachable and ready.
	ErrUnavailable = errors.New("loquet: unavailable")
	// ErrUnknown means that a request was sent but no response arrived in time. Do not start the work. It is safe to
	// try again. The client abandons such an acquire, so that it does not block the key.
	ErrUnknown = errors.New("loquet: outcome unknown")
	// ErrLost means that the lock can no longer be relied on. Stop the work.
	ErrLost = errors.New("loquet: lost")
	// ErrNotHeld accompanies ErrLost if the loss is certain: a server confirmed that the token does not hold the lock.
	ErrNotHeld = errors.New("loquet: not held")
	// ErrDenied means that the client's certificate lacks the required permission.
	ErrDenied = errors.New("loquet: denied")
	// ErrTLS means that TLS failed with every server: a certificate was rejected, or only one side uses TLS.
	ErrTLS = errors.New("loquet: TLS failed")
	// ErrInvalid means that an argument or setting is invalid, or that the servers do not allow or support it.
	// If their feature level is too low, the error also matches [errors.ErrUnsupported].
	ErrInvalid = errors.New("loquet: invalid")
	// ErrPoolMismatch means that the lock was not acquired because others use a [Pool] or [PoolSize] that does not agree.
	ErrPoolMismatch = errors.New("loquet: pool mismatch")
	// ErrUnfinished means that a scheduled job was not started: this run has failed or was lost and the call lacks
	// [TakeOver], or a later run has begun.
	ErrUnfinished = errors.New("loquet: the run is unfinished")
	// ErrClosed means that the client was closed.
	ErrClosed = errors.New("loquet: the client is closed")
	// ErrReleased is what [context.Cause] returns for a lock's context after [Lock.Release].
	ErrReleased = errors.New("loquet: the lock was released")
)

// Error is the error type returned by this package. Its message is a single line that is safe to print.
type Error struct {
	Kind    error          // one of the Err values, or the error of a context
	Holder  *Holder        // with ErrHeld, the oldest holder of the lock; nil if unknown
	Details *HolderDetails // more about Holder; nil if that is nil
	Key     string         // the key that the call was about; empty if there is none

	text  string
	cause error
}

func (e *Error) Error() string { return "loquet: " + e.text }

// Is reports whether target is the Kind of e.
func (e *Error) Is(target error) bool { return target == e.Kind }

// Unwrap returns the underlying cause, such as a network error or the error of the caller's context.
func (e *Error) Unwrap() error { return e.cause }

func fail(kind error, format string, args ...any) *Error {
	return &Error{Kind: kind, text: printable(fmt.Sprintf(format, args...))}
}

// withKey returns e as an error about key, or a nil error if e is nil. It copies e, because requests share errors.
func (e *Error) withKey(key string) error {
	if e == nil {
		return nil
	}
	if e.Key == key {
		return e
	}
	keyed := *e
	keyed.Key = key
	return &keyed
}

// because returns a copy of e with additional causes.
func (e *Error) because(causes ...error) *Error {
	more := *e
	more.cause = errors.Join(append(causes, e.cause)...)
	return &more
}

// as returns a copy of e that has the given kind and a formatted prefix before its message.
func (e *Error) as(kind error, format string, args ...any) *Error {
	return fail(kind, "%s: %s", fmt.Sprintf(format, args...), e.text).because(e.cause)
}

// printable replaces control characters, bidirectional controls and line separators with '?'.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			return '?'
		}
		return r
	}, s)
}

// quote returns key in quotes for a message, truncated to 60 characters.
func quote(key string) string {
	if short := fmt.Sprintf("%.60s", key); short != key {
		return "'" + short + "...'"
	}
	return "'" + key + "'"
}
