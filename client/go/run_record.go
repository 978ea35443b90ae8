// The steps that read or change the record of a scheduled job, and their answers ("Runs" in docs/internals/protocol.md).

package loquet

import (
	"fmt"
	"math"
	"time"
)

// Kinds of steps.
const (
	stepBegin    = 1
	stepTakeOver = 2
	stepFinish   = 3
)

// Verdicts in an answer.
const (
	verdictOK           = 0
	verdictSucceeded    = 1
	verdictUnfinished   = 2
	verdictLater        = 3
	verdictNotHolder    = 4
	verdictClocksDiffer = 5
	verdictFull         = 6
)

// Statuses of a run. A failure and a cancellation have those that "loquet run" records for a failing command and SIGTERM.
const (
	statusSucceeded = 0
	statusFailed    = 1
	statusStopped   = 143
	statusNone      = 256
)

const (
	shortStepSize = 26
	longStepSize  = 42
	answerSize    = 39 // A later server may send more.
)

// The offset of a schedule that has no zone.
const noOffset = math.MinInt32

// A window holds the launches that belong to one run, and what a long step says of the schedule.
type window struct {
	from, to, launched, next int64  // in Unix milliseconds
	grace                    uint32 // in seconds
	offset                   int32  // likewise
}

func (w window) contains(launched int64) bool { return w.from <= launched && launched < w.to }

func (w window) step(kind, status byte) string {
	b := append(make([]byte, 0, longStepSize), kind, status)
	for _, ms := range [...]int64{w.from, w.to, w.launched, w.next} {
		b = wire.AppendUint64(b, uint64(ms))
	}
	return string(wire.AppendUint32(wire.AppendUint32(b, w.grace), uint32(w.offset)))
}

// A runAnswer is the verdict on a step, and the record after it.
type runAnswer struct {
	instance         uint64
	verdict          byte
	clock, launched  int64
	attempts, status int
	name             string // of the latest attempt's holder
}

// parseRunAnswer decodes an opRun frame without its key.
func parseRunAnswer(b []byte) *runAnswer {
	answer := b[20+int(b[17]):]
	address, name, _ := splitName(b[20 : len(b)-len(answer)])
	if name == "" {
		name = address
	}
	return &runAnswer{
		instance: wire.Uint64(b[9:]), verdict: answer[0], clock: int64(wire.Uint64(answer[1:])),
		launched: int64(wire.Uint64(answer[9:])), attempts: int(wire.Uint32(answer[33:])), status: int(wire.Uint16(answer[37:])), name: name,
	}
}

func (a *runAnswer) String() string {
	return printable(fmt.Sprintf("the run of %s by %s", time.UnixMilli(a.launched).UTC().Format(time.RFC3339), a.name))
}
