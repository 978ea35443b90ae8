// Tests the frame codec against the golden vectors in tests/unit/golden.

package loquet

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"
)

// A vector is a golden test vector from tests/unit/golden.
type vector struct {
	Name, Hex string
	Error     int
	Frame     *goldenFrame
}

type goldenFrame struct {
	Op, Failed, Owner, Token, Nonce, Number, Instance, Held, Name, Key, Text string
	ID, Revision, Value, Claim, Pool, List, Previous, Reservation            string

	Code, Level, Ready, Reason, Mode, Kind, Count byte
	Limit, Index, Holders, Waiters                int
	Slot                                          uint16
	Slots                                         []int
	Items                                         []string
	HasList                                       byte `json:"has_list"`
	IsHeld                                        byte `json:"is_held"`
	Attempt                                       uint32
	Left                                          time.Duration
	Wait                                          time.Duration `json:"wait_ms"`
	Lease                                         time.Duration `json:"lease_ms"`
}

// vectors returns those of one direction, except for the frames with the unused opcodes.
func vectors(t *testing.T, direction, unused string) (all []vector) {
	paths, _ := filepath.Glob("../../tests/unit/golden/" + direction + "*.json")
	for _, path := range paths {
		if strings.HasSuffix(path, "_runs.json") { // only the command line sends runs
			continue
		}
		var file struct{ Vectors []vector }
		text, err := os.ReadFile(path)
		ok(t, err)
		ok(t, json.Unmarshal(text, &file))
		for _, v := range file.Vectors {
			if b, _ := hex.DecodeString(v.Hex); len(b) == 0 || strings.IndexByte(unused, b[0]) < 0 {
				all = append(all, v)
			}
		}
	}
	if len(all) < 50 {
		t.Fatalf("only %d vectors in %v", len(all), paths)
	}
	return all
}

// u64 parses a hexadecimal field. A missing field yields 0.
func u64(digits string) uint64 {
	n, _ := strconv.ParseUint(digits, 16, 64)
	return n
}

func (f *goldenFrame) value() string {
	value, _ := hex.DecodeString(f.Value)
	return string(value)
}

func (f *goldenFrame) number() uint64 {
	if f.ID+f.Owner != "" {
		return u64(f.ID + f.Owner)
	}
	return u64(f.Token+f.Nonce+f.Number+f.Instance) + uint64(f.Index)
}

func (f *goldenFrame) response() response {
	a := response{op: f.Op[0], number: f.number(), key: f.Key + f.Text, code: f.Code + f.Ready + f.Reason, level: f.Level}
	switch a.op {
	case 'A', 'J':
		a.token, a.slots = u64(f.Token), f.Slots
	case 'M':
		a.key, a.text = f.Key, f.Text
	case 'H':
		a.code, a.left, a.slot = f.IsHeld, f.Left*time.Millisecond, f.Slot
	case 'F':
		a.failed = f.Failed[0]
	case 'O':
		a.state = &State{Holders: f.Holders, Instance: u64(f.Instance), Revision: u64(f.Revision)}
		if f.Holders > 0 {
			names, remote, _ := strings.Cut(f.Name, "  ")
			a.state.Leader = &Leader{Value: f.value(), RemoteAddress: remote}
			a.state.Leader.Address, a.state.Leader.Name, _ = strings.Cut(names, " ")
		}
	case 'Y':
		a.holder = &HolderDetails{Reservation: f.Reservation, Slots: append([]int(nil), f.Slots...)}
		if len(f.Items) > 0 && f.Items[0] != "" {
			a.holder.Items = f.Items
		}
		a.holder.Holder = Holder{Held: -1, Left: f.Left * time.Millisecond, Holders: f.Holders, Limit: f.Limit, Waiters: f.Waiters}
		a.holder.Address, a.holder.Name, _ = strings.Cut(f.Name, " ")
		if strings.HasPrefix(f.Held, "000000") {
			a.holder.Held = time.Duration(u64(f.Held)) * time.Millisecond
		}
	}
	return a
}

