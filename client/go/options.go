// The options for acquiring a lock, and the request frames built from them.

package loquet

import (
	"strings"
	"time"
	"unicode/utf8"
)

// An Option configures how a lock is acquired and held.
type Option func(*acquireParams)

// Wait sets how long to wait for a lock that is held by others. The wait is at most a day, and ends early if the
// context is done. The default is 0, which makes a single attempt.
func Wait(d time.Duration) Option {
	return func(o *acquireParams) { o.wait, o.endless, o.hasWait = d, false, true }
}

// WaitForever waits for the lock until the context is done. It keeps its position in the queue however long that takes.
func WaitForever() Option { return func(o *acquireParams) { o.wait, o.endless = day, true } }

// Lease sets how long the lock stays held if its holder dies. It ranges from one second to the servers' max_lease,
// which defaults to one hour. The default is 30 seconds.
func Lease(d time.Duration) Option { return func(o *acquireParams) { o.lease = d } }

// Limit makes the lock a semaphore with up to n concurrent holders. If holders give different limits, the smallest
// applies. The default is 1.
func Limit(n int) Option { return func(o *acquireParams) { o.limit, o.hasLimit = n, true } }

// Shared acquires a read lock, which admits other readers but no writer. A writer acquires the key without this option.
func Shared() Option { return Limit(maxLimit) }

// NoRenewal disables automatic renewal. Unless the caller renews the lock, it is lost shortly before its lease expires.
func NoRenewal() Option { return func(o *acquireParams) { o.manual = true } }

// MaxHold limits how long the lock is held, counted from its grant. After d, the lock is reported as lost and is no
// longer renewed. The client does not release it, because the work may still be stopping: the key is freed by
// [Lock.Release], or when the lease expires. The default is 0, which sets no limit.
func MaxHold(d time.Duration) Option { return func(o *acquireParams) { o.maxHold = d } }

// Value attaches up to 1024 arbitrary bytes to the grant, which observers of the key see.
func Value[T ~string | ~[]byte](value T) Option {
	copied := string(value)
	return func(o *acquireParams) { o.value = copied }
}

// acquireParams holds the key and options of an acquire.
type acquireParams struct {
	key, value      string
	wait, lease     time.Duration
	maxHold         time.Duration
	minHold         minHold
	hasWait         bool           // an option has set the wait
	takeOver        bool           // only for Client.Scheduled
	at              *string        // likewise
	overdueAfter    *time.Duration // likewise
	neverOverdue    bool           // likewise
	limit           int
	hasLimit        bool  // an option has set the limit
	pool            *pool // nil without a pool
	count           int
	hasCount        bool // an option has set the count
	sendsList       bool // a server has asked for the pool's list
	endless, manual bool
	provisional     bool // see Lock.provisional
}

func newAcquireParams(key string, options []Option) (acquireParams, *Error) {
	o := applyOptions(key, options)
	if o.takeOver || o.at != nil || o.overdueAfter != nil || o.neverOverdue {
		return *o, fail(ErrInvalid, "At, OverdueAfter, NeverOverdue and TakeOver apply only to Scheduled")
	}
	err := o.check()
	return *o, err
}

func applyOptions(key string, options []Option) *acquireParams {
	o := &acquireParams{key: key, lease: defaultLease, limit: 1, count: 1}
	for _, option := range options {
		option(o)
	}
	return o
}

// check validates the key and the options, and derives the limit and the lease from them.
func (o *acquireParams) check() *Error {
	if o.wait < 0 || o.wait > day {
		return fail(ErrInvalid, "wait must be from 0 to 24h, not %v", o.wait)
	}
	if err := o.limitToPool(); err != nil {
		return err
	}
	if err := o.checkCount(); err != nil {
		return err
	}
	if o.limit < 1 || o.limit > maxLimit {
		return fail(ErrInvalid, "limit must be from 1 to %d, not %d", maxLimit, o.limit)
	}
	if o.maxHold < 0 {
		return fail(ErrInvalid, "maximum hold time must not be negative, but is %v", o.maxHold)
	}
	if len(o.value) > maxValue {
		return fail(ErrInvalid, "value is %d bytes long; the maximum is %d", len(o.value), maxValue)
	}
	if err := checkLease(o.lease); err != nil {
		return err
	}
	if err := o.coverMinHold(); err != nil {
		return err
	}
	return checkKey(o.key)
}

func checkLease(lease time.Duration) *Error {
	if lease < minLease || lease > day {
		return fail(ErrInvalid, "lease must be from 1s to 24h, not %v", lease)
	}
	return nil
}

func checkKey(key string) *Error {
	switch {
	case key == "":
		return fail(ErrInvalid, "key must not be empty")
	case len(key) > maxText:
		return fail(ErrInvalid, "key is %d bytes long; the maximum is %d", len(key), maxText)
	case strings.Contains(key, "\n"):
		return fail(ErrInvalid, "key %s contains a line feed", quote(key))
	case !utf8.ValidString(key):
		return fail(ErrInvalid, "key %s is not valid UTF-8", quote(key))
	}
	return nil
}

// isLong reports whether the lease is too long to request directly. Such a lock is acquired with a short lease, which
// is then extended (the "start with a short lease" rule).
func (o *acquireParams) isLong() bool { return o.lease > maxDirectLease }

// acquireFrame builds the acquire request. The connection fills in its claim.
func (o *acquireParams) acquireFrame(owner uint64) requestFrame {
	q := requestFrame{op: opClaim, number: owner, key: o.key, value: o.value, wait: o.wait, lease: o.lease, limit: uint16(o.limit)}
	if o.isLong() {
		q.lease = firstLease
	}
	if o.pool != nil {
		q.op, q.digest, q.count, q.hasList = opPool, o.pool.digest, byte(o.count), o.pool.list != ""
	}
	if o.sendsList {
		q.list = o.pool.list
	}
	return q
}
