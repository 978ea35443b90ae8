// The frames of docs/internals/protocol.md: encodes requests, and says which responses fit them.

package loquet

import (
	"encoding/binary"
	"errors"
	"time"
)

// Opcodes; see docs/internals/protocol.md.
const (
	opGranted    = 'A'
	opBusy       = 'B'
	opCancel     = 'C'
	opInstance   = 'D'
	opError      = 'E'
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

const (
	minLevel      = 5 // the lowest feature level that the client works with
	runLevel      = 6
	linkLevel     = 7
	longStepLevel = 8
)

// Modes of a watch.
const (
	watchChanges = 0
	watchForced  = 1
	watchOnce    = 2
)

// The readiness in an INFO frame. Any other value means ready.
const (
	notReady     = 0
	readyExpired = 2 // ready, but the connection's certificate has expired
)

// The slot in the response to a check if the holder has none.
const noSlot = 65535

// Reasons in a FAILED frame.
const (
	reasonNoRight          = 1
	reasonRange            = 2
	reasonLevel            = 3
	reasonNoLeader         = 4
	reasonStopping         = 5
	reasonQuarantine       = 6
	reasonLockQuota        = 7
	reasonMaxKeys          = 8
	reasonMaxWaitersPerKey = 9
	reasonMaxWaiters       = 10
	reasonMaxStateBytes    = 11
	reasonMaxRequests      = 12
	reasonMaxWatches       = 13
	reasonSuperseded       = 14
	reasonSilent           = 15
	reasonOtherPool        = 16
	reasonNeedsList        = 17
)

// A FAILED response to an acquire with one of these reasons means the same as BUSY, and names the limit.
var limitReasons = map[byte]string{
	reasonLockQuota:        "this client's identity has reached its lock quota (lock_quota)",
	reasonMaxKeys:          "the server has reached its limit on keys (max_keys)",
	reasonMaxWaitersPerKey: "the key has reached its limit on waiters (max_waiters_per_key)",
	reasonMaxWaiters:       "the server has reached its limit on waiters (max_waiters)",
	reasonMaxStateBytes:    "the server has reached its limit on memory (max_state_bytes)",
	reasonMaxRequests:      "the connection has reached its limit on pending requests (max_requests)",
}

// Codes in an ERROR frame, other than those for malformed frames.
const (
	codeStopping     = 6
	codeNoLeader     = 7
	codeNoRight      = 9
	codeNeedsTLS     = 10
	codeCertificate  = 11
	codeOverQuota    = 12
	codeSingleServer = 14
)

// Ping nonces, which identify the purpose of a ping.
const (
	probeNonce = 0x6c6f717565743f33 // "loquet?3"
	listNonce  = 0x6c6f717565743f2b // "loquet?+", which says that the client has several endpoints
	watchNonce = 1
	callNonce  = 2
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
	mode        byte      // opWatch; for opDetails, the kind
	value       string    // opClaim, opPool and opLink; for opRun, the step
	claimID     *[16]byte // opClaim, opPool, opLink and opAbandon
	attempt     uint32    // likewise
	digest      uint64    // the pool of an acquire, or 0
	count       byte      // the number of slots that it asks for
	hasList     bool      // the server may ask for the pool's list
	list        string    // that list, once a server has asked for it; for opLink, the previous key
	token       uint64    // opCheck and opRun
	// minHold applies only to releases. While it lasts, the release is sent as a renewal for its rest.
	minHold *minHold
}

// A response is a frame from server to client.
type response struct {
	op     byte
	number uint64         // the number of the request; for opInstance, the instance ID
	key    string         // the key; for opError and opInfo, the text
	token  uint64         // a grant: the fencing token
	slot   uint16         // opCheck
	slots  []int          // opPool
	text   string         // opMismatch
	left   time.Duration  // opCheck: the remaining lease
	failed byte           // opFailed: the opcode of the request that failed
	code   byte           // opError: the code; opFailed: the reason; opInfo: nonzero if ready; opCheck: 1 if held
	level  byte           // opInfo: the feature level
	holder *HolderDetails // opDetails
	state  *State         // opWatch: the event
	run    *runAnswer     // opRun
}

func (a *response) isGrant() bool { return a.op == opGranted || a.op == opPool }

func (a *response) isHeld() bool { return a.code != 0 } // opCheck

// isForChain reports whether a can be the response to an acquire without a pool, or to a link.
func (a *response) isForChain() bool {
	return a.op == opGranted || a.op == opTimeout || a.op == opBusy || a.op == opFailed && (a.failed == opClaim || a.failed == opLink)
}

func (a *response) isForWatch() bool {
	return a.op == opWatch || a.op == opFailed && a.failed == opWatch
}

func (a *response) failsWith(reason byte) bool { return a.op == opFailed && a.code == reason }

func (a *response) asksForList() bool { return a.failsWith(reasonNeedsList) && a.failed == opPool }

// milliseconds rounds d up.
func milliseconds(d time.Duration) uint32 {
	return uint32((d + time.Millisecond - 1) / time.Millisecond)
}

func (q *requestFrame) appendTo(b []byte) []byte {
	b = append(b, q.op)
	switch q.op {
	case opWatch, opDetails:
		b = append(b, q.mode)
	case opCheck, opRun:
		b = wire.AppendUint64(b, q.token)
	case opClaim, opPool:
		b = wire.AppendUint32(b, milliseconds(q.wait))
		fallthrough
	case opLink:
		b = wire.AppendUint32(b, milliseconds(q.lease))
		b = wire.AppendUint16(b, q.limit)
	case opExtend, opExtendOnly:
		b = wire.AppendUint32(b, milliseconds(q.lease))
	}
	if q.op == opDetails {
		b = wire.AppendUint16(b, uint16(q.number))
	} else if q.op != opInfo {
		b = wire.AppendUint64(b, q.number)
	}
	if q.acquires() || q.op == opLink || q.op == opAbandon {
		b = wire.AppendUint32(append(b, q.claimID[:]...), q.attempt)
	}
	if q.acquires() {
		b = wire.AppendUint64(b, q.digest)
	}
	if q.op == opPool {
		var hasList byte
		if q.hasList {
			hasList = 1
		}
		b = append(b, q.count, hasList)
	}
	if q.op == opPool || q.op == opLink {
		b = wire.AppendUint16(b, uint16(len(q.list)))
		b = append(append(wire.AppendUint16(b, uint16(len(q.value))), q.list...), q.value...)
	} else if q.op == opClaim || q.op == opRun {
		b = append(wire.AppendUint16(b, uint16(len(q.value))), q.value...)
	}
	return append(append(b, q.key...), '\n')
}

func (q *requestFrame) acquires() bool { return q.op == opClaim || q.op == opPool }

// level returns the feature level that the request needs.
func (q *requestFrame) level() byte {
	if q.op == opRun {
		return runLevel
	}
	return minLevel
}

// reads reports whether the request asks for the state of a key, which needs the permission 'see'.
func (q *requestFrame) reads() bool { return q.op == opDetails || q.op == opWatch }

// changes reports whether the request can modify a lock or a run record. A request with token 0 cannot, because no
// holder has that token.
func (q *requestFrame) changes() bool {
	if q.op == opRun {
		return q.token != 0
	}
	return !q.reads() && q.op != opPing && q.op != opCheck && q.number != 0
}

// canShorten reports whether the request could shorten a lease if it were executed late.
func (q *requestFrame) canShorten() bool { return q.op == opExtend && q.number != 0 }

// matches reports whether a can be the response to q. The caller has already compared their numbers and keys.
func (q *requestFrame) matches(a *response) bool {
	switch {
	case a.asksForList():
		return q.op == opPool && q.hasList && q.list == ""
	case a.op == opFailed:
		return a.failed == q.op
	case a.op == opPool:
		return q.op == opPool && len(a.slots) == int(q.count) && ascendBelow(a.slots, int(q.limit))
	case a.op == opMismatch:
		return q.op == opPool
	case q.acquires() || q.op == opLink:
		return a.op == opGranted && q.op != opPool || a.op == opTimeout || a.op == opBusy
	case q.op == opExtend:
		return a.op == opRenewed || a.op == opNotHeld
	case q.op == opExtendOnly:
		return a.op == opRenewed || a.op == opExtendOnly || a.op == opNotHeld
	case q.op == opRelease:
		return a.op == opRelease || a.op == opNotHeld
	}
	return a.op == q.op
}

// ascendBelow reports whether slots are distinct, in ascending order and below limit.
func ascendBelow(slots []int, limit int) bool {
	for i := len(slots) - 1; i >= 0; i-- {
		if slots[i] >= limit {
			return false
		}
		limit = slots[i]
	}
	return true
}
