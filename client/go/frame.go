// Encodes and decodes the frames of docs/protocol.md.

package loquet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"time"
	"unicode/utf8"
)

// Opcodes; see docs/protocol.md.
const (
	opAcquire    = 'A'
	opBusy       = 'B'
	opCancel     = 'C'
	opInstance   = 'D'
	opError      = 'E'
	opFailed     = 'F'
	opSlot       = 'G'
	opCheck      = 'H'
	opInfo       = 'I'
	opRenew      = 'K'
	opExtend     = 'L'
	opNotHeld    = 'N'
	opWatch      = 'O'
	opPing       = 'P'
	opClaim      = 'Q'
	opRelease    = 'R'
	opShare      = 'S'
	opTimeout    = 'T'
	opUnwatch    = 'U'
	opValue      = 'V'
	opWho        = 'W'
	opExtendOnly = 'X'
	opAbandon    = 'Z'
)

// Modes of a watch.
const (
	watchChanges = 0
	watchForced  = 1
	watchOnce    = 2
)

// The readiness in an INFO frame once the connection's certificate has expired.
const readyExpired = 2

// The slot in the response to a check if the holder has none.
const noSlot = 65535

// Reasons in a FAILED frame.
const (
	reasonNoRight    = 1
	reasonRange      = 2
	reasonLevel      = 3
	reasonNoLeader   = 4
	reasonStopping   = 5
	reasonQuarantine = 6
	reasonWatches    = 13
	reasonSuperseded = 14
	reasonSilent     = 15
	reasonOtherPool  = 16
)

// A FAILED response to an acquire with one of these reasons means busy (B), and names the limit.
var limitReasons = map[byte]string{
	7:  "this client's identity has reached its lock quota (lock_quota)",
	8:  "the server has reached its limit on keys (max_keys)",
	9:  "the key has reached its limit on waiters (max_waiters_per_key)",
	10: "the server has reached its limit on waiters (max_waiters)",
	11: "the server has reached its limit on memory (max_state_bytes)",
	12: "the connection has reached its limit on pending requests (max_requests)",
}

// Codes in an ERROR frame, other than those for malformed frames.
const (
	codeStopping    = 6
	codeNoLeader    = 7
	codeNoRight     = 9
	codeNeedsTLS    = 10
	codeCertificate = 11
	codeOverQuota   = 12
)

// Ping nonces, which identify the purpose of a ping.
const (
	probeNonce  = 0x6c6f717565743f32 // "loquet?2"
	probe3Nonce = 0x6c6f717565743f33 // "loquet?3"
	watchNonce  = 1
	callNonce   = 2
)

var (
	wire        = binary.BigEndian
	errProtocol = errors.New("protocol error: is this the client port of a Loquet server?")
)

// A requestFrame is a frame from client to server.
type requestFrame struct {
	op          byte
	number      uint64 // owner ID, token, nonce, holder index or watch ID, depending on op
	key         string // the key; for opInfo, the client's name
	wait, lease time.Duration
	limit       uint16
	mode        byte      // opWatch
	value       string    // opValue and opClaim
	claimID     *[16]byte // opClaim and opAbandon
	attempt     uint32    // opClaim and opAbandon
	digest      uint64    // the pool of an acquire, or 0
	token       uint64    // opCheck
	// extend applies only to renewals. If it is nonzero and the server is at feature level 3, the renewal is sent as
	// opExtendOnly, with extend as its lease.
	extend time.Duration
}

// A response is a frame from server to client.
type response struct {
	op     byte
	number uint64        // the number of the request; for opInstance, the instance ID
	key    string        // the key; for opError and opInfo, the text
	token  uint64        // opAcquire and opSlot: the fencing token
	slot   uint16        // opSlot and opCheck
	left   time.Duration // opCheck: the remaining lease
	failed byte          // opFailed: the opcode of the request that failed
	code   byte          // opError: the code; opFailed: the reason; opInfo: nonzero if ready; opCheck: 1 if held
	level  byte          // opInfo: the feature level
	holder *Holder       // opWho: the holder
	state  *State        // opWatch: the event
}

func (a *response) isGrant() bool { return a.op == opAcquire || a.op == opSlot }

