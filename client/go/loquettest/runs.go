// The records of scheduled jobs ("Runs" in docs/internals/protocol.md). The fake server compares no clocks, keeps no past
// runs, and has room for every key.

package loquettest

import (
	"math"
	"time"
)

const (
	stepBegin  = 1
	stepFinish = 3

	verdictOK           = 0
	verdictSucceeded    = 1
	verdictUnfinished   = 2
	verdictLater        = 3
	verdictNotHolder    = 4
	verdictClocksDiffer = 5

	statusNone   = 256
	answerSize   = 39
	longStepSize = 42
	noOffset     = math.MinInt32
	hourMs       = 3_600_000
)

// A step reads or changes a runRecord. Its times are in Unix milliseconds.
type step struct {
	kind, status       byte
	from, to, launched uint64
	isLong             bool
	outlook
}

// An outlook is what a long step says of the schedule. A short step has no next run.
type outlook struct {
	next   uint64
	offset int32 // in seconds
}

func (o outlook) hasZone() bool { return o.next != 0 && o.offset != noOffset }

// A runRecord describes the latest run of a key. The zero value stands for no record.
type runRecord struct {
	launched, token uint64
	attempts        uint32
	status          uint16
	name            string
	outlook
}

// isRepeatedBy reports whether s would repeat this run in another zone ("Runs in another zone").
func (r *runRecord) isRepeatedBy(s step) bool {
	if !r.hasZone() || !s.hasZone() || r.launched >= s.from || r.next <= s.launched {
		return false
	}
	westward := int64(r.offset-s.offset) * 1000
	excess := westward - int64(s.launched-r.launched)
	gap, recordedGap := int64(s.next-s.launched), int64(r.next-r.launched)
	return excess >= 0 && (excess%gap == 0 || excess%recordedGap == 0) && (gap > hourMs || westward > 2*hourMs)
}

// apply executes a step and returns its verdict. h is the token's holder, or nil.
func (r *runRecord) apply(s step, token uint64, h *holder) byte {
	isThisRun := s.from <= r.launched && r.launched < s.to
	isOwn := isThisRun && r.token == token
	switch {
	case s.kind == stepFinish && !isOwn:
		return verdictNotHolder
	case s.kind == stepFinish:
		if r.status == statusNone {
			r.status = uint16(s.status)
		}
	case isThisRun && r.status == 0:
		return verdictSucceeded
	case r.launched >= s.to:
		return verdictLater
	case r.isRepeatedBy(s):
		return verdictClocksDiffer
	case h == nil || h.limit != 1 || h.pool.size > 0:
		return verdictNotHolder
	case isOwn && r.status == statusNone:
	case isOwn, isThisRun && s.kind == stepBegin:
		return verdictUnfinished
	default:
		if !isThisRun {
			*r = runRecord{launched: s.launched}
		}
		if s.isLong {
			r.outlook = s.outlook
		}
		r.token, r.attempts, r.status, r.name = token, r.attempts+1, statusNone, address+" "+h.name
	}
	return verdictOK
}

func (c *conn) run(q request) {
	r := c.server.runs[q.key]
	verdict := r.apply(q.step, q.token, c.server.table.find(q.key, q.token))
	if r.attempts > 0 {
		c.server.runs[q.key] = r
	}
	var unused uint64 // The client reads neither the last success nor the duration.
	c.send(opRun, q.key, q.number, c.server.instance, byte(len(r.name)), uint16(answerSize), []byte(r.name),
		verdict, time.Now().UnixMilli(), r.launched, unused, unused, r.attempts, r.status)
}

// Forget deletes the record of a scheduled job, so that the next call of [loquet.Client.Scheduled] runs it again. It reports
// whether there was one.
func (s *FakeServer) Forget(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, found := s.runs[key]
	delete(s.runs, key)
	return found
}
