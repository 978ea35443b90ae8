// Tests values, observers and early notice against a real server. The conformance suite covers faults.

package loquet

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestAValueKeepsItsBytesAndPrintsSafely(t *testing.T) {
	c, _ := setUp(t)
	value := make([]byte, maxValue)
	for i := range value {
		value[i] = byte(i)
	}
	copy(value, "\u202e")
	option, want := Value(value), string(value)
	clear(value)
	acquire(t, c, "k", option, Shared())
	acquire(t, c, "k", Value("second"), Shared())
	state, err := c.Election("k").Leader(background)
	if ok(t, err); state.Holders != 2 || *state.Leader != (Leader{Name: "the tester", Address: "127.0.0.1", Value: want}) {
		t.Fatal(state)
	}
	state.Leader.Name = "\x1b[2J"
	if text := fmt.Sprintf("%v %+v", state, state.Leader); printable(text) != text || !strings.Contains(text, "and 1 more") {
		t.Fatalf("%q", text)
	}
}

func TestInvalidElections(t *testing.T) {
	c, _ := setUp(t)
	_, err := c.Election("k").Campaign(background, strings.Repeat("v", maxValue+1))
	failsWith(t, err, "value is 1025 bytes long", ErrInvalid)
	for text, e := range map[string]*Election{"key must": c.Election(""), "lease must": c.Election("k", Lease(0))} {
		_, err := e.Leader(background)
		failsWith(t, err, text, ErrInvalid)
		failsWith(t, e.Run(background, "v", nil), text, ErrInvalid)
		failsWith(t, e.Observe(background).Err(), text, ErrInvalid)
	}
}

func TestAnObserverSaysWhyItEnded(t *testing.T) {
	c, _ := setUp(t)
	e, enough := c.Election("k"), fmt.Errorf("enough")
	canceled, cancel := context.WithCancelCause(background)
	expiring, stop := context.WithTimeout(background, 50*time.Millisecond)
	defer stop()
	first, second, third := e.Observe(canceled), e.Observe(expiring), e.Observe(background)
	receive(t, first.States())
	ok(t, first.Err())
	cancel(enough)
	ended := func(o *Observer) error {
		for receive(t, o.States()).Instance != 0 {
		}
		return o.Err()
	}
	failsWith(t, ended(first), "enough", context.Canceled, enough)
	failsWith(t, ended(second), "deadline", context.DeadlineExceeded)
	failsWith(t, ended(e.Observe(canceled)), "enough", context.Canceled)
	c.Close()
	failsWith(t, ended(third), "closed", ErrClosed)
	failsWith(t, ended(e.Observe(background)), "closed", ErrClosed)
}

func TestASlowObserverDoesNotMissAReset(t *testing.T) {
	c, server := setUp(t)
	o := c.Election("k").Observe(background)
	before := receive(t, o.States())
	server.kill()
	serve(t, "--listen", c.router.servers[0].String())
	has := func(holds func(*State) bool) bool {
		return eventually(timeout, func() bool {
			c.router.mu.Lock()
			defer c.router.mu.Unlock()
			return holds(o.last)
		})
	}
	has(func(s *State) bool { return s.Instance != before.Instance })
	acquire(t, c, "k", Value("new"))
	has(func(s *State) bool { return s.Holders == 1 })
	if after := receive(t, o.States()); before.Reset || !after.Reset || after.Leader.Value != "new" {
		t.Fatal(before, after)
	}
}

func TestEarlyNoticeLeavesNothingBehind(t *testing.T) {
	c, _ := setUp(t)
	taken, released := acquire(t, c, "taken", Lease(200*time.Second)), acquire(t, c, "released")
	watching := func(n int) bool {
		return eventually(timeout, func() bool {
			c.router.mu.Lock()
			defer c.router.mu.Unlock()
			conn := c.router.conns[immediateClass][0]
			return len(c.router.watches) == n && len(conn.watches) == n && conn.isQuiet()
		})
	}
	if !watching(2) {
		t.Fatal("the locks are not watched, or their watches keep the connection from being written directly")
	}
	ok(t, released.Release())
	if got := c.router.call(background, requestFrame{op: opRelease, number: taken.Token(), key: "taken"}); got.op != opRelease {
		t.Fatal(got.err)
	}
	receive(t, taken.Context().Done())
	if failsWith(t, taken.Err(), "another client released it", ErrNotHeld); !watching(0) {
		t.Fatal("a watch remains")
	}
}

// Otherwise each grant to another reader would cause a renewal.
func TestAnAdoptedLockWatchesOnlyForForcedReleases(t *testing.T) {
	c, _ := setUp(t)
	adopted, err := c.Adopt(background, "k", acquire(t, c, "k", Shared(), NoRenewal()).Token())
	if ok(t, err); c.router.notice.newWatch(adopted.lockState).mode != watchForced {
		t.Fatal("the lock watches every change")
	}
}
