// Finds the run that a call belongs to ("Due times" in docs/internals/protocol.md). Times are in seconds since 1970: in
// UTC, or if they are called local, on the zone's calendar.

package loquet

import "time"

const secondsPerHour, secondsPerDay = 3600, 86400

// A span holds due times of one day that are a period apart, in seconds since midnight.
type span struct{ first, last int64 }

// periods divides time into the runs of a job.
type periods struct {
	length int64
	days   daySet
	spans  []span // ascending; none for "any"
	zone   *time.Location
}

func (p *periods) isAny() bool { return len(p.spans) == 0 }

// around returns the window of a call.
func (p *periods) around(call time.Time) window {
	callMs, lengthMs := call.UnixMilli(), p.length*1000
	if p.isAny() {
		reachMs := int64(float64(lengthMs) * sameRunFraction)
		return window{from: max(callMs-reachMs, 1), to: callMs + reachMs, launched: callMs, next: callMs + anyNextPeriods*lengthMs, offset: noOffset}
	}
	leadMs := min(dueLead.Milliseconds(), lengthMs/12)
	due, next := p.dueAround((callMs + leadMs) / 1000)
	launched := max(due*1000, 1)
	return window{
		from: max(due*1000-leadMs, 1), to: max(next*1000-leadMs, launched+1), launched: launched, next: next * 1000, offset: int32(p.offset(due)),
	}
}

// dueAround returns the latest due time that has come by the time at, and the following one.
func (p *periods) dueAround(at int64) (due, next int64) {
	offset := p.offset(at)
	local := p.dueUntil(at + offset)
	after := p.dueAfter(local)
	if after-local == p.length && p.length <= secondsPerHour {
		return local - offset, after - offset
	}
	for p.firstInstant(after) <= at { // The clocks were set back across a due time.
		local, after = after, p.dueAfter(after)
	}
	return p.firstInstant(local), p.firstInstant(after)
}

func dayOf(local int64) int64 { return (local - modulo(local, secondsPerDay)) / secondsPerDay }

// dueUntil returns the latest local due time that is no later than local.
func (p *periods) dueUntil(local int64) int64 {
	midnight := p.days.seek(dayOf(local-p.spans[0].first), -1) * secondsPerDay
	since, i := local-midnight, len(p.spans)-1
	for p.spans[i].first > since {
		i--
	}
	return midnight + min(p.spans[i].last, since-(since-p.spans[i].first)%p.length)
}

// dueAfter returns the local due time that follows the one given.
func (p *periods) dueAfter(local int64) int64 {
	since := modulo(local, secondsPerDay)
	for _, s := range p.spans {
		if s.first > since {
			return local - since + s.first
		}
		if s.last > since {
			return local + p.length
		}
	}
	return p.days.seek(dayOf(local)+1, 1)*secondsPerDay + p.spans[0].first
}

func (p *periods) offset(at int64) int64 {
	_, offset := time.Unix(at, 0).In(p.zone).Zone()
	return int64(offset)
}

// firstInstant returns when the zone's clocks first reach or pass a local time.
func (p *periods) firstInstant(local int64) int64 {
	at := local - max(p.offset(local-2*secondsPerDay), p.offset(local+2*secondsPerDay))
	for at+p.offset(at) < local {
		at = min(local-p.offset(at), at+60-modulo(at, 60)) // Clocks jump only at a whole minute.
	}
	return at
}
