// Pools, which give each holder of a key its slots (the "validate a pool" rule in docs/internals/protocol.md).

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
// acquire fails with [ErrPoolMismatch]. A list of up to 256 items and 16 KiB may have more at its end.
//
// A pool sets the limit. Pool copies and validates the items, so reuse the option if there are many.
func Pool(items ...string) Option {
	if err := checkItems(items); err != nil {
		return (&pool{invalid: err}).apply
	}
	list := strings.Join(items, "\n") + "\n"
	p := &pool{size: len(items), items: slices.Clone(items), digest: poolDigest(len(items), list)}
	if len(items) <= maxListItems && len(list) <= maxListBytes {
		p.list = list
	}
	return p.apply
}

// PoolSize is like [Pool] for n slots without items, such as worker IDs. [Lock.Slot] is then from 0 to n-1.
func PoolSize(n int) Option {
	if n < 1 || n > maxLimit {
		return (&pool{invalid: fail(ErrInvalid, "pool size must be from 1 to %d, not %d", maxLimit, n)}).apply
	}
	return (&pool{size: n, digest: poolDigest(n, "")}).apply
}

// Count asks for n slots of the [Pool] or [PoolSize], which are granted together under one token and lease. n is from 1 to
// 64, and at most the size of the pool. The default is 1.
func Count(n int) Option { return func(o *acquireParams) { o.count, o.hasCount = n, true } }

// A pool is the immutable argument of [Pool] or [PoolSize].
type pool struct {
	size    int
	items   []string // nil for a size
	list    string   // the items as a server stores them; empty for a size, or if they exceed its limits
	digest  uint64
	invalid *Error // what an acquire returns, because an option cannot fail
}

func (p *pool) apply(o *acquireParams) { o.pool = p }

func checkItems(items []string) *Error {
	if len(items) < 1 || len(items) > maxLimit {
		return fail(ErrInvalid, "a pool must have 1 to %d items, not %d", maxLimit, len(items))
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
func poolDigest(size int, list string) uint64 {
	hash := fnv.New64a()
	hash.Write(append(wire.AppendUint16(nil, uint16(size)), list...))
	return max(hash.Sum64(), 1)
}

// limitToPool sets the limit to the size of the pool, if there is one.
func (o *acquireParams) limitToPool() *Error {
	switch {
	case o.pool == nil:
		return nil
	case o.pool.invalid != nil:
		return o.pool.invalid
	case o.hasLimit && (o.limit != o.pool.size || o.limit == maxLimit): // That limit is a read lock.
		return fail(ErrInvalid, "a pool sets the limit to its size, %d: remove the Limit or Shared option", o.pool.size)
	}
	o.limit = o.pool.size
	return nil
}

func (o *acquireParams) checkCount() *Error {
	switch {
	case !o.hasCount:
		return nil
	case o.pool == nil:
		return fail(ErrInvalid, "a count needs a pool: add the Pool or PoolSize option")
	case o.count < 1 || o.count > maxCount:
		return fail(ErrInvalid, "count must be from 1 to %d, not %d", maxCount, o.count)
	case o.count > o.pool.size:
		return fail(ErrInvalid, "count %d exceeds the size of the pool, %d", o.count, o.pool.size)
	}
	return nil
}

// An assignment is the slots of one grant in ascending order, and their items if the pool has any. It is nil without a pool.
type assignment struct {
	slots []int
	items []string
}

// assign returns the assignment for the slots in a grant.
func (p *pool) assign(slots []int) *assignment {
	if p == nil {
		return nil
	}
	a := &assignment{slots: slots}
	if p.items != nil {
		for _, slot := range slots {
			a.items = append(a.items, p.items[slot])
		}
	}
	return a
}

func (a *assignment) lowest() (slot int, item string, ok bool) {
	switch {
	case a == nil:
		return 0, "", false
	case a.items == nil:
		return a.slots[0], "", true
	}
	return a.slots[0], a.items[0], true
}

// all returns copies, which the application may change.
func (a *assignment) all() (slots []int, items []string) {
	if a == nil {
		return nil, nil
	}
	return slices.Clone(a.slots), slices.Clone(a.items)
}

// Slot returns the lock's lowest slot in its [Pool] or [PoolSize], counted from 0. ok is false if it was acquired without
// a pool, or adopted. Like the token, the slot can still be read after the lock has ended.
func (l *Lock) Slot() (slot int, ok bool) {
	slot, _, ok = l.assignment.lowest()
	return slot, ok
}

// Item returns the item of the lock's lowest slot, or "" unless the lock was acquired with [Pool].
func (l *Lock) Item() string {
	_, item, _ := l.assignment.lowest()
	return item
}

// Slots is like [Lock.Slot], but returns all [Count] slots in ascending order, or nil.
func (l *Lock) Slots() []int {
	slots, _ := l.assignment.all()
	return slots
}

// Items returns the items of [Lock.Slots], or nil unless the lock was acquired with [Pool].
func (l *Lock) Items() []string {
	_, items := l.assignment.all()
	return items
}

type assignmentKey struct{}

// addTo returns ctx with a for [SlotFromContext], unless a is nil.
func (a *assignment) addTo(ctx context.Context) context.Context {
	if a == nil {
		return ctx
	}
	return context.WithValue(ctx, assignmentKey{}, a)
}

// SlotFromContext returns the lowest slot and item of a lock with a pool, given the context that [Client.Do] passes to its
// work, or that of [Lock.Context]. If such locks are nested, the innermost counts. ok is false if there is none.
func SlotFromContext(ctx context.Context) (slot int, item string, ok bool) {
	a, _ := ctx.Value(assignmentKey{}).(*assignment)
	return a.lowest()
}

// SlotsFromContext is like [SlotFromContext], but returns what [Lock.Slots] and [Lock.Items] do.
func SlotsFromContext(ctx context.Context) (slots []int, items []string) {
	a, _ := ctx.Value(assignmentKey{}).(*assignment)
	return a.all()
}
