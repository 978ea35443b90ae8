// Tests the steps that the client never sends to the fake server.

package loquettest

import "testing"

func TestAShortStepKeepsTheScheduleOnlyIfItRepeatsTheRun(t *testing.T) {
	const dayMs, stepTakeOver = 24 * hourMs, 2
	h := &holder{limit: 1}
	short := func(due uint64) step { return step{kind: stepTakeOver, from: due, to: due + dayMs, launched: due} }
	long := func(due uint64, offset int32) step {
		s := short(due)
		s.isLong, s.outlook = true, outlook{next: s.to, offset: offset}
		return s
	}
	for due, want := range map[uint64]byte{dayMs: verdictClocksDiffer, 2 * dayMs: verdictOK} {
		var r runRecord
		r.apply(long(dayMs, 0), 1, h)
		r.apply(short(due), 2, h)
		if got := r.apply(long(due+hourMs, -3600), 3, h); got != want {
			t.Errorf("after a short step for %d, the verdict is %d", due, got)
		}
	}
}
