// Tracks the locks that a client holds, and detects a caller that waits for its own lock or has dropped one.

package loquet

import (
	"context"
	"log/slog"
	"runtime"
	"sync"
)

// heldLocks is the set of locks that a client holds. The locks on one key form a linked list, so the common case of one
// lock per key needs no allocation.
type heldLocks struct {
	mu    sync.Mutex
	byKey map[string]*lockState // nil once the client is closed
}

// add registers l. It returns false if the client is already closed.
func (h *heldLocks) add(l *lockState) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byKey == nil {
		return false
	}
	if l.next = h.byKey[l.key]; l.next != nil {
		l.next.previous = l
	}
	h.byKey[l.key] = l
	return true
}

// remove unregisters l. It must be called only once per lock.
func (h *heldLocks) remove(l *lockState) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.byKey == nil:
	case l.previous != nil:
		l.previous.next = l.next
	case l.next != nil:
		h.byKey[l.key] = l.next
	default:
		delete(h.byKey, l.key)
	}
	if l.next != nil {
		l.next.previous = l.previous
	}
	l.previous, l.next = nil, nil
}

func (h *heldLocks) has(key string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.byKey[key] != nil
}

// on returns the locks on key.
func (h *heldLocks) on(key string) []*lockState {
	h.mu.Lock()
	defer h.mu.Unlock()
	return appendLocks(nil, h.byKey[key])
}

// close returns all locks, and makes add fail from now on.
func (h *heldLocks) close() []*lockState {
	h.mu.Lock()
	defer h.mu.Unlock()
	var all []*lockState
	for _, first := range h.byKey {
		all = appendLocks(all, first)
	}
	h.byKey = nil
	return all
}

func appendLocks(locks []*lockState, first *lockState) []*lockState {
	for l := first; l != nil; l = l.next {
		locks = append(locks, l)
	}
	return locks
}

// A holderMark is the key of a context value. The value is the lock under which the work with that context runs.
type holderMark struct {
	client *Client
	key    string
}

// mark returns a context which shows that its work runs under l. Only the logger needs to know.
func (l *lockState) mark(ctx context.Context) context.Context {
	if !l.client.events.hasLogger() {
		return ctx
	}
	return context.WithValue(ctx, holderMark{l.client, l.key}, l)
}

// warnOfSelfWait logs a warning if work that runs under a lock is about to wait for that lock. The wait is still
// allowed, because another goroutine may release the lock.
func (c *Client) warnOfSelfWait(ctx context.Context, o *acquireParams) {
	if !c.events.hasLogger() || o.wait == 0 {
		return
	}
	l, _ := ctx.Value(holderMark{c, o.key}).(*lockState)
	conflicts := l != nil && (l.exclusive || o.limit == 1)
	if conflicts && l.err() == nil {
		c.events.log.write(ctx, slog.LevelWarn, "loquet: waiting for a lock that the caller holds; locks are not reentrant",
			slog.String("key", printable(o.key)))
	}
}

// newHandle returns the Lock for the application. If there is a logger, it watches for a leak of the Lock. A lock that
// is not renewed automatically cannot leak, because it expires.
func (l *lockState) newHandle() *Lock {
	handle := &Lock{l}
	if l.client.events.hasLogger() && l.isAutomatic() {
		runtime.SetFinalizer(handle, func(handle *Lock) { handle.client.scheduler.drop(handle.lockState) })
	}
	return handle
}

func (l *lockState) isAutomatic() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.manual
}

// warnOfLeak logs a lock that the application can no longer release. Renewal continues, because the work that the lock
// protects may still be running.
func (l *lockState) warnOfLeak() {
	if !l.ended.Load() {
		l.client.events.warn(l.values, "loquet: a held lock was dropped without Release; it is still being renewed",
			slog.String("key", printable(l.key)))
	}
}
