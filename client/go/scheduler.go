// The one timer for all locks of a client. An idle lock has no timer and no goroutine of its own, and costs no CPU time
// between its renewals.

package loquet

import (
	"container/heap"
	"slices"
	"sync"
	"time"
)

// A scheduler calls lockState.tick when a lock is due. The lateness of its timer also measures the stalls of this
// process. All times are readings of clock. Its mutex comes after lockState.mu.
type scheduler struct {
	clock func() time.Duration

	mu            sync.Mutex
	locks         lockHeap
	dropped       []*lockState // locks whose handles were garbage collected since the last pass
	timer         *time.Timer
	wakeAt        time.Duration // when the timer should fire, or when the running pass last made progress
	lastPass      time.Duration
	shortestLease time.Duration // no lock has a shorter lease
	stalled       time.Duration // total length of the stalls that passes have seen
	isAwake       bool          // the timer is set, or a pass is running
	isInPass      bool
	isClosed      bool
}

// set makes l due at the given time, unless it has ended. The caller must hold l.mu.
func (s *scheduler) set(l *lockState, due, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.ended.Load() {
		return
	}
	if !s.isAwake || l.validity.lease < s.shortestLease {
		s.shortestLease = l.validity.lease
	}
	s.place(l, due, now)
}

// retire removes a lock that has ended. If it has asked for early notice, it gets a last tick instead, because ending
// the watch needs router.mu, which the caller may not be able to take.
func (s *scheduler) retire(l *lockState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.wantsNotice.Load() {
		now := s.clock()
		s.place(l, now, now)
	} else if l.position > 0 && !s.isClosed {
		heap.Remove(&s.locks, l.position-1)
	}
}

// drop notes that the application can no longer reach l. It runs in a finalizer, which is outside any bubble of
// testing/synctest and so must not touch a timer or channel.
func (s *scheduler) drop(l *lockState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !l.ended.Load() {
		s.dropped = append(s.dropped, l)
	}
}

// place requires s.mu to be held.
func (s *scheduler) place(l *lockState, due, now time.Duration) {
	if s.isClosed {
		return
	}
	if l.due = due; l.position == 0 {
		heap.Push(&s.locks, l)
	} else {
		heap.Fix(&s.locks, l.position-1)
	}
	if !s.isInPass {
		s.arm(now)
	}
}

// arm makes sure that the timer fires in time for the first lock. The caller must hold s.mu.
func (s *scheduler) arm(now time.Duration) {
	at := max(min(s.locks[0].due, now+maxTimerDelay), s.lastPass+passGap, now)
	if s.isAwake && s.wakeAt <= at {
		return
	}
	if s.wakeAt, s.isAwake = at, true; s.timer == nil {
		s.timer = time.AfterFunc(at-now, s.pass)
	} else {
		s.timer.Reset(at - now)
	}
}

// stalledUntil returns the total length of the stalls so far, including one that no pass has seen yet.
func (s *scheduler) stalledUntil(now time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stalled + s.lateness(now)
}

// lateness returns the length of the stall that has just ended, or 0. The caller must hold s.mu.
func (s *scheduler) lateness(now time.Duration) time.Duration {
	if late := now - s.wakeAt; s.isAwake && late >= minStall {
		return late
	}
	return 0
}

// pass ticks the locks that are due. It runs when the timer fires.
func (s *scheduler) pass() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isInPass || !s.isAwake { // The timer was reset just as it fired.
		return
	}
	s.isInPass = true
	for _, l := range s.dropped {
		l.warnOfLeak()
	}
	s.dropped = nil
	var t tickContext
	for s.step(&t) {
	}
	s.isInPass, s.isAwake, s.lastPass = false, false, t.now
	if len(s.locks) > 0 {
		s.arm(t.now)
	}
}

// step ticks the first lock if it is due, or all locks after a stall that is long for some lease. It reports whether the
// pass must continue. The caller must hold s.mu, which step releases meanwhile.
func (s *scheduler) step(t *tickContext) bool {
	t.now = s.clock()
	t.stall = s.lateness(t.now)
	s.stalled += t.stall
	s.wakeAt, t.stalled = t.now, s.stalled
	switch {
	case len(s.locks) == 0:
		return false
	case isLongStall(t.stall, s.shortestLease):
		all := slices.Clone(s.locks)
		s.mu.Unlock()
		for _, l := range all {
			l.tick(t)
		}
		s.mu.Lock()
		// Count nothing of the time that this took, or one sweep of very many locks could cause the next.
		s.wakeAt = s.clock()
	case s.locks[0].due <= t.now:
		l := heap.Pop(&s.locks).(*lockState)
		s.mu.Unlock()
		l.tick(t)
		s.mu.Lock()
	default:
		return false
	}
	return true
}

func (s *scheduler) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.locks, s.isClosed = nil, true
	if s.timer != nil {
		s.timer.Stop()
	}
}

// A lockHeap is a [heap.Interface] that orders locks by when they are due.
type lockHeap []*lockState

func (h lockHeap) Len() int           { return len(h) }
func (h lockHeap) Less(i, j int) bool { return h[i].due < h[j].due }

func (h lockHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].position, h[j].position = i+1, j+1
}

func (h *lockHeap) Push(l any) {
	*h = append(*h, l.(*lockState))
	l.(*lockState).position = len(*h)
}

func (h *lockHeap) Pop() any {
	l := popLast((*[]*lockState)(h))
	l.position = 0
	return l
}

// popLast removes and returns the last item, and leaves no stale pointer behind.
func popLast[T any](items *[]*T) *T {
	last := len(*items) - 1
	item := (*items)[last]
	(*items)[last] = nil
	*items = (*items)[:last]
	return item
}