// units returns d as a whole number of units, rounded up.
func units(d, unit time.Duration) uint32 {
	return uint32((d + unit - 1) / unit)
}

func (q *requestFrame) appendTo(b []byte) []byte {
	b = append(b, q.op)
	switch q.op {
	case opAcquire:
		b = append(b, byte(units(q.wait, time.Second)), byte(units(q.lease, time.Second)))
	case opRenew:
		b = append(b, byte(units(q.lease, time.Second)))
	case opWatch:
		b = append(b, q.mode)
	case opCheck:
		b = wire.AppendUint64(b, q.token)
	case opShare, opValue, opClaim:
		b = wire.AppendUint32(b, units(q.wait, time.Millisecond))
		b = wire.AppendUint32(b, units(q.lease, time.Millisecond))
		b = wire.AppendUint16(b, q.limit)
	case opExtend, opExtendOnly:
		b = wire.AppendUint32(b, units(q.lease, time.Millisecond))
	}
	if q.op == opWho {
		b = wire.AppendUint16(b, uint16(q.number))
	} else if q.op != opInfo {
		b = wire.AppendUint64(b, q.number)
	}
	if q.op == opClaim || q.op == opAbandon {
		b = wire.AppendUint32(append(b, q.claimID[:]...), q.attempt)
	}
	if q.op == opClaim {
		b = wire.AppendUint64(b, q.digest)
	}
	if q.op == opValue || q.op == opClaim {
		b = append(wire.AppendUint16(b, uint16(len(q.value))), q.value...)
	}
	return append(append(b, q.key...), '\n')
}

func (q *requestFrame) acquires() bool {
	return q.op == opAcquire || q.op == opShare || q.op == opValue || q.op == opClaim
}

// reads reports whether the request asks for the state of a key, which needs the permission 'see'.
func (q *requestFrame) reads() bool { return q.op == opWho || q.op == opWatch }

// needs returns the feature level that the request needs and, for messages, the features of that level. The level is 0 if
// it is below 3; see isBasic.
func (q *requestFrame) needs() (level byte, features string) {
	switch {
	case q.digest != 0 || q.op == opCheck:
		return 4, "pools and token checks"
	case q.op == opValue || q.op == opWatch:
		return 3, "values and watches"
	}
	return 0, ""
}

// changes reports whether the request can modify a lock. A request with token 0 cannot, because no holder has that
// token.
func (q *requestFrame) changes() bool {
	return !q.reads() && q.op != opPing && q.op != opCheck && q.number != 0
}

// canShorten reports whether the request could shorten a lease if it were executed late.
func (q *requestFrame) canShorten() bool {
	return (q.op == opRenew || q.op == opExtend) && q.lease > 0 && q.number != 0
}

// isBasic reports whether every server version supports the request.
func (q *requestFrame) isBasic() bool {
	level, _ := q.needs()
	return q.op != opShare && q.op != opExtend && q.op != opWho && level == 0
}

// matches reports whether a can be the response to q. The caller has already compared their numbers and keys.
func (q *requestFrame) matches(a *response) bool {
	switch {
	case a.op == opFailed:
		return a.failed == q.op
	case a.op == opSlot:
		return q.digest != 0 && a.slot < q.limit
	case q.acquires():
		return a.op == opAcquire && q.digest == 0 || a.op == opTimeout || a.op == opBusy
	case q.op == opRenew || q.op == opExtend:
		return a.op == opRenew || a.op == opNotHeld
	case q.op == opExtendOnly:
		return a.op == opRenew || a.op == opExtendOnly || a.op == opNotHeld
	case q.op == opRelease:
		return a.op == opRelease || a.op == opNotHeld
	}
	return a.op == q.op
}

var headerSize = [256]int{
	opAcquire: 17, opTimeout: 9, opBusy: 9, opRelease: 9, opNotHeld: 9, opRenew: 9,
	opPing: 9, opError: 2, opInfo: 3, opFailed: 11, opWho: 24, opExtendOnly: 9, opInstance: 9, opWatch: 30,
	opAbandon: 9, opSlot: 19, opCheck: 16,
}

