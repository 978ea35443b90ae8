// The containers for requests that have not been sent. No operation scans them, so thousands of waits stay cheap.

package loquet

import (
	"container/heap"
	"container/list"
	"time"
)

// A requestQueue holds the requests that wait for a connection, in FIFO order. It also knows which of them has the
// least time left.
type requestQueue struct {
	fifo     list.List
	urgency  urgencyHeap
	earliest time.Time // for wantedBy: the earliest since the queue was empty
}

func (q *requestQueue) len() int { return len(q.urgency) }

// first returns the oldest request. The queue must not be empty.
func (q *requestQueue) first() *request { return q.fifo.Front().Value.(*request) }

// earliestDue returns when the most urgent request times out. The queue must not be empty.
func (q *requestQueue) earliestDue() time.Time { return q.urgency[0].due }

// wantedBy returns when it is too late for the most urgent request to get a connection. For a renewal, that is when its
// lock is lost. That request may have left, but the queue must not be empty.
func (q *requestQueue) wantedBy(now time.Time) time.Time {
	if q.earliest.After(now) {
		return q.earliest
	}
	return q.earliestDue()
}

func (q *requestQueue) push(r *request) {
	by := r.due
	if r.overtime.After(by) {
		by = r.overtime
	}
	if q.len() == 0 || by.Before(q.earliest) {
		q.earliest = by
	}
	r.element = q.fifo.PushBack(r)
	heap.Push(&q.urgency, r)
}

func (q *requestQueue) remove(r *request) {
	q.fifo.Remove(r.element)
	r.element = nil
	heap.Remove(&q.urgency, r.heapIndex)
}

// extract removes and returns the requests that match, oldest first.
func (q *requestQueue) extract(matches func(*request) bool) []*request {
	var found []*request
	for e := q.fifo.Front(); e != nil; e = e.Next() {
		if r := e.Value.(*request); matches(r) {
			found = append(found, r)
		}
	}
	for _, r := range found {
		q.remove(r)
	}
	return found
}

// An urgencyHeap is a [heap.Interface] that orders requests by when they time out.
type urgencyHeap []*request

func (h urgencyHeap) Len() int           { return len(h) }
func (h urgencyHeap) Less(i, j int) bool { return h[i].due.Before(h[j].due) }

func (h urgencyHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex, h[j].heapIndex = i, j
}

func (h *urgencyHeap) Push(r any) {
	r.(*request).heapIndex = len(*h)
	*h = append(*h, r.(*request))
}

func (h *urgencyHeap) Pop() any { return popLast((*[]*request)(h)) }

// A sendQueue holds the requests that are assigned to a connection but not written yet, in FIFO order. Every request
// passes through one, so it links the requests directly and allocates nothing.
type sendQueue struct{ first, last *request }

func (q *sendQueue) push(r *request) {
	if r.previous = q.last; q.last == nil {
		q.first = r
	} else {
		q.last.next = r
	}
	q.last = r
}

func (q *sendQueue) remove(r *request) {
	if r.previous == nil {
		q.first = r.next
	} else {
		r.previous.next = r.next
	}
	if r.next == nil {
		q.last = r.previous
	} else {
		r.next.previous = r.previous
	}
	r.previous, r.next = nil, nil
}
