package loquet

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
)

// What went wrong, for [errors.Is].
var (
	// ErrHeld says that the lock was certainly not acquired, since others hold it.
	ErrHeld = errors.New("loquet: held by another")
	// ErrBusy says that the lock was certainly not acquired, since the server is at one of its limits.
	ErrBusy = errors.New("loquet: busy")
	// ErrUnavailable says that certainly nothing was done: no server was reached that could decide.
	ErrUnavailable = errors.New("loquet: unavailable")
	// ErrUnknown says that a request was sent and no answer came in time. Do not begin the work; trying again is fine.
	ErrUnknown = errors.New("loquet: outcome unknown")
	// ErrLost says that a lock can't be relied on any more. Stop the work.
	ErrLost = errors.New("loquet: lost")
	// ErrNotHeld comes together with ErrLost where the loss is certain: a server said that the token holds nothing.
	ErrNotHeld = errors.New("loquet: not held")
	// ErrDenied says that the client's certificate lacks the right.
	ErrDenied = errors.New("loquet: denied")
	// ErrTLS says that with every server a certificate was refused, or only one side uses TLS.
	ErrTLS = errors.New("loquet: TLS failed")
	// ErrInvalid says that an argument or setting is wrong, or is more than the servers allow or know.
	ErrInvalid = errors.New("loquet: invalid")
	// ErrClosed says that the client was closed.
	ErrClosed = errors.New("loquet: the client is closed")
	// ErrReleased is the cause of a lock's context after [Lock.Release].
	ErrReleased = errors.New("loquet: the lock was released")
)

// Error is what the calls of this package fail with. Its message is one line that is safe to print.
type Error struct {
	Kind   error   // one of the Err values, or context.Canceled
	Holder *Holder // with ErrHeld, who has held the lock longest; nil if that could not be learned

	text  string
	cause error
}

func (e *Error) Error() string { return "loquet: " + e.text }

// Is reports whether target is the Kind of e.
func (e *Error) Is(target error) bool { return target == e.Kind }

// Unwrap returns what led to e, such as an error of the network or of the caller's context.
func (e *Error) Unwrap() error { return e.cause }

func fail(kind error, format string, args ...any) *Error {
	return &Error{Kind: kind, text: printable(fmt.Sprintf(format, args...))}
}

// because returns a copy of e with more causes.
func (e *Error) because(causes ...error) *Error {
	more := *e
	more.cause = errors.Join(append(causes, e.cause)...)
	return &more
}

// as returns e as an error of that kind, with words in front of its own.
func (e *Error) as(kind error, format string, args ...any) *Error {
	return fail(kind, "%s: %s", fmt.Sprintf(format, args...), e.text).because(e.cause)
}

// printable puts ? for what a terminal would obey, or what would mislead a reader.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			return '?'
		}
		return r
	}, s)
}

// quote shows enough of a key to know it by.
func quote(key string) string {
	if short := fmt.Sprintf("%.60s", key); short != key {
		return "'" + short + "...'"
	}
	return "'" + key + "'"
}
