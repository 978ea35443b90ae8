// The lock table of the fake server. It follows docs/internals/protocol.md, and expires leases exactly, as a cluster does.

package loquettest

import (
	"slices"
	"sync"
	"time"
)

// A table holds the state of all keys. Its methods require mu to be held.
type table struct {
	mu          *sync.Mutex
	keys        map[string]*entry
	records     map[claimKey]record
	lists       map[uint64]string // by digest
	lastToken   uint64
	lastArrival uint64
	revision    uint64                     // increases with each change of any key's holders
	onChange    func(key string, e *entry) // called after such a change
}

// An entry is the state of one key. A key without holders has no entry.
type entry struct {
	holders []*holder // oldest first
	waiters []*waiter
	changed bool // the holders have changed since onChange was called
	forced  bool // one of those changes was a forced release
}

// A waiter is an acquire that has not been granted.
type waiter struct {
	name, value string
	limit       int
	pool        pool
	lease       time.Duration // 0 if the lease never ends
	conn        *conn
	owner       uint64
	attempt     attempt
	arrival     uint64      // orders the queue
	timer       *time.Timer // ends the wait

	respond func(h *holder)   // reports a grant, or a timeout if h is nil
	refuse  func(reason byte) // reports that the request has failed
}

type holder struct {
	name, value       string
	limit             int
	pool              pool
	slots             []uint16 // ascending
	token             uint64
	attempt           attempt
	isRenewed         bool          // its claim can no longer end it
	lease             time.Duration // 0 if the lease never ends
	grantedAt, endsAt time.Time
	timer             *time.Timer // ends the lease
}

func (h *holder) left() time.Duration {
	if h.lease == 0 {
		return maxLease
	}
	return time.Until(h.endsAt)
}

// limit returns the smallest limit among the holders.
func (e *entry) limit() int {
	limit := maxHolders
	for _, h := range e.holders {
		limit = min(limit, h.limit)
	}
	return limit
}

func (e *entry) remove(matches func(*holder) bool) {
	before := len(e.holders)
	e.holders = slices.DeleteFunc(e.holders, matches)
	e.changed = e.changed || len(e.holders) < before
}

func stop(timer *time.Timer) {
	if timer != nil {
		timer.Stop()
	}
}

// after runs f with t.mu held once d has passed.
func (t *table) after(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		f()
	})
}

// lookUp returns the current state of key, after it has removed expired holders and granted the key to the waiters
// that fit. The result is never nil.
func (t *table) lookUp(key string) *entry {
	e := t.keys[key]
	if e == nil {
		return &entry{}
	}
	e.remove(func(h *holder) bool { return h.left() <= 0 })
	// A grant never makes an earlier waiter admissible, so one pass is enough.
	for i, first := 0, 0; i < len(e.waiters); {
		w := e.waiters[i]
		if slots, ok := e.admits(w, first); ok {
			stop(w.timer)
			e.waiters = slices.Delete(e.waiters, i, i+1)
			t.grant(key, e, w, slots)
		} else {
			i, first = i+1, max(first, w.reach())
		}
	}
	if len(e.holders) == 0 {
		delete(t.keys, key)
	}
	if e.changed {
		t.revision++
		t.onChange(key, e)
		e.changed, e.forced = false, false
	}
	return e
}

func (t *table) grant(key string, e *entry, w *waiter, slots []uint16) {
	t.lastToken++
	h := &holder{name: w.name, value: w.value, limit: w.limit, token: t.lastToken, attempt: w.attempt, grantedAt: time.Now()}
	h.pool, h.slots = w.pool, slots
	e.holders, e.changed, t.keys[key] = append(e.holders, h), true, e
	t.startLease(key, h, w.lease)
	w.respond(h)
}

func (t *table) startLease(key string, h *holder, lease time.Duration) {
	stop(h.timer)
	if h.lease, h.endsAt = lease, time.Now().Add(lease); lease > 0 {
		h.timer = t.after(lease, func() { t.lookUp(key) })
	}
}

func (t *table) acquire(key string, w *waiter, wait time.Duration) {
	switch e := t.lookUp(key); {
	case e.hasOtherPool(w):
		w.refuse(reasonOtherPool)
	case w.attempt.number == 0 || t.supersede(key, e, w):
		t.grantOrQueue(key, e, w, wait)
	}
}

// grantOrQueue decides an acquire. A waiter that has no arrival number joins the end of the queue.
func (t *table) grantOrQueue(key string, e *entry, w *waiter, wait time.Duration) {
	if w.arrival == 0 {
		t.lastArrival++
		w.arrival = t.lastArrival
	}
	position, first := 0, 0
	for position < len(e.waiters) && e.waiters[position].arrival < w.arrival {
		position, first = position+1, max(first, e.waiters[position].reach())
	}
	switch slots, ok := e.admits(w, first); {
	case ok:
		t.grant(key, e, w, slots)
	case wait == 0:
		w.respond(nil)
	default:
		e.waiters = slices.Insert(e.waiters, position, w)
		w.timer = t.after(wait, func() { t.cancel(key, func(other *waiter) bool { return other == w }) })
	}
	t.lookUp(key)
}

// cancel ends the oldest matching wait for key with a timeout.
func (t *table) cancel(key string, matches func(*waiter) bool) {
	e := t.keys[key]
	if e == nil {
		return
	}
	if i := slices.IndexFunc(e.waiters, matches); i >= 0 {
		stop(e.waiters[i].timer)
		e.waiters[i].respond(nil)
		e.waiters = slices.Delete(e.waiters, i, i+1)
		t.lookUp(key)
	}
}

// withdraw removes the matching waiters of all keys, and calls notify for each. Their claims keep their positions.
func (t *table) withdraw(matches func(*waiter) bool, notify func(*waiter)) {
	for key, e := range t.keys {
		e.waiters = slices.DeleteFunc(e.waiters, func(w *waiter) bool {
			if !matches(w) {
				return false
			}
			stop(w.timer)
			t.remember(key, w.attempt, w.arrival)
			notify(w)
			return true
		})
		t.lookUp(key)
	}
}

// find returns the holder of key that has the given token, or nil.
func (t *table) find(key string, token uint64) *holder {
	for _, h := range t.lookUp(key).holders {
		if h.token == token {
			return h
		}
	}
	return nil
}

// release reports whether token held key.
func (t *table) release(key string, token uint64) bool {
	h := t.find(key, token)
	if h == nil {
		return false
	}
	stop(h.timer)
	t.keys[key].remove(func(other *holder) bool { return other == h })
	t.lookUp(key)
	return true
}

// removeHolders removes all holders of key and returns their number. It calls notify for each before it grants the key
// to any waiter.
func (t *table) removeHolders(key string, notify func(*holder)) int {
	e := t.lookUp(key)
	removed := e.holders
	for _, h := range removed {
		stop(h.timer)
		notify(h)
	}
	e.holders, e.changed, e.forced = nil, len(removed) > 0, len(removed) > 0
	t.lookUp(key)
	return len(removed)
}
