// Pools in the lock table of the fake server; see "Pools" in docs/internals/protocol.md. It has no reservations, never
// forgets a list, and searches the whole queue for a waiter that may pass.

package loquettest

import (
	"slices"
	"strings"

	"loquet/internal/inmemory"
)

// A pool is what an acquire says about its pool. It is the zero value without one.
type pool struct {
	digest      uint64
	size, count int
	list        string // each item followed by a line feed; empty if the server does not know them
}

func (p pool) agreesWith(other pool) bool {
	isSize := func(p pool) bool { return p.digest == inmemory.PoolDigest(p.size, "") }
	switch {
	case p.size == 0 || other.size == 0 || p.digest == other.digest:
		return true
	case p.list == "" || other.list == "":
		return isSize(p) && isSize(other)
	}
	return strings.HasPrefix(p.list, other.list) || strings.HasPrefix(other.list, p.list)
}

// item returns "" if the server knows no name for the slot.
func (p pool) item(slot uint16) string {
	if p.list == "" {
		return ""
	}
	return strings.Split(p.list, "\n")[slot]
}

// hasOtherPool reports whether a holder or waiter has a pool that does not agree with that of w.
func (e *entry) hasOtherPool(w *waiter) bool {
	return slices.ContainsFunc(e.holders, func(h *holder) bool { return !w.pool.agreesWith(h.pool) }) ||
		slices.ContainsFunc(e.waiters, func(other *waiter) bool { return !w.pool.agreesWith(other.pool) })
}

// reach returns the number of slots, from 0, that requests behind w must leave to it.
func (w *waiter) reach() int {
	if w.pool.size == 0 {
		return maxHolders
	}
	return w.pool.size
}

// admits reports whether w can be granted, and returns its slots. The waiters ahead of it could use the slots below first,
// which is 0 if there are none.
func (e *entry) admits(w *waiter, first int) (slots []uint16, ok bool) {
	if first > 0 && first >= w.pool.size {
		return nil, false
	}
	taken := map[uint16]bool{}
	plain, limit, largestPool := 0, maxHolders, 0 // plain counts the holders without a pool, including w
	for _, h := range append(slices.Clip(e.holders), &holder{limit: w.limit, pool: w.pool}) {
		if largestPool = max(largestPool, h.pool.size); h.pool.size == 0 {
			plain, limit = plain+1, min(limit, h.limit)
		}
		for _, slot := range h.slots {
			taken[slot] = true
		}
	}
	if largestPool > 0 {
		limit = min(limit, largestPool)
	}
	if plain > 0 && (first > 0 || len(taken)+w.pool.count+plain > limit) {
		return nil, false
	}
	for slot := first; slot < w.pool.size && len(slots) < w.pool.count; slot++ {
		if !taken[uint16(slot)] {
			slots = append(slots, uint16(slot))
		}
	}
	return slots, len(slots) == w.pool.count
}

func (h *holder) lowestSlot() uint16 {
	if h.slots == nil {
		return noSlot
	}
	return h.slots[0]
}
