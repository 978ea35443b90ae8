// Notices a forced release without waiting for the next renewal (the "notice a loss early" rule).
// An event of the watch is only a hint: it starts a renewal, whose response decides.
//
// These watches are limited, because the servers count them together with those of observers. A lock beyond the limit
// waits for one. Unless noted, all methods in this file require router.mu to be held.

package loquet

import (
	"container/list"
	"time"
)

// earlyNotices holds the locks that have a watch or wait for one, oldest first.
type earlyNotices struct {
	router           *router
	watched, waiting list.List
	limit            int         // maxEarlyNotices, or less for a while after a server has refused a watch
	restore          *time.Timer // raises the limit again
	evictions        int         // how often watches were ended to make room for an observer
}

// add gives l a watch as soon as one is free. The caller must not hold router.mu.
func (n *earlyNotices) add(l *lockState) {
	n.router.mu.Lock()
	defer n.router.unlock()
	l.mu.Lock()
	isRenewed := !l.manual && !l.ended.Load()
	l.mu.Unlock()
	if isRenewed {
		l.noticeEntry = n.waiting.PushBack(l)
		n.fill()
	}
}

// remove ends the watch of l, or its wait for one. The caller must not hold router.mu.
func (n *earlyNotices) remove(l *lockState) {
	n.router.mu.Lock()
	defer n.router.unlock()
	n.detach(l)
	n.fill()
}

func (n *earlyNotices) detach(l *lockState) {
	if l.watch != nil {
		n.watched.Remove(l.noticeEntry)
		l.watch.stop()
	} else if l.noticeEntry != nil {
		n.waiting.Remove(l.noticeEntry)
	}
	l.watch, l.noticeEntry = nil, nil
}

func (n *earlyNotices) fill() {
	for n.watched.Len() < n.limit && n.waiting.Len() > 0 && !n.router.isClosing() {
		l := n.waiting.Front().Value.(*lockState)
		if n.detach(l); !l.ended.Load() {
			l.watch, l.noticeEntry = n.newWatch(l), n.watched.PushBack(l)
			l.watch.begin()
		}
	}
}

func (n *earlyNotices) newWatch(l *lockState) *watch {
	w := &watch{router: n.router, key: l.key, mode: watchForced, isEarlyNotice: true}
	if l.exclusive {
		w.mode = watchChanges
	}
	w.onEvent = func(*response, bool) { l.renewSoon() }
	w.onError = func(why *Error) { // The lock continues without a watch.
		if n.detach(l); why.Kind == ErrBusy {
			n.lowerLimit(n.watched.Len())
		}
		n.fill()
	}
	return w
}

func (n *earlyNotices) lowerLimit(limit int) {
	if n.limit = min(n.limit, limit); n.restore != nil {
		n.restore.Reset(earlyNoticesLowered)
		return
	}
	n.restore = time.AfterFunc(earlyNoticesLowered, func() {
		n.router.mu.Lock()
		defer n.router.unlock()
		n.limit = maxEarlyNotices
		n.fill()
	})
}

// makeRoom ends half of the watches, because a server has refused w, the watch of an observer, as one too many. It
// reports whether w should be started again.
func (n *earlyNotices) makeRoom(w *watch) bool {
	if w.evictions != n.evictions { // Room was made after w had been sent.
		return true
	}
	if n.watched.Len() == 0 {
		return false
	}
	n.evictions++
	for n.lowerLimit(n.watched.Len() / 2); n.watched.Len() > n.limit; {
		l := n.watched.Back().Value.(*lockState)
		n.detach(l)
		l.noticeEntry = n.waiting.PushFront(l)
	}
	return true
}

func (n *earlyNotices) close() {
	if n.restore != nil {
		n.restore.Stop()
	}
}
