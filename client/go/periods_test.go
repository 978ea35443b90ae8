// Tests due times against the table that all clients share.

package loquet

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestDueTimesAreThoseOfTheSharedTable(t *testing.T) {
	text, err := os.ReadFile("../../tests/clients/due_times.txt")
	rows := regexp.MustCompile(`(?m)^"(.*)" +(\d+)(.*)$`).FindAllStringSubmatch(string(text), -1)
	if len(rows) < 500 {
		t.Fatal(len(rows), err)
	}
	for _, row := range rows {
		oncePer, _ := time.ParseDuration(row[2] + "s")
		fields := strings.Fields(row[3])
		p, failure := newPeriods(row[1], oncePer)
		if fields[0] == "refused" {
			failsWith(t, failure.withKey("k"), strings.Join(fields[1:], " "), ErrInvalid)
			continue
		}
		ok(t, failure.withKey("k"))
		call, _ := time.Parse(time.RFC3339, fields[0])
		due, _ := time.Parse(time.RFC3339, fields[1])
		next, _ := time.Parse(time.RFC3339, fields[2])
		lead, _ := time.ParseDuration(fields[3] + "s")
		offset, _ := strconv.Atoi(fields[4])
		want := window{
			from: due.Add(-lead).UnixMilli(), to: max(next.Add(-lead).UnixMilli(), due.UnixMilli()+1),
			launched: due.UnixMilli(), next: next.UnixMilli(), offset: int32(offset),
		}
		if got := p.around(call); got != want {
			t.Errorf("%s: got %v", row[0], got)
		}
	}
}

func TestASkippedTimeBetweenTwoMinutesIsDueWhenTheClocksJump(t *testing.T) {
	p, failure := newPeriods("01:00-05:00 Europe/Berlin", 4230*time.Second)
	ok(t, failure.withKey("k"))
	if jump := time.Date(2026, 3, 29, 1, 0, 0, 0, time.UTC); p.around(jump).launched != jump.UnixMilli() {
		t.Fatal(p.around(jump))
	}
}

func TestRefusalsOfAtNameTheirRemedy(t *testing.T) {
	for at, text := range map[string]string{
		"02:00": "time zone", "02:00 US/Atlantis": "tzdata-legacy", "frİ 02:00 UTC": "names no days", "02:00\u00a0UTC": "24-hour",
		"09:00,17:30 UTC": "which is 8h30m0s",
	} {
		_, failure := newPeriods(at, day)
		failsWith(t, failure.withKey("k"), text, ErrInvalid)
	}
}

// FuzzAt checks that every schedule which is accepted gives a step that a server accepts, for a window with the call in it.
func FuzzAt(f *testing.F) {
	for _, at := range []string{"any", "02:00 UTC", "Mon-Fri 01:00-03:00,9:00 Europe/Berlin", "Feb 29th,last 23:59 America/Havana"} {
		f.Add(at, uint32(899), uint32(1774746000))
	}
	f.Fuzz(func(t *testing.T, at string, seconds, call uint32) {
		p, failure := newPeriods(at, time.Duration(seconds%(366*secondsPerDay)+1)*time.Second)
		if failure != nil {
			return
		}
		began := time.Unix(int64(call)+1, 0)
		if w := p.around(began); !w.contains(w.launched) || !w.contains(began.UnixMilli()) || w.next < w.to {
			t.Fatal(w)
		}
	})
}