// keyOffset returns the offset of the key in the response at the start of b, or a lower bound if the header is
// incomplete. It returns 0 for an unknown opcode or an overlong value.
func keyOffset(b []byte) int {
	size := headerSize[b[0]]
	if b[0] == opWho && len(b) >= size {
		size += int(b[size-1])
	}
	if b[0] == opWatch && len(b) >= size {
		nameSize, valueSize := int(b[size-3]), int(wire.Uint16(b[size-2:]))
		if valueSize > maxValue {
			return 0
		}
		size += nameSize + valueSize
	}
	return size
}

// splitResponses is a bufio.SplitFunc that yields valid response frames without their trailing line feed.
func splitResponses(b []byte, _ bool) (int, []byte, error) {
	if len(b) == 0 {
		return 0, nil, nil
	}
	op, offset, maximum := b[0], keyOffset(b), maxText
	// "HTTP/1.1 400" starts like the result of a check, except for its field held. It may be too short for a whole one.
	if offset == 0 || op == opCheck && len(b) > 9 && b[9] > 1 {
		return 0, nil, errProtocol
	}
	if op == opPing || op == opInstance {
		maximum = 0
	}
	key, _, whole := bytes.Cut(b[min(offset, len(b)):], []byte{'\n'})
	hasKey := maximum > 0 && op != opError && op != opInfo
	if len(key) > maximum || whole && hasKey && (len(key) == 0 || !utf8.Valid(key)) {
		return 0, nil, errProtocol
	}
	if !whole {
		return 0, nil, nil
	}
	return offset + len(key) + 1, b[:offset+len(key)], nil
}

// parseResponse decodes a frame returned by splitResponses.
func parseResponse(b []byte) response {
	offset := keyOffset(b)
	a := response{op: b[0], key: string(b[offset:])}
	switch a.op {
	case opAcquire:
		a.token, a.number = wire.Uint64(b[1:]), wire.Uint64(b[9:])
	case opSlot:
		a.token, a.number, a.slot = wire.Uint64(b[1:]), wire.Uint64(b[9:]), wire.Uint16(b[17:])
	case opCheck:
		a.number, a.code, a.slot = wire.Uint64(b[1:]), b[9], wire.Uint16(b[14:])
		a.left = time.Duration(wire.Uint32(b[10:])) * time.Millisecond
	case opError:
		a.code = b[1]
	case opInfo:
		a.level, a.code = b[1], b[2]
	case opFailed:
		a.failed, a.code, a.number = b[1], b[2], wire.Uint64(b[3:])
	case opWho:
		a.number, a.holder = uint64(wire.Uint16(b[1:])), parseHolder(b[:offset])
	case opWatch:
		a.number, a.state = wire.Uint64(b[1:]), parseState(b[:offset])
	default:
		a.number = wire.Uint64(b[1:])
	}
	return a
}

// splitName returns the parts of a client name as a server reports it.
func splitName(b []byte) (address, name, remote string) {
	names, remote, _ := strings.Cut(string(b), "  ")
	address, name, _ = strings.Cut(names, " ")
	return address, name, remote
}

func parseState(b []byte) *State {
	s := &State{Instance: wire.Uint64(b[9:]), Revision: wire.Uint64(b[17:]), Holders: int(wire.Uint16(b[25:]))}
	if s.Holders > 0 {
		valueAt := 30 + int(b[27])
		s.Leader = &Leader{Value: string(b[valueAt:])}
		s.Leader.Address, s.Leader.Name, s.Leader.RemoteAddress = splitName(b[30:valueAt])
	}
	return s
}

func parseHolder(b []byte) *Holder {
	address, name, remote := splitName(b[24:])
	h := &Holder{
		Name:    name,
		Address: address,
		Held:    -1,
		Left:    time.Duration(wire.Uint32(b[19:])) * time.Millisecond,
		Holders: int(wire.Uint16(b[3:])),
		Limit:   int(wire.Uint16(b[5:])),
		Waiters: int(wire.Uint32(b[7:])),

		RemoteAddress: remote,
	}
	// ms is how long the lock has been held. Values from 2^43 up do not fit in a Duration and are ignored. This
	// includes the maximum uint64, which the server sends if it does not know.
	if ms := wire.Uint64(b[11:]); ms < 1<<43 {
		h.Held = time.Duration(ms) * time.Millisecond
	}
	return h
}
