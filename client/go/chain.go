// Links, with which one attempt acquires the free keys of a set in one commit (the "link the later keys" rule).
//
// An attempt for the first missing key is followed by a link for each later key. They all are one request, which stays
// pending until every frame has its response. Deadlines, cancels and failover therefore treat it as any other acquire,
// and no caller sees a part of it. If it ends earlier, it is unknown, and its grants are superseded or abandoned.

package loquet

import (
	"context"
	"slices"
	"time"
)

// A chain collects the responses to an acquire and its links, which may arrive in any order.
type chain struct {
	keys    []string // sorted; the acquire's, and then those of the links
	ops     []byte   // for each key, the opcode of its response, or 0
	tokens  []uint64 // for each key that was granted
	first   response // to the acquire
	missing int
}

// sendsLinks reports whether links follow r if it is written now.
func (c *connection) sendsLinks(r *request) bool {
	return r.op == opClaim && len(r.claim.set) > 1 && c.level >= linkLevel
}

// appendLinks encodes the links of r, and starts its chain.
func (c *connection) appendLinks(batch []byte, r *request) []byte {
	keys := r.claim.set
	r.chain = &chain{keys: keys, ops: make([]byte, len(keys)), tokens: make([]uint64, len(keys)), missing: len(keys)}
	r.claim.hasLinks, c.chains[r.number] = true, r
	link := r.requestFrame
	link.op = opLink
	for _, key := range keys[1:] {
		link.list, link.key = link.key, key
		batch = link.appendTo(batch)
	}
	return batch
}

// collect adds a to the chain of r. Once that is complete, it handles the response to the acquire.
func (c *connection) collect(r *request, a *response) {
	switch h := r.chain; {
	case !h.add(a):
		c.closeFailed(c.mismatchError())
	case h.missing > 0:
	case slices.Contains(h.ops[h.granted():], opGranted):
		c.closeFailed(fail(ErrUnavailable, "%s granted a key of a set although it refused an earlier one", c.server))
	default:
		delete(c.chains, r.number)
		c.handleResponse(&h.first)
	}
}

// add stores a, and reports whether it is a response that the chain lacked.
func (h *chain) add(a *response) bool {
	i, isMember := slices.BinarySearch(h.keys, a.key)
	q := requestFrame{op: opLink}
	if i == 0 {
		q.op = opClaim
	}
	if !isMember || h.ops[i] != 0 || !q.matches(a) {
		return false
	}
	if i == 0 {
		h.first = *a
	}
	h.ops[i], h.tokens[i] = a.op, a.token
	h.missing--
	return true
}

// granted returns how many keys were granted, from the first on.
func (h *chain) granted() (count int) {
	for count < len(h.ops) && h.ops[count] == opGranted {
		count++
	}
	return count
}

// mayHoldKey reports whether the responses so far rule out that the attempt has had no effect. h may be nil.
func (h *chain) mayHoldKey() bool {
	return h != nil && (slices.Contains(h.ops, opGranted) || h.first.failsWith(reasonSuperseded))
}

// releaseGrants frees all keys of the granted acquire r, whose own token is given. The caller must hold rt.mu.
func (rt *router) releaseGrants(r *request, token uint64, lease time.Duration, from origin) {
	rt.releaseInBackground(r.key, token, lease, from)
	if h := r.chain; h != nil {
		for i, token := range h.tokens[1:h.granted()] {
			rt.releaseInBackground(h.keys[1+i], token, lease, from)
		}
	}
}

// takeChain turns all grants of r into locks, or none. It returns the first lock, and leaves the others in a.linked.
func (a *acquisition) takeChain(ctx context.Context, r *request) (*Lock, *Error) {
	h, confirms := r.chain, a.needsConfirmation(r)
	locks, errs := make([]*Lock, h.granted()), make([]*Error, h.granted())
	take := func(i int) bool {
		locks[i], errs[i] = a.take(ctx, r, h.keys[i], h.tokens[i], confirms)
		return errs[i] == nil
	}
	if confirms {
		a.fanOut.runOrGiveUp(len(locks), take) // In turn, the last leases could expire before their renewals.
	} else {
		for i := range locks {
			take(i)
		}
	}
	failed := slices.IndexFunc(errs, func(err *Error) bool { return err != nil })
	if failed < 0 {
		a.linked = locks[1:]
		return locks[0], nil
	}
	for _, l := range locks {
		if l != nil {
			l.end(ErrReleased)
		}
	}
	a.key = h.keys[failed] // for the error and its event
	return nil, errs[failed]
}
