// Lets concurrent callers share a write.
//
// Responses arrive in batches, and most callers that they wake send their next request at once. Go runs a goroutine as soon
// as the one that woke it blocks, so a writer that the first of them woke would write only that one's request. Therefore an
// acquire or release leaves the writer asleep while other such callers have their response but have not yet run. Those
// wake the writer instead, before they return to the application: one in every callersPerWrite, and the last.
//
// Any other request, such as a renewal, wakes the writer at once, and takes the queued ones along. The writer never yields
// or sleeps, because in a busy process it would then wait behind every goroutine that computes.

package loquet

// wakeWriterFor is called when r has been queued. The caller must hold router.mu.
func (c *connection) wakeWriterFor(r *request) {
	if !r.sharesWrite || c.resuming == 0 {
		c.wakeWriter()
	}
}

// expectCaller is called when r has its response. The caller must hold router.mu.
func (c *connection) expectCaller(r *request) {
	if r.isResuming = r.sharesWrite; r.isResuming {
		c.resuming++
	}
}

// stopWaiting must be called by whoever has set r.sharesWrite, as soon as it no longer waits for r.
func (rt *router) stopWaiting(r *request) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if r.sharesWrite = false; !r.isResuming {
		return
	}
	c := r.conn
	if c.resuming--; c.resuming%callersPerWrite == 0 && c.queue.first != nil {
		c.wakeWriter()
	}
}
