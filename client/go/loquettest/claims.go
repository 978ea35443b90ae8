// Claims in the lock table of the fake server; see "Claims" in docs/internals/protocol.md. Its clients run in the same
// process and are never silent, and the number of records is not limited.

package loquettest

import (
	"slices"
	"time"
)

const recordLifetime = 5 * time.Minute

// An attempt is one acquire of a claim. Its number is 0 for an acquire without a claim.
type attempt struct {
	claim  [16]byte
	number uint32
}

type claimKey struct {
	key   string
	claim [16]byte
}

// A record is what the table knows about a claim that neither holds nor waits.
type record struct {
	number  uint32 // of the latest attempt
	arrival uint64 // the position that the claim has kept, or 0
	endsAt  time.Time
}

func (t *table) remember(key string, a attempt, arrival uint64) {
	if a.number > 0 {
		t.records[claimKey{key, a.claim}] = record{a.number, arrival, time.Now().Add(recordLifetime)}
	}
}

// recall returns the record of a claim, updated with the attempt that holds or waits.
func (t *table) recall(key string, e *entry, claim [16]byte) record {
	r := t.records[claimKey{key, claim}]
	if !time.Now().Before(r.endsAt) {
		r = record{}
	}
	for _, h := range e.holders {
		if h.attempt.claim == claim {
			r.number = max(r.number, h.attempt.number)
		}
	}
	for _, w := range e.waiters {
		if w.attempt.claim == claim {
			r.number, r.arrival = w.attempt.number, w.arrival
		}
	}
	return r
}

// end removes the waiter and the unrenewed grant of last and all earlier attempts. It returns that grant, or nil. It
// grants the key to no one.
func (e *entry) end(last attempt) (ended *holder) {
	covers := func(a attempt) bool { return a.claim == last.claim && a.number <= last.number }
	if i := slices.IndexFunc(e.waiters, func(w *waiter) bool { return covers(w.attempt) }); i >= 0 {
		stop(e.waiters[i].timer)
		e.waiters[i].refuse(reasonSuperseded)
		e.waiters = slices.Delete(e.waiters, i, i+1)
	}
	if i := slices.IndexFunc(e.holders, func(h *holder) bool { return covers(h.attempt) && !h.isRenewed }); i >= 0 {
		ended = e.holders[i]
		stop(ended.timer)
		e.remove(func(h *holder) bool { return h == ended })
	}
	return ended
}

// supersede ends the earlier attempts of the claim of w, and gives w their position. It returns false if that has
// already decided w.
func (t *table) supersede(key string, e *entry, w *waiter) bool {
	known := t.recall(key, e, w.attempt.claim)
	if known.number >= w.attempt.number {
		w.refuse(reasonSuperseded)
		return false
	}
	if w.attempt.number > 1 {
		t.remember(key, w.attempt, 0)
	}
	w.arrival = known.arrival
	switch ended := e.end(w.attempt); {
	case ended == nil:
	case ended.limit == w.limit && ended.pool == w.pool:
		t.grant(key, e, w, ended.slots)
		t.lookUp(key)
		return false
	default:
		t.lookUp(key) // The waiters go first.
	}
	return true
}

func (t *table) abandon(key string, last attempt) {
	e := t.lookUp(key)
	if t.recall(key, e, last.claim).number <= last.number {
		t.remember(key, last, 0)
	}
	e.end(last)
	t.lookUp(key)
}

// link grants a key at once or never, and only if the same attempt holds the previous key ("Links").
func (c *conn) link(q request) {
	t := &c.server.table
	w := &waiter{name: c.name, value: q.value, limit: q.limit, lease: q.lease, conn: c, owner: q.number, attempt: q.attempt}
	w.refuse = func(reason byte) { c.fail(q, reason) }
	w.respond = func(h *holder) {
		if h == nil {
			c.fail(q, reasonNotLinked)
		} else {
			c.send(opGranted, q.key, h.token, q.number)
		}
	}
	switch {
	case slices.ContainsFunc(t.lookUp(q.previous).holders, func(h *holder) bool { return h.attempt == q.attempt }):
		t.acquire(q.key, w, 0)
	case t.recall(q.key, t.lookUp(q.key), q.attempt.claim).number >= q.attempt.number:
		w.refuse(reasonSuperseded)
	default:
		t.abandon(q.key, q.attempt)
		w.respond(nil)
	}
}
