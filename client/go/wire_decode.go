// Splits the input into the response frames of docs/internals/protocol.md, and decodes them.

package loquet

import (
	"bytes"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

const heldAt = 9 // the offset of the field held in the response to a check

var headerSize = [256]int{
	opGranted: 17, opTimeout: 9, opBusy: 9, opRelease: 9, opNotHeld: 9, opRenewed: 9,
	opPing: 9, opError: 2, opInfo: 3, opFailed: 11, opExtendOnly: 9, opInstance: 9, opWatch: 30,
	opAbandon: 9, opCheck: 16, opPool: 19, opMismatch: 11, opDetails: 29, opRun: 20,
}

// keyOffset returns the offset of the key in the response at the start of b, or a lower bound if the header is
// incomplete. It returns 0 for an unknown opcode or an invalid length.
func keyOffset(b []byte) int {
	size := headerSize[b[0]]
	if size == 0 || len(b) < size {
		return size
	}
	last := int(wire.Uint16(b[size-2:])) // Most headers with variable parts end with the length of the last one.
	switch op := b[0]; {
	case op == opWatch && last <= maxValue, op == opRun && answerSize <= last && last <= maxValue:
		return size + int(b[size-3]) + last
	case op == opDetails && last <= maxCount*(3+maxItem):
		return size + int(b[size-4]) + int(b[size-3]) + last
	case op == opPool && last <= 2*maxCount && last%2 == 0, op == opMismatch && last <= maxText:
		return size + last
	case op == opWatch || op == opDetails || op == opPool || op == opMismatch || op == opRun:
		return 0
	}
	return size
}

// splitResponses is a bufio.SplitFunc that yields valid response frames without their trailing line feed.
func splitResponses(b []byte, _ bool) (int, []byte, error) {
	if len(b) == 0 {
		return 0, nil, nil
	}
	op, offset, maximum := b[0], keyOffset(b), maxText
	if offset == 0 || looksLikeHTTP(b) {
		return 0, nil, errProtocol
	}
	if op == opPing || op == opInstance {
		maximum = 0
	}
	key, _, whole := bytes.Cut(b[min(offset, len(b)):], []byte{'\n'})
	hasKey := maximum > 0 && op != opError && op != opInfo
	hasInvalidKey := whole && hasKey && (len(key) == 0 || !utf8.Valid(key))
	if len(key) > maximum || hasInvalidKey {
		return 0, nil, errProtocol
	}
	if !whole {
		return 0, nil, nil
	}
	if op == opDetails && parseDetails(b[:offset]) == nil {
		return 0, nil, errProtocol
	}
	return offset + len(key) + 1, b[:offset+len(key)], nil
}

// "HTTP/1.1 400" starts like the result of a check, except for its field held. It may be too short for a whole one.
func looksLikeHTTP(b []byte) bool {
	return b[0] == opCheck && len(b) > heldAt && b[heldAt] > 1
}

// parseResponse decodes a frame returned by splitResponses.
func parseResponse(b []byte) response {
	offset := keyOffset(b)
	a := response{op: b[0], key: string(b[offset:])}
	switch a.op {
	case opGranted:
		a.token, a.number = wire.Uint64(b[1:]), wire.Uint64(b[9:])
	case opPool:
		a.token, a.number, a.slots = wire.Uint64(b[1:]), wire.Uint64(b[9:]), parseSlots(b[19:offset])
	case opMismatch:
		a.number, a.text = wire.Uint64(b[1:]), string(b[11:offset])
	case opCheck:
		a.number, a.code, a.slot = wire.Uint64(b[1:]), b[heldAt], wire.Uint16(b[14:])
		a.left = time.Duration(wire.Uint32(b[10:])) * time.Millisecond
	case opError:
		a.code = b[1]
	case opInfo:
		a.level, a.code = b[1], b[2]
	case opFailed:
		a.failed, a.code, a.number = b[1], b[2], wire.Uint64(b[3:])
	case opDetails:
		a.number, a.holder = uint64(wire.Uint16(b[1:])), parseDetails(b[:offset])
	case opWatch:
		a.number, a.state = wire.Uint64(b[1:]), parseState(b[:offset])
	case opRun:
		a.number, a.run = wire.Uint64(b[1:]), parseRunAnswer(b[:offset])
	default:
		a.number = wire.Uint64(b[1:])
	}
	return a
}

func parseSlots(b []byte) (slots []int) {
	for ; len(b) > 0; b = b[2:] {
		slots = append(slots, int(wire.Uint16(b)))
	}
	return slots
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

// parseDetails decodes an opDetails frame without its key. It returns nil if the items are malformed.
func parseDetails(b []byte) *HolderDetails {
	reasonAt := 29 + int(b[25])
	itemsAt := reasonAt + int(b[26])
	d := &HolderDetails{Holder: parseHolder(b, b[29:reasonAt]), Reservation: string(b[reasonAt:itemsAt])}
	for rest := b[itemsAt:]; len(rest) > 0; {
		if len(rest) < 3 || len(rest) < 3+int(rest[2]) {
			return nil
		}
		end := 3 + int(rest[2])
		d.Slots, d.Items, rest = append(d.Slots, int(wire.Uint16(rest))), append(d.Items, string(rest[3:end])), rest[end:]
	}
	if len(d.Slots) > maxCount || !ascendBelow(d.Slots, maxLimit) {
		return nil
	}
	if slices.Contains(d.Items, "") {
		d.Items = nil
	}
	return d
}

// parseHolder decodes the fields of an opDetails frame that make up a Holder.
func parseHolder(b, clientName []byte) Holder {
	address, name, remote := splitName(clientName)
	h := Holder{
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
