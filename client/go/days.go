// The DAYS of the option At ("Due times" in docs/internals/protocol.md). A day is a number that counts from 1970.

package loquet

import (
	"math"
	"math/bits"
	"slices"
	"strings"
	"time"
)

const (
	// The years from 2021 to 2028, in which a schedule must be due twice, and which give its shortest gap.
	firstSampleDay, endSampleDay = 18628, 21550

	lastDate = 31 // the number of the date "last"
	thursday = 3  // the number of the weekday on which 1970 began
)

// The kinds of words in DAYS.
const (
	months = iota
	dates
	weekdays
)

var dayNames = [...][]string{
	months: {"january", "february", "march", "april", "may", "june", "july", "august", "september", "october", "november", "december"},
	dates: {
		"1st", "2nd", "3rd", "4th", "5th", "6th", "7th", "8th", "9th", "10th", "11th", "12th", "13th", "14th", "15th", "16th",
		"17th", "18th", "19th", "20th", "21st", "22nd", "23rd", "24th", "25th", "26th", "27th", "28th", "29th", "30th", "31st", "last",
	},
	weekdays: {"monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"},
}

// A daySet has, for each kind, a bit for every name that its word lists. A kind without a word allows every day.
type daySet [len(dayNames)]uint32

// add reads a word in lower case. It returns false if the word names no days, or repeats a kind.
func (d *daySet) add(word string) bool {
	for kind := range d {
		if listed := readDayList(kind, word); listed != 0 && d[kind] == 0 {
			d[kind] = listed
			return true
		}
	}
	return false
}

// readDayList returns the bits of a word, or 0 if it is no list of that kind.
func readDayList(kind int, word string) (listed uint32) {
	names := dayNames[kind]
	numberOf := func(text string) int {
		return slices.IndexFunc(names, func(name string) bool { return text == name || kind != dates && text == name[:3] })
	}
	for _, part := range strings.Split(word, ",") {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, last := numberOf(from), numberOf(to)
		if first < 0 || last < 0 {
			return 0
		}
		for listed |= 1 << last; first != last; first = (first + 1) % len(names) {
			listed |= 1 << first
		}
	}
	return listed
}

func (d *daySet) allows(kind int, number int64) bool { return d[kind] == 0 || d[kind]>>number&1 == 1 }

// isMisleading is true of "1st Mon", which looks like the first Monday, but would match only a 1st that is a Monday.
func (d *daySet) isMisleading() bool {
	return d[weekdays] != 0 && d[dates] != 0 && bits.OnesCount32(d[dates]) < 7
}

func (d *daySet) isRare() bool {
	return d.seekUntil(d.seekUntil(firstSampleDay, 1, endSampleDay)+1, 1, endSampleDay) >= endSampleDay
}

// shortestGap returns the fewest days from one match to the next. d must not be rare.
func (d *daySet) shortestGap() int64 {
	end := int64(endSampleDay)
	if d[months] == 0 && d[dates] == 0 {
		end = firstSampleDay + 14 // Two weeks show every gap between weekdays.
	}
	gap, match := int64(math.MaxInt64), d.seek(firstSampleDay, 1)
	for next := d.seek(match+1, 1); next < end; next = d.seek(match+1, 1) {
		gap, match = min(gap, next-match), next
	}
	return gap
}

// seek returns the nearest match in the direction step, which is 1 or -1, beginning with from itself. d must not be rare.
func (d *daySet) seek(from, step int64) int64 { return d.seekUntil(from, step, math.MaxInt64) }

// seekUntil is like seek, but gives up at end, and then returns a day that is no earlier.
func (d *daySet) seekUntil(at, step, end int64) int64 {
	for *d != (daySet{}) && at < end {
		year, month, date := time.Unix(at*secondsPerDay, 0).UTC().Date()
		first, last := at-int64(date-1), time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Unix()/secondsPerDay
		for isMonth := d.allows(months, int64(month-1)); first <= at && at <= last; at += step {
			if isMonth && (d.allows(dates, at-first) || at == last && d.allows(dates, lastDate)) &&
				d.allows(weekdays, modulo(at+thursday, 7)) {
				return at
			}
		}
	}
	return at
}

func modulo(value, divisor int64) int64 { return (value%divisor + divisor) % divisor }