func decode(from io.Reader) (all []response, err error) {
	scanner := bufio.NewScanner(from)
	for scanner.Split(splitResponses); scanner.Scan(); {
		all = append(all, parseResponse(scanner.Bytes()))
	}
	return all, scanner.Err()
}

func TestGoldenRequests(t *testing.T) {
	for _, v := range vectors(t, "requests", "AKSVW") {
		if f := v.Frame; f != nil {
			q := requestFrame{
				op: f.Op[0], number: f.number(), key: f.Key + f.Text, limit: uint16(f.Limit), mode: f.Mode + f.Kind, value: f.value(),
				wait: f.Wait * time.Millisecond, lease: f.Lease * time.Millisecond,
			}
			q.claimID, q.attempt, q.digest, q.token = new([16]byte), f.Attempt, u64(f.Pool), u64(f.Token)
			q.count, q.hasList, q.list = f.Count, f.HasList == 1, f.List+f.Previous
			_, err := hex.Decode(q.claimID[:], []byte(f.Claim))
			ok(t, err)
			if got := hex.EncodeToString(q.appendTo(nil)); got != v.Hex {
				t.Errorf("%s: got %s, want %s", v.Name, got, v.Hex)
			}
		}
	}
}

func TestGoldenResponses(t *testing.T) {
	for _, v := range vectors(t, "answers", "GW") {
		b, err := hex.DecodeString(v.Hex)
		ok(t, err)
		var want []response
		if v.Frame != nil { // Decode the frame twice in a row to check that it ends at the right byte.
			b, want = append(b, b...), []response{v.Frame.response(), v.Frame.response()}
		}
		for _, from := range []io.Reader{bytes.NewReader(b), iotest.OneByteReader(bytes.NewReader(b))} {
			if got, err := decode(from); !reflect.DeepEqual(got, want) || (err != nil) != (v.Error != 0) {
				t.Errorf("%s: got %+v and %v, want %+v and error %d", v.Name, got, err, want, v.Error)
			}
		}
	}
}

func TestAnHTTPResponseIsNoCheck(t *testing.T) {
	if got, err := decode(strings.NewReader("HTTP/1.1 400 Bad Request\r\n")); got != nil || err != errProtocol {
		t.Fatal(got, err)
	}
}

func TestMalformedSlotsAreRefused(t *testing.T) {
	grant, details := "J1234567812345678", "Y"+strings.Repeat("\x00", 26)
	for _, frame := range []string{
		grant + "\x00\x01", grant + "\x00\x82", "M12345678\x04\x01", details + "\x40\x81",
		details + "\x00\x02\x00\x00k\n", details + "\x00\x04\x00\x00\x02ak\n", details + "\x00\x06\x00\x01\x00\x00\x01\x00k\n",
	} {
		if got, err := decode(strings.NewReader(frame)); got != nil || err != errProtocol {
			t.Errorf("%q: got %v and %v", frame, got, err)
		}
	}
}

func FuzzResponses(f *testing.F) {
	f.Add([]byte("I\x06\x01node\nPloquet?3\nA1234567812345678key\nFQ\x0412345678k\nE\x06bye\n"))
	f.Add([]byte("O123456781234567812345678\x00\x01\x03\x00\x02a b\nvkey\n"))
	f.Add([]byte("H12345678\x01123412key\n"))
	f.Add([]byte("J1234567812345678\x00\x041213k\nM12345678\x00\x01tk\nY121212123412345678123412\x01\x01\x00\x04nr12\x01ik\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		whole, wholeErr := decode(bytes.NewReader(b))
		pieces, piecesErr := decode(iotest.OneByteReader(bytes.NewReader(b)))
		if !reflect.DeepEqual(whole, pieces) || wholeErr != piecesErr {
			t.Fatalf("%q gives %v (%v) at once, and %v (%v) byte by byte", b, whole, wholeErr, pieces, piecesErr)
		}
	})
}
