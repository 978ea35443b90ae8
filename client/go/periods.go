// Finds the run that a call belongs to, if its job has the option At ("Due times" in docs/internals/protocol.md).
// Times are in seconds since 1970: in UTC, or if they are called local, on the zone's calendar.

package loquet

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const secondsPerHour, secondsPerDay = 3600, 86400

var (
	weekdays = []string{"thursday", "friday", "saturday", "sunday", "monday", "tuesday", "wednesday"} // 1970 began on a Thursday.
	atSyntax = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^\s*(?:([A-Za-z]+)\s+)?([01]?\d|2[0-3]):([0-5]\d)\s+((?i:UTC)|[A-Za-z]+(?:/[\w+-]+)+)\s*$`)
	})
)

// periods divides time into the runs of a job.
type periods struct {
	length, phase int64
	zone          *time.Location
}

func newPeriods(at string, oncePer time.Duration) (*periods, *Error) {
	match := atSyntax().FindStringSubmatch(at)
	weekday := 0
	if match != nil && match[1] != "" {
		word := strings.ToLower(match[1])
		weekday = slices.IndexFunc(weekdays, func(name string) bool { return word == name || word == name[:3] })
	}
	if match == nil || weekday < 0 {
		return nil, fail(ErrInvalid, `At needs a time and its zone, such as "02:00 UTC" or "Mon 02:00 Europe/Paris", not %s`, quote(at))
	}
	fits := oncePer == 7*day
	if match[1] == "" {
		fits = oncePer%time.Second == 0 && day%oncePer == 0
	}
	if !fits {
		return nil, fail(ErrInvalid, "oncePer must be 7 days if At has a weekday, and otherwise whole seconds that divide a day, not %v. "+
			"A monthly job uses one day", oncePer)
	}
	hour, _ := strconv.Atoi(match[2])
	minute, _ := strconv.Atoi(match[3])
	p := &periods{int64(oncePer / time.Second), int64(weekday*secondsPerDay + hour*secondsPerHour + minute*60), time.UTC}
	if !strings.EqualFold(match[4], "UTC") {
		var err error
		if p.zone, err = time.LoadLocation(match[4]); err != nil {
			return nil, fail(ErrInvalid, `the time zone %s of At is unknown: correct its name, or import _ "time/tzdata"`, quote(match[4]))
		}
	}
	return p, nil
}

// around returns the window of a call.
func (p *periods) around(call time.Time) window {
	leadMs := min(dueLead.Milliseconds(), p.length*1000/12)
	at := (call.UnixMilli() + leadMs) / 1000
	offset := p.offset(at)
	instantOf := p.firstInstant
	if p.length <= secondsPerHour {
		instantOf = func(local int64) int64 { return local - offset }
	}
	local := at + offset - ((at+offset-p.phase)%p.length+p.length)%p.length
	for instantOf(local+p.length) <= at { // The clocks were set back across a due time.
		local += p.length
	}
	dueMs := instantOf(local) * 1000
	return window{max(dueMs-leadMs, 1), instantOf(local+p.length)*1000 - leadMs, max(dueMs, 1)}
}

func (p *periods) offset(at int64) int64 {
	_, offset := time.Unix(at, 0).In(p.zone).Zone()
	return int64(offset)
}

// firstInstant returns when the zone's clocks first reach or pass a local time.
func (p *periods) firstInstant(local int64) int64 {
	at := local - max(p.offset(local-2*secondsPerDay), p.offset(local+2*secondsPerDay))
	for at+p.offset(at) < local {
		at += 60
	}
	return at
}
