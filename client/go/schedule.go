// The options that describe a scheduled job, and the reading of At ("Due times" in docs/internals/protocol.md).

package loquet

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// At repeats the job's whole schedule for [Client.Scheduled], which requires this option. Other calls refuse it. The form is
// "[DAYS] TIMES ZONE", and a call belongs to the latest due time:
//
//	02:00 UTC                          daily; or if oncePer is below a day, at that period around the clock
//	Mon-Fri 09:00,17:30 Europe/Paris   twice on weekdays
//	Mon-Fri 09:00-17:45 UTC            every oncePer within the range
//	1st,last 02:00 UTC                 on the first and the last day of a month
//	Jan,Jul 1st-7th Mon 06:00 UTC      on the first Monday of two months
//
// An interval timer has no due times, and passes "any". A call then skips if a run began within three quarters of oncePer.
func At(due string) Option { return func(o *acquireParams) { o.at = &due } }

// OverdueAfter tells [Client.Scheduled] how late the next run may begin before the servers report the job as overdue, from a
// second to 366 days. The default is two hours. Servers below feature level 8 report no job as overdue. Other calls refuse this
// option.
func OverdueAfter(d time.Duration) Option {
	return func(o *acquireParams) { o.overdueAfter, o.neverOverdue = &d, false }
}

// NeverOverdue tells [Client.Scheduled] that the job has no regular schedule, so that the servers never report it as overdue.
// Of this option and [OverdueAfter], the last applies. Other calls refuse it.
func NeverOverdue() Option {
	return func(o *acquireParams) { o.overdueAfter, o.neverOverdue = nil, true }
}

// TakeOver makes [Client.Scheduled] wait for another replica's run to end, and repeat it if it fails or its process dies.
// The job must be safe to repeat. Other calls refuse this option.
func TakeOver() Option { return func(o *acquireParams) { o.takeOver = true } }

var (
	spanSyntax = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^([01]?\d|2[0-3]):([0-5]\d)(?:-([01]?\d|2[0-3]):([0-5]\d))?$`)
	})
	zoneSyntax = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z]+(?:/[\w+-]+)+$`) })
)

// A writtenTime is a time or a range as At has it, in seconds since midnight.
type writtenTime struct {
	first, end int64
	isRange    bool
}

// newPeriods reads at. oncePer must be whole seconds.
func newPeriods(at string, oncePer time.Duration) (*periods, *Error) {
	p := &periods{length: int64(oncePer / time.Second)}
	words := strings.FieldsFunc(at, func(r rune) bool { return strings.ContainsRune(" \t\n\v\f\r", r) })
	switch {
	case len(words) == 0:
		return nil, fail(ErrInvalid, `Scheduled needs the option At, which says at what times the job is due, as in At("02:00 UTC"). `+
			`An interval timer passes At("any")`)
	case len(at) > maxAt:
		return nil, fail(ErrInvalid, "At is %d bytes long; the maximum is %d", len(at), maxAt)
	case strings.ContainsAny(at, "*@"):
		return nil, fail(ErrInvalid, `At takes no cron expression: write %s as days, times and a zone, as in "Mon-Fri 02:00 UTC"`, quote(at))
	case len(words) == 1 && lowerASCII(words[0]) == "any":
		return p, nil
	}
	index, times := findTimes(words)
	if times == nil {
		return nil, fail(ErrInvalid,
			`At must be "any", or have 24-hour times without blanks, as in "02:00 UTC" or "09:00-12:00,17:30 UTC", not %s`, quote(at))
	}
	for _, word := range words[:index] {
		if !p.days.add(lowerASCII(word)) {
			return nil, fail(ErrInvalid, `%s in At names no days, or repeats a kind: write at most one word each of months, dates `+
				`and weekdays, such as "Jan,Jul", "1st,last" and "Mon-Fri"`, quote(word))
		}
	}
	var err *Error
	if p.zone, err = loadZone(strings.Join(words[index+1:], " ")); err != nil {
		return nil, err
	}
	if p.days.isMisleading() {
		return nil, fail(ErrInvalid, `At needs at least seven dates beside a weekday, as in "1st-7th Mon" for the first Monday, not %s`, quote(at))
	}
	if p.spans, err = spansOf(times, p.length, p.days); err != nil {
		return nil, err
	}
	if p.days.isRare() {
		return nil, fail(ErrInvalid, "the days of At hardly ever come: correct %s", quote(strings.Join(words[:index], " ")))
	}
	return p, p.checkGaps()
}

