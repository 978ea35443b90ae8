//go:build go1.25

// Tests the client's renewals on a fake clock, with responses that the fake server cannot give.

package loquettest

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loquet"
	"loquet/internal/inmemory"
)

// What a script can do with a renewal, besides responding with an opcode.
const (
	refuse = 'f' // as after max_lease was lowered
	deny   = 'd'
	ignore = '-'
	slow   = 's' // confirm after 7 s
)

const (
	opInstance    = 'D'
	reasonNoRight = 1
)

// A script is a server at feature level 6 that grants the key "k", and gives the next of its responses to each renewal. The
// last one repeats.
type script struct {
	began time.Time

	mu        sync.Mutex
	responses string
	renewals  []string // the time, opcode and lease of each
}

func (s *script) Holds(string, uint64) bool { return true }
func (s *script) FailsAcquire() bool        { return false }

func (s *script) Dial() net.Conn {
	client, server := net.Pipe()
	go func() {
		buffer := make([]byte, 4096)
		for n, err := server.Read(buffer); err == nil; n, err = server.Read(buffer) {
			for rest := buffer[:n]; len(rest) > 0; {
				var q request
				q, rest = parseRequest(rest)
				c := &conn{}
				if write := func() { c.output.WriteTo(server) }; s.respond(c, q) == slow {
					time.AfterFunc(7*time.Second, write)
				} else {
					write()
				}
			}
		}
	}()
	return client
}

func (s *script) respond(c *conn, q request) (response byte) {
	switch q.op {
	case opPing:
		if q.number == probeNonce {
			c.send(opInstance, "", uint64(7))
			c.send(opInfo, address, byte(6), true)
		}
		c.send(opPing, "", q.number)
	case opClaim:
		c.send(opGranted, q.key, uint64(1), q.number)
	case opExtend, opExtendOnly:
		switch response = s.record(q); response {
		case refuse:
			c.fail(q, reasonRange)
		case deny:
			c.fail(q, reasonNoRight)
		case slow:
			c.send(opRenewed, q.key, q.number)
		case ignore:
		default:
			c.send(response, q.key, q.number)
		}
	}
	return response
}

func (s *script) record(q request) byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.renewals = append(s.renewals, fmt.Sprintf("%g:%c%g", time.Since(s.began).Seconds(), q.op, q.lease.Seconds()))
	response := s.responses[0]
	if len(s.responses) > 1 {
		s.responses = s.responses[1:]
	}
	return response
}

func TestRenewals(t *testing.T) {
	const s = time.Second
	for _, row := range []struct {
		name, responses string
		lease, keep     time.Duration
		renew           time.Duration // if not 0, Renew is called with it right after the grant
		err             error         // of that call
		until           time.Duration
		want            string        // the renewals until then
		left            time.Duration // what is then left of the lock
	}{
		{"max_lease was lowered", "fK", 30 * s, 0, 0, nil, 14 * s, "10:X30 13:X30", 25 * s},
		{"slow response", "s", 30 * s, 0, 0, nil, 18 * s, "10:X30 15:X30", 18 * s},
		{"retries", "ddK", 30 * s, 0, 0, nil, 17 * s, "10:X30 13:X30 16:X30", 25 * s},
		{"retry of a long lease", "dK", 240 * s, 0, 0, nil, 71 * s, "60:X240 70:X240", 214 * s},
		{"invalid lease", "K", 30 * s, 0, -s, loquet.ErrInvalid, s, "", 25 * s},
		{"refused shorter lease", "dK", 30 * s, 5 * s, 6 * s, loquet.ErrDenied, 11 * s, "0:X6 10:X30", 25 * s},
		{"refused shortening", "XdK", 30 * s, 5 * s, 6 * s, loquet.ErrDenied, 11 * s, "0:X6 0:L6 10:X30", 25 * s},
		{"unanswered shorter lease", "-", 30 * s, 0, 20 * s, loquet.ErrUnknown, 6 * s, "0:X20", 20 * s},
		{"unanswered shortening", "X-", 30 * s, 0, s, loquet.ErrLost, s, "0:X1 0:L1", 0},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := &script{began: time.Now(), responses: row.responses}
				c := inmemory.NewClient(loquet.Config{}, server).(*loquet.Client)
				defer c.Close()
				lock, err := c.Acquire(t.Context(), "k", loquet.Lease(row.lease), loquet.KeepAtLeast(row.keep))
				if err == nil && row.renew != 0 {
					err = lock.Renew(t.Context(), row.renew)
				}
				if !errors.Is(err, row.err) {
					t.Fatalf("got %v, want %v", err, row.err)
				}
				time.Sleep(row.until - time.Since(server.began))
				server.mu.Lock()
				defer server.mu.Unlock()
				if got := strings.Join(server.renewals, " "); got != row.want || lock.Remaining() != row.left {
					t.Fatalf("got %q and %v left, want %q and %v", got, lock.Remaining(), row.want, row.left)
				}
			})
		})
	}
}
