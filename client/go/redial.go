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
	stepAt := silent[len(silent)-1].redialFrom[class]
	if left := max(rt.redialStagger(silent[0], stepAt, now), minRedialStagger) - now.Sub(stepAt); left > 0 {
		return left
	}
	rt.startDial(&pendingDial{server: silent[0], class: class, isRedial: true}, now)
	return minRedialStagger
}

// redialStagger returns how long the latest dial runs alone after its last step.
func (rt *router) redialStagger(s *server, stepAt, now time.Time) time.Duration {
	left := century
	for kind := range rt.queues {
		if q := &rt.queues[kind]; q.len() > 0 && requestKind(kind) != watchKind { // A watch is repeated without a limit.
			left = min(left, q.wantedBy(now).Sub(stepAt))
		}
	}
	// A node's clients all lose it at once, and then queue for TLS handshakes, where redials only add load.
	if rt.tls != nil && stepAt.Sub(rt.lostAt) < handshakeTimeout {
		return min(left/2, maxReconnectStagger)
	}
	if isOutage := rt.failedDials > maxRedials && s.why != nil; isOutage || rt.tls != nil {
		return min(left/maxRedials, maxRedialStagger)
	}
	return min(left/maxRedials, maxStagger)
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
