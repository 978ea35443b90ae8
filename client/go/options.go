package loquet

import (
	"strings"
	"time"
	"unicode/utf8"
)

// An Option says how a lock is to be acquired and held.
type Option func(*acquireParams)

// Wait is for how long to wait for a lock that is held, up to a day, and never beyond the end of the context. The default
// is 0: one attempt.
func Wait(d time.Duration) Option { return func(o *acquireParams) { o.wait, o.endless = d, false } }

// WaitForever waits for as long as the context lasts.
func WaitForever() Option { return func(o *acquireParams) { o.wait, o.endless = maxTime, true } }

// Lease is for how long the lock stays blocked if its holder dies: from a second to what the servers allow, which is an
// hour unless they were told otherwise. The default is 30 seconds.
func Lease(d time.Duration) Option { return func(o *acquireParams) { o.lease = d } }

// Limit lets up to n hold the lock at once. Of different limits the smallest counts. The default is 1.
func Limit(n int) Option { return func(o *acquireParams) { o.limit = n } }

// Shared takes the lock as a reader: together with all other readers, and with no writer. A writer gives no option.
func Shared() Option { return Limit(maxHolders) }

// NoRenewal leaves renewing to the caller. The lock is lost shortly before its lease ends.
func NoRenewal() Option { return func(o *acquireParams) { o.manual = true } }

// An order is what the caller wants.
type acquireParams struct {
	key             string
	wait, lease     time.Duration
	limit           int
	endless, manual bool
}

func newAcquireParams(key string, options []Option) (acquireParams, *Error) {
	o := acquireParams{key: key, lease: defaultLease, limit: 1}
	for _, option := range options {
		option(&o)
	}
	if o.wait < 0 || o.wait > maxTime {
		return o, fail(ErrInvalid, "the wait must be from 0 to a day, not %v", o.wait)
	}
	if o.limit < 1 || o.limit > maxHolders {
		return o, fail(ErrInvalid, "the limit must be from 1 to %d, not %d", maxHolders, o.limit)
	}
	if err := checkLease(o.lease); err != nil {
		return o, err
	}
	return o, checkKey(key)
}

func checkLease(lease time.Duration) *Error {
	if lease < minLease || lease > maxTime {
		return fail(ErrInvalid, "the lease must be from a second to a day, not %v", lease)
	}
	return nil
}

func checkKey(key string) *Error {
	switch {
	case key == "":
		return fail(ErrInvalid, "the key is empty")
	case len(key) > maxText:
		return fail(ErrInvalid, "the key has %d bytes, and may have %d", len(key), maxText)
	case strings.Contains(key, "\n"):
		return fail(ErrInvalid, "the key %s has a line feed in it", quote(key))
	case !utf8.ValidString(key):
		return fail(ErrInvalid, "the key %s is not UTF-8", quote(key))
	}
	return nil
}

func isBasicLease(lease time.Duration) bool { return lease <= maxBasic && lease%time.Second == 0 }

// isLong reports whether the lease is taken in two steps (duty 9).
func (o *acquireParams) isLong() bool { return o.lease > maxBasic }

// question is the acquire, in the form that all servers know wherever that can say it.
func (o *acquireParams) acquireFrame(owner uint64) requestFrame {
	q := requestFrame{op: opShare, number: owner, key: o.key, wait: o.wait, lease: o.lease, limit: uint16(o.limit)}
	if o.isLong() {
		q.lease = firstLease
	} else if o.limit == 1 && o.wait <= maxBasic && isBasicLease(o.lease) {
		q.op = opAcquire
	}
	return q
}

// renewal is the question that renews. With the lease 0 it does so for as long as the last time.
func renewal(key string, token uint64, lease time.Duration) requestFrame {
	if lease > 0 && isBasicLease(lease) {
		return requestFrame{op: opRenew, number: token, key: key, lease: lease}
	}
	return requestFrame{op: opExtend, number: token, key: key, lease: lease}
}
