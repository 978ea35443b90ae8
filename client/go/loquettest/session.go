// Executes the request frames of docs/internals/protocol.md, and encodes their responses.

package loquettest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"regexp"
	"strings"
	"time"

	"loquet"
)

const (
	maxHolders   = 65535
	noSlot       = 65535
	maxLease     = time.Hour // the default of max_lease
	maxName      = 200       // bytes, including the address
	address      = "loquettest"
	featureLevel = 8
	probeNonce   = 0x6c6f717565743f33 // "loquet?3"

	watchChanges = 0
	watchOnce    = 2

	reasonRange      = 2
	reasonNoLeader   = 4
	reasonSuperseded = 14
	reasonOtherPool  = 16
	reasonNeedsList  = 17
	reasonNotLinked  = 18
)

// The opcodes that the client uses, and those of their responses.
const (
	opGranted    = 'A'
	opBusy       = 'B'
	opCancel     = 'C'
	opFailed     = 'F'
	opCheck      = 'H'
	opInfo       = 'I'
	opPool       = 'J'
	opRenewed    = 'K'
	opExtend     = 'L'
	opMismatch   = 'M'
	opNotHeld    = 'N'
	opWatch      = 'O'
	opPing       = 'P'
	opClaim      = 'Q'
	opRelease    = 'R'
	opTimeout    = 'T'
	opUnwatch    = 'U'
	opExtendOnly = 'X'
	opDetails    = 'Y'
	opAbandon    = 'Z'
	opLink       = 'n'
	opRun        = 'r'
)

// A request is a decoded frame from a client.
type request struct {
	op          byte
	number      uint64 // owner ID, token, nonce, holder index or watch ID
	key, value  string
	mode        byte
	wait, lease time.Duration
	limit       int
	attempt     attempt
	pool        pool
	hasList     bool
	previous    string // the key to which a link is bound
	token       uint64 // of a check or step
	step        step
}

// parseRequest decodes the frame at the start of b, and returns the bytes after it. The frames come from package loquet,
// so a malformed one is a bug and causes a panic.
func parseRequest(b []byte) (q request, rest []byte) {
	q, rest = request{op: b[0], limit: 1}, b[1:]
	take := func(size int) (value uint64) {
		for _, digit := range rest[:size] {
			value = value<<8 | uint64(digit)
		}
		rest = rest[size:]
		return value
	}
	milliseconds := func() time.Duration { return time.Duration(take(4)) * time.Millisecond }
	takeAttempt := func() {
		rest = rest[copy(q.attempt.claim[:], rest):]
		q.attempt.number = uint32(take(4))
	}
	switch q.op {
	case opClaim, opPool:
		q.wait, q.lease, q.limit, q.number = milliseconds(), milliseconds(), int(take(2)), take(8)
		takeAttempt()
		var listSize uint64
		if q.pool.digest = take(8); q.op == opPool {
			q.pool.size, q.pool.count, q.hasList, listSize = q.limit, int(take(1)), take(1) == 1, take(2)
		}
		end := listSize + take(2)
		q.pool.list, q.value, rest = string(rest[:listSize]), string(rest[listSize:end]), rest[end:]
	case opLink:
		q.lease, q.limit, q.number = milliseconds(), int(take(2)), take(8)
		takeAttempt()
		keySize := take(2)
		end := keySize + take(2)
		q.previous, q.value, rest = string(rest[:keySize]), string(rest[keySize:end]), rest[end:]
	case opAbandon:
		q.number = take(8)
		takeAttempt()
	case opCheck:
		q.token, q.number = take(8), take(8)
	case opRun:
		q.token, q.number = take(8), take(8)
		q.step = step{isLong: take(2) == longStepSize, kind: byte(take(1)), status: byte(take(1)), from: take(8), to: take(8), launched: take(8)}
		if q.step.isLong {
			q.step.next, _, q.step.offset = take(8), take(4), int32(take(4))
		}
	case opWatch:
		q.mode, q.number = byte(take(1)), take(8)
	case opExtend, opExtendOnly:
		q.lease, q.number = milliseconds(), take(8)
	case opRelease, opCancel, opPing, opUnwatch:
		q.number = take(8)
	case opDetails:
		q.mode, q.number = byte(take(1)), take(2)
	case opInfo:
	default:
		panic(fmt.Sprintf("loquettest: unknown opcode %q", q.op))
	}
	key, rest, _ := bytes.Cut(rest, []byte{'\n'})
	q.key = string(key)
	return q, rest
}

// send queues a response. The header fields must be integers of fixed size, or slices of them.
func (c *conn) send(op byte, key string, header ...any) {
	if c.broken {
		return
	}
	c.output.WriteByte(op)
	for _, field := range header {
		_ = binary.Write(&c.output, binary.BigEndian, field) // Writing to a buffer cannot fail.
	}
	c.output.WriteString(key + "\n")
	c.readable.Broadcast()
}

func (c *conn) fail(q request, reason byte) { c.send(opFailed, q.key, q.op, reason, q.number) }

// sendInfo reports whether the server is ready, if the client has sent the probe.
func (c *conn) sendInfo() {
	if c.isProbed {
		c.hasUnhandledInfo = true
		c.send(opInfo, address, byte(featureLevel), !c.server.unavailable)
	}
}

var lastWord = regexp.MustCompile(` [!-~]{1,12}$`)

