// Pools, which give each holder of a key a slot (the "validate a pool" rule in docs/protocol.md). In this package, the
// type pool is the pool of connections.

package loquet

import (
	"context"
	"hash/fnv"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Pool gives the lock one of 1 to 65,535 distinct items, which [Lock.Item] returns. An item is 1 to 255 bytes of UTF-8
// without control characters. All holders and waiters of the key must list the same items in the same order, or else the
// acquire fails with [ErrPoolMismatch].
//
// A pool sets the limit, and needs feature level 4. Pool copies and validates the items, so reuse the option if there
// are many.
func Pool(items ...string) Option {
	if err := checkItems(items); err != nil {
		return (&slotPool{invalid: err}).apply
	}
	return (&slotPool{size: len(items), items: slices.Clone(items), digest: poolDigest(len(items), items)}).apply
}

// PoolSize is like [Pool] for n slots without items, such as worker IDs. [Lock.Slot] is then from 0 to n-1.
func PoolSize(n int) Option {
	if n < 1 || n > maxHolders {
		return (&slotPool{invalid: fail(ErrInvalid, "pool size must be from 1 to %d, not %d", maxHolders, n)}).apply
	}
	return (&slotPool{size: n, digest: poolDigest(n, nil)}).apply
}

// A slotPool is the immutable argument of [Pool] or [PoolSize].
type slotPool struct {
	size    int
	items   []string // nil for a size
	digest  uint64
	invalid *Error // what an acquire returns, because an option cannot fail
}

func (p *slotPool) apply(o *acquireParams) { o.slots = p }

func checkItems(items []string) *Error {
	if len(items) < 1 || len(items) > maxHolders {
		return fail(ErrInvalid, "a pool must have 1 to %d items, not %d", maxHolders, len(items))
	}
	seen := make(map[string]bool, len(items))
	for i, item := range items {
		switch {
		case item == "":
			return fail(ErrInvalid, "the pool's item at index %d is empty", i)
		case len(item) > maxItem:
			return fail(ErrInvalid, "the pool's item at index %d is %d bytes long; the maximum is %d", i, len(item), maxItem)
		case !utf8.ValidString(item):
			return fail(ErrInvalid, "the pool's item at index %d is not valid UTF-8: %.60q", i, item)
		case strings.ContainsFunc(item, unicode.IsControl):
			return fail(ErrInvalid, "the pool's item at index %d contains a control character: %.60q", i, item)
		case seen[item]:
			return fail(ErrInvalid, "the pool has the item %s twice", quote(item))
		}
		seen[item] = true
	}
	return nil
}

// poolDigest returns the digest by which a server compares pools. It is never 0, which means no pool.
func poolDigest(size int, items []string) uint64 {
	hash := fnv.New64a()
	hash.Write(wire.AppendUint16(nil, uint16(size)))
	for _, item := range items {
		hash.Write([]byte(item + "\n"))
	}
	return max(hash.Sum64(), 1)
}

// limitToPool sets the limit to the size of the pool, if there is one.
func (o *acquireParams) limitToPool() *Error {
	switch {
	case o.slots == nil:
		return nil
	case o.slots.invalid != nil:
		return o.slots.invalid
	case o.hasLimit && (o.limit != o.slots.size || o.limit == maxHolders): // That limit is a read lock.
		return fail(ErrInvalid, "a pool sets the limit to its size, %d: remove the Limit or Shared option", o.slots.size)
	}
	o.limit = o.slots.size
	return nil
}

// An assignment is the slot of one grant, and its item.
type assignment struct {
	slot int
	item string
}

// assign returns the assignment for the slot in a grant, or nil if there is no pool.
func (p *slotPool) assign(slot uint16) *assignment {
	switch {
	case p == nil:
		return nil
	case p.items == nil:
		return &assignment{slot: int(slot)}
	}
	return &assignment{int(slot), p.items[slot]}
}

// Slot returns the lock's slot in its [Pool] or [PoolSize], counted from 0. ok is false if it was acquired without a
// pool, or adopted. Like the token, the slot can still be read after the lock has ended.
func (l *Lock) Slot() (slot int, ok bool) {
	if l.assignment == nil {
		return 0, false
	}
	return l.assignment.slot, true
}

// Item returns the item of the lock's slot, or "" unless the lock was acquired with [Pool].
func (l *Lock) Item() string {
	if l.assignment == nil {
		return ""
	}
	return l.assignment.item
}

type assignmentKey struct{}

// addTo returns ctx with a for [SlotFromContext], unless a is nil.
func (a *assignment) addTo(ctx context.Context) context.Context {
	if a == nil {
		return ctx
	}
	return context.WithValue(ctx, assignmentKey{}, a)
}

// SlotFromContext returns the slot and item of a lock with a pool, given the context that [Client.Do] passes to its work,
// or that of [Lock.Context]. If such locks are nested, the innermost counts. ok is false if there is none.
func SlotFromContext(ctx context.Context) (slot int, item string, ok bool) {
	a, ok := ctx.Value(assignmentKey{}).(*assignment)
	if !ok {
		return 0, "", false
	}
	return a.slot, a.item, true
}
