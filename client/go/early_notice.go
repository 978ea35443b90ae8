// Notices a forced release without waiting for the next renewal (the "notice a loss early" rule in docs/protocol.md).
// An event of the watch is only a hint: it starts a renewal, whose response decides.

package loquet

import "context"

// startWatching watches the key until automatic renewal ends. w is l.watch. The caller must not hold l.mu.
func (l *Lock) startWatching(w *watch) {
	w.pool.mu.Lock()
	defer w.pool.unlock()
	if !w.stopped && l.ctx.Err() == nil {
		w.begin()
		// Lock.end cannot stop the watch itself, because its callers hold mutexes that come after pool.mu.
		context.AfterFunc(l.ctx, w.lockAndStop)
	}
}

func (l *Lock) newWatch() *watch {
	w := &watch{pool: l.client.pool, key: l.key, mode: watchForced, isHint: true, onError: func(*Error) {}}
	if l.exclusive {
		w.mode = watchChanges
	}
	w.onEvent = func(*response, bool) {
		if l.inDoubt.CompareAndSwap(false, true) {
			go l.tick()
		}
	}
	return w
}

// stopRenewing ends automatic renewal. The lock stays held until its lease expires.
func (l *Lock) stopRenewing() {
	l.mu.Lock()
	w := l.watch
	l.manual = true
	l.mu.Unlock()
	if w != nil {
		w.lockAndStop()
	}
}