// lowerASCII leaves other letters alone, because [strings.ToLower] turns some of them into ASCII.
func lowerASCII(word string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, word)
}

// findTimes returns the index of the word TIMES and its contents, which are nil if it is missing or malformed.
func findTimes(words []string) (index int, times []writtenTime) {
	index = slices.IndexFunc(words, func(word string) bool { return strings.Contains(word, ":") })
	if index < 0 || index+1 < len(words) && slices.Contains([]string{"am", "pm"}, lowerASCII(words[index+1])) {
		return index, nil
	}
	for _, part := range strings.Split(words[index], ",") {
		match := spanSyntax().FindStringSubmatch(part)
		if match == nil {
			return index, nil
		}
		first := secondsOf(match[1], match[2])
		written := writtenTime{first: first, end: first}
		if match[3] != "" {
			written.end, written.isRange = secondsOf(match[3], match[4]), true
		}
		times = append(times, written)
	}
	return index, times
}

// secondsOf converts the digits of a time of day.
func secondsOf(hourDigits, minuteDigits string) int64 {
	hour, _ := strconv.Atoi(hourDigits)
	minute, _ := strconv.Atoi(minuteDigits)
	return int64(hour*secondsPerHour + minute*60)
}

func loadZone(name string) (*time.Location, *Error) {
	if lowerASCII(name) == "utc" {
		return time.UTC, nil
	}
	if !zoneSyntax().MatchString(name) {
		return nil, fail(ErrInvalid,
			`the times of At must be followed by one time zone, UTC or a name with a slash, as in "02:00 Europe/Paris", not by %s`, quote(name))
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, fail(ErrInvalid, `the time zone %s of At is unknown: correct its name, install the package tzdata `+
			`(and tzdata-legacy for an old name), or import _ "time/tzdata"`, quote(name))
	}
	return zone, nil
}

func spansOf(times []writtenTime, length int64, days daySet) ([]span, *Error) {
	oncePer := time.Duration(length) * time.Second
	if len(times) == 1 && !times[0].isRange && length < secondsPerDay {
		if days[dates] != 0 {
			return nil, fail(ErrInvalid, `a single time in At repeats every oncePer, so the job would be due all day on its dates. `+
				`A monthly job has a oncePer of 24h. To repeat it, write a range, as in "1st 00:00-23:59 UTC"`)
		}
		if secondsPerDay%length != 0 {
			return nil, fail(ErrInvalid, `a single time in At repeats around the clock, so oncePer must divide a day, which %v does not. `+
				`List the times, or for an interval timer pass At("any")`, oncePer)
		}
		first := times[0].first % length
		return []span{{first, first + secondsPerDay - length}}, nil
	}
	for i, t := range times {
		if t.end < t.first || i > 0 && t.first <= times[i-1].end {
			return nil, fail(ErrInvalid, `the times of At must be in ascending order, as in "00:00-06:00,22:00-23:00" for a range across midnight`)
		}
	}
	spans := make([]span, len(times))
	for i, t := range times {
		if t.isRange && t.end-t.first < length {
			return nil, fail(ErrInvalid, "each range of At must be at least as long as oncePer (%v), at which it repeats", oncePer)
		}
		spans[i] = span{t.first, t.end - (t.end-t.first)%length}
	}
	return spans, nil
}

func (p *periods) checkGaps() *Error {
	withinDay := int64(math.MaxInt64)
	for i, next := range p.spans[1:] {
		withinDay = min(withinDay, next.first-p.spans[i].last)
	}
	spread := p.spans[len(p.spans)-1].last - p.spans[0].first
	if p.length <= min(withinDay, secondsPerDay-spread) { // It fits whatever the days are, so no call scans the years.
		return nil
	}
	if gap := min(withinDay, p.days.shortestGap()*secondsPerDay-spread); p.length > gap {
		return fail(ErrInvalid, `oncePer (%v) is longer than the shortest gap between the due times of At, which is %v. Lower oncePer. `+
			`A weekly or monthly job names its day in At, as in "Mon 02:00 UTC" or "1st 02:00 UTC"`,
			time.Duration(p.length)*time.Second, time.Duration(gap)*time.Second)
	}
	return nil
}
