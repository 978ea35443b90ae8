// Dials a silent address again, because it may stand for several nodes (the "race connections" rule).
//
// Once every address is being dialed or has failed, the race continues with redials: further dials to the silent addresses,
// in turn. An overloaded server is silent too, so redials are few and spaced, and are closed as soon as any dial of their
// class succeeds. All methods in this file require router.mu to be held.

package loquet

import (
	"slices"
	"time"
)

// redial starts a redial if one is due. Its arguments and result are those of race.
func (rt *router) redial(class connClass, now time.Time, except *server) time.Duration {
	var silent []*server
	for _, s := range rt.servers {
		switch {
		case s == except:
		case s.dials[class] == 0 && s.why == nil:
			return maxTimerDelay
		case s.dials[class] > 0 && s.ip != "" && !now.Before(s.resumeAt):
			silent = append(silent, s)
		}
	}
	if len(silent) == 0 || rt.countRedials(class) >= maxRedials {
		return maxTimerDelay
	}
	slices.SortFunc(silent, func(a, b *server) int { return a.redialFrom[class].Compare(b.redialFrom[class]) })
	wantedBy := rt.wantedBy(now)
	stagger := max(min(wantedBy.Sub(now)/maxRedials, rt.longestRedialStagger(silent[0])), minRedialStagger)
	left := stagger - now.Sub(silent[len(silent)-1].redialFrom[class])
	if rt.tls != nil {
		// A node's clients all lose it at once, and then queue for TLS handshakes, where redials only add load.
		// So the first dial gets half of the time to itself.
		left = max(left, rt.lostAt.Add(min(wantedBy.Sub(rt.lostAt)/2, maxRedialPause)).Sub(now))
	}
	if left > 0 {
		return left
	}
	rt.startDial(&pendingDial{server: silent[0], class: class, isRedial: true}, now)
	return stagger
}

func (rt *router) longestRedialStagger(s *server) time.Duration {
	if isOutage := rt.failedDials > maxRedials && s.why != nil; isOutage || rt.tls != nil {
		return maxRedialStagger
	}
	return maxStagger
}

// wantedBy returns when it is too late for the most urgent request to get a connection. A watch is repeated without a limit.
func (rt *router) wantedBy(now time.Time) time.Time {
	left := time.Hour
	for kind := range rt.queues {
		if q := &rt.queues[kind]; q.len() > 0 && requestKind(kind) != watchKind {
			left = min(left, q.wantedBy(now).Sub(now))
		}
	}
	return now.Add(left)
}

func (rt *router) countRedials(class connClass) (count int) {
	for _, d := range rt.dialing {
		if d.isRedial && d.class == class {
			count++
		}
	}
	return count
}

// endRedials closes the redials, and the dials that a redial has overtaken, because winner has found a ready server.
func (rt *router) endRedials(winner *pendingDial) {
	winner.server.redialFrom[winner.class] = time.Now()
	for _, d := range slices.Clone(rt.dialing) {
		if d.class == winner.class && (d.isRedial || winner.isRedial && d.server == winner.server) {
			rt.endDial(d)
		}
	}
}

// isExtra reports whether d is a redial, and the first dial to its address may yet succeed.
func (rt *router) isExtra(d *pendingDial) bool {
	isFirst := func(other *pendingDial) bool { return other.server == d.server && !other.isRedial }
	return d.isRedial && slices.ContainsFunc(rt.dialing, isFirst)
}
