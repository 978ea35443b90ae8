// Bounds the automatic renewals in flight, and sends the most urgent first.
//
// Without a bound, a failover makes all renewals queue on the new server, where they outlast their timeouts. The client
// would then blame that server and move again.

package loquet

import (
	"container/heap"
	"sync"
	"time"
)

// A renewalQueue runs each renewal in flight on a goroutine, which then continues with the next. Its mutex comes after
// lockState.mu.
type renewalQueue struct {
	clock func() time.Duration

	mu      sync.Mutex
	waiting renewalHeap
	running int
}

// push schedules a call of l.autoRenew. The caller must hold l.mu.
func (q *renewalQueue) push(l *lockState) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if l.renewBy = l.validity.lostAt; q.admits(l) {
		q.running++
		go q.run(l)
	} else {
		heap.Push(&q.waiting, l)
	}
}

// admits reports whether the renewal of l may start. A lock that could be lost before the renewals in flight time out
// has extra room. The caller must hold q.mu.
func (q *renewalQueue) admits(l *lockState) bool {
	return q.running < maxRenewals || q.running < 2*maxRenewals && l.renewBy-q.clock() < requestTimeout
}

func (q *renewalQueue) run(l *lockState) {
	for ; l != nil; l = q.next() {
		l.autoRenew()
	}
}

// next ends a renewal, and returns the lock that takes its place, or nil.
func (q *renewalQueue) next() *lockState {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.running--; len(q.waiting) == 0 || !q.admits(q.waiting[0]) {
		return nil
	}
	q.running++
	return heap.Pop(&q.waiting).(*lockState)
}

// A renewalHeap is a [heap.Interface] that orders locks by when they would be lost.
type renewalHeap []*lockState

func (h renewalHeap) Len() int           { return len(h) }
func (h renewalHeap) Less(i, j int) bool { return h[i].renewBy < h[j].renewBy }
func (h renewalHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *renewalHeap) Push(l any)        { *h = append(*h, l.(*lockState)) }
func (h *renewalHeap) Pop() any          { return popLast((*[]*lockState)(h)) }
