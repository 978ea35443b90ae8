// Tests due times against the table that all clients share.

package loquet

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestDueTimesAreThoseOfTheSharedTable(t *testing.T) {
	text, err := os.ReadFile("../../tests/clients/due_times.txt")
	rows := regexp.MustCompile(`(?m)^"(.*)" +(\d+)(.*)$`).FindAllStringSubmatch(string(text), -1)
	if len(rows) < 50 {
		t.Fatal(len(rows), err)
	}
	for _, row := range rows {
		oncePer, _ := time.ParseDuration(row[2] + "s")
		fields := strings.Fields(row[3])
		p, failure := newPeriods(row[1], oncePer)
		if (failure != nil) != (len(fields) == 0) {
			t.Errorf("%s: the error is %v", row[0], failure)
		} else if failure == nil {
			call, _ := time.Parse(time.RFC3339, fields[0])
			due, _ := time.Parse(time.RFC3339, fields[1])
			next, _ := time.Parse(time.RFC3339, fields[2])
			lead, _ := time.ParseDuration(fields[3] + "s")
			if got := p.around(call); got != (window{due.Add(-lead).UnixMilli(), next.Add(-lead).UnixMilli(), due.UnixMilli()}) {
				t.Errorf("%s: got %v", row[0], got)
			}
		}
	}
}
