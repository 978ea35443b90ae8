// Tests the frames that the fake server sends.

package loquettest

import (
	"slices"
	"testing"
)

func TestEventsByWatchMode(t *testing.T) {
	var counts []int
	for mode := byte(0); mode < 3; mode++ {
		s := NewFakeServer(t)
		c := transport{s}.Dial().(*conn)
		c.execute(request{op: 'O', key: "k", mode: mode})
		counts = append(counts, 0)
		count := func() {
			if c.output.Len() > 0 {
				counts[mode]++
			}
			c.output.Reset()
		}
		count()
		s.Hold("k")
		count()
		s.ForceRelease("k")
		count()
		s.ForceRelease("k") // The key is free, so nothing changes.
		count()
	}
	if !slices.Equal(counts, []int{3, 2, 1}) {
		t.Fatal(counts)
	}
}