// cutName shortens a name as a server does, before a short last word.
func cutName(name string) string {
	ending := lastWord.FindString(name)
	start := name[:min(len(name), maxName-len(address)-1)-len(ending)]
	return strings.TrimRight(strings.ToValidUTF8(start, ""), " ") + ending
}

func (c *conn) execute(q request) {
	t := &c.server.table
	switch {
	case q.op == opInfo:
		c.name = cutName(q.key)
	case q.op == opPing:
		if q.number == probeNonce {
			c.isProbed = true
			c.sendInfo()
		}
		c.send(opPing, "", q.number)
	case q.op == opCancel:
		t.cancel(q.key, func(w *waiter) bool { return w.conn == c && w.owner == q.number })
	case q.op == opUnwatch:
		delete(c.watches, q.number)
	case c.server.unavailable:
		c.fail(q, reasonNoLeader)
	case q.lease > maxLease:
		c.fail(q, reasonRange)
	case q.op == opClaim || q.op == opPool:
		c.acquire(q)
	case q.op == opLink:
		c.link(q)
	case q.op == opAbandon:
		t.abandon(q.key, q.attempt)
		c.send(opAbandon, q.key, q.number)
	case q.op == opWatch:
		c.watch(q)
	case q.op == opDetails:
		c.describe(q)
	case q.op == opCheck:
		c.check(q)
	case q.op == opRun:
		c.run(q)
	case q.op != opRelease:
		c.send(c.renew(q), q.key, q.number)
	case t.release(q.key, q.number):
		c.send(opRelease, q.key, q.number)
	default:
		c.send(opNotHeld, q.key, q.number)
	}
}

func (c *conn) acquire(q request) {
	if c.server.takeFailure(loquet.ErrBusy) {
		c.send(opBusy, q.key, q.number)
		return
	}
	lists := c.server.table.lists
	if q.pool.list != "" {
		lists[q.pool.digest] = q.pool.list
	}
	if q.pool.list = lists[q.pool.digest]; q.hasList && q.pool.list == "" {
		c.fail(q, reasonNeedsList)
		return
	}
	w := &waiter{
		name: c.name, value: q.value, limit: q.limit, pool: q.pool, lease: q.lease, conn: c, owner: q.number, attempt: q.attempt,
	}
	isLost := c.server.lostResponses > 0
	if isLost {
		c.server.lostResponses--
	}
	w.refuse = func(reason byte) {
		if reason == reasonOtherPool {
			c.send(opMismatch, q.key, q.number, uint16(0))
		} else {
			c.fail(q, reason)
		}
	}
	w.respond = func(h *holder) {
		switch {
		case isLost:
			c.broken = true
			c.readable.Broadcast()
		case h == nil:
			c.send(opTimeout, q.key, q.number)
		case q.op == opPool:
			c.send(opPool, q.key, h.token, q.number, uint16(2*len(h.slots)), h.slots)
		default:
			c.send(opGranted, q.key, h.token, q.number)
		}
	}
	c.server.table.acquire(q.key, w, q.wait)
}

// renew executes a renewal and returns the opcode of its response.
func (c *conn) renew(q request) byte {
	h := c.server.table.find(q.key, q.number)
	if h == nil {
		return opNotHeld
	}
	h.isRenewed = true
	if q.op == opExtendOnly && h.left() > q.lease {
		return opExtendOnly
	}
	c.server.table.startLease(q.key, h, q.lease)
	return opRenewed
}

func (c *conn) check(q request) {
	if h := c.server.table.find(q.key, q.token); h != nil {
		c.send(opCheck, q.key, q.number, true, uint32(max(h.left().Milliseconds(), 1)), h.lowestSlot())
	} else {
		c.send(opCheck, q.key, q.number, false, uint32(0), uint16(noSlot))
	}
}

func (c *conn) watch(q request) {
	c.sendEvent(q, c.server.table.lookUp(q.key))
	if q.mode != watchOnce {
		c.watches[q.number] = q
	}
}

func (c *conn) sendEvent(watch request, e *entry) {
	var name, value []byte
	if len(e.holders) > 0 {
		name, value = []byte(address+" "+e.holders[0].name), []byte(e.holders[0].value)
	}
	c.send(opWatch, watch.key, watch.number, c.server.instance, c.server.table.revision, uint16(len(e.holders)),
		byte(len(name)), uint16(len(value)), name, value)
}

// describe responds to a holder query.
func (c *conn) describe(q request) {
	e := c.server.table.lookUp(q.key)
	var name, items []byte
	var held, left int64
	if q.number < uint64(len(e.holders)) {
		h := e.holders[q.number]
		name, held, left = []byte(address+" "+h.name), time.Since(h.grantedAt).Milliseconds(), h.left().Milliseconds()
		for _, slot := range h.slots {
			item := h.pool.item(slot)
			items = append(append(binary.BigEndian.AppendUint16(items, slot), byte(len(item))), item...)
		}
	}
	limit := 0
	if len(e.holders) > 0 {
		limit = e.limit()
	}
	c.send(opDetails, q.key, uint16(q.number), uint16(len(e.holders)), uint16(limit), uint32(len(e.waiters)),
		uint64(held), uint32(max(left, 0)), uint16(0), byte(len(name)), byte(0), uint16(len(items)), name, items)
}
