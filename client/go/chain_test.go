// Tests links against a real server. The conformance suite covers responses that such a server rarely or never sends.

package loquet

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

func beginSet(c *Client, keys []string, options ...Option) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := c.LockAll(background, keys, options...)
		result <- err
	}()
	return result
}

func TestTheFreeKeysOfASetTakeOneWrite(t *testing.T) {
	_, c, first, _ := setUpRoutes(t)
	keys := make([]string, maxKeys)
	for i := range keys {
		keys[i] = fmt.Sprintf("%0*d", maxText, i)
	}
	first.takeWritten()
	set, err := c.LockAll(background, keys, Value(bytes.Repeat([]byte{'v'}, maxValue)))
	ok(t, err)
	if written := strings.ReplaceAll(first.takeWritten(), "P", ""); len(written) > 1 || len(set.Tokens()) != maxKeys {
		t.Fatalf("%d keys took the writes %q", len(set.Tokens()), written)
	}
	ok(t, set.Release())
}

func TestASetTouchesNoKeyBeyondAHeldOne(t *testing.T) {
	c, _ := setUp(t)
	held := acquire(t, c, "c")
	waits := beginSet(c, []string{"a", "b", "c", "d", "e"}, WaitForever())
	waitForCounts(t, c, "c", 1, 1)
	if granted := acquire(t, c, "other").Token() - held.Token() - 1; granted != 2 {
		t.Fatal(granted, "keys were granted")
	}
	ok(t, held.Release())
	ok(t, receive(t, waits))
	waitForCounts(t, c, "e", 1, 0)
}

func TestASetSupersedesOrAbandonsAllItsLostGrants(t *testing.T) {
	for name, wait := range map[string]time.Duration{"supersedes": timeout, "abandons": 0} {
		wait := wait
		t.Run(name, func(t *testing.T) {
			direct, c, first, second := setUpRoutes(t)
			keys := []string{"a", "b", "c"}
			first.deaf.Store(true)
			result := beginSet(c, keys, Wait(wait), Lease(4*time.Minute))
			waitForCounts(t, direct, "c", 1, 0)
			second.setDown(false)
			first.setDown(true)
			if err := receive(t, result); wait > 0 {
				ok(t, err)
			} else {
				failsWith(t, err, "; the client is abandoning the attempt", ErrUnknown)
				ok(t, receive(t, beginSet(direct, keys, Wait(timeout))))
			}
		})
	}
}

func TestASetIsAbandonedBehindThousandsOfOthers(t *testing.T) {
	direct, c, first, second := setUpRoutes(t)
	c.router.mu.Lock()
	c.router.abandons = 4095 * maxKeys
	c.router.mu.Unlock()
	keys := []string{"a", "b", "c"}
	ok(t, acquire(t, c, "k").Release())
	first.deaf.Store(true)
	result := beginSet(c, keys, Lease(4*time.Minute))
	waitForCounts(t, direct, "c", 1, 0)
	second.setDown(false)
	first.setDown(true)
	failsWith(t, receive(t, result), "; the client is abandoning the attempt", ErrUnknown)
	ok(t, receive(t, beginSet(direct, keys, Wait(timeout))))
}

func TestEveryLinkedKeyIsExtendedAndReported(t *testing.T) {
	t.Parallel()
	endpoint, _ := serve(t)
	var mu sync.Mutex
	var acquired []string
	c := open(t, Config{Endpoints: endpoint, Hook: HookFunc(func(_ context.Context, e Event) {
		mu.Lock()
		defer mu.Unlock()
		if e.Kind == EventAcquired {
			acquired = append(acquired, e.Key)
		}
	})})
	keys := []string{"a", "b", "c"}
	set, err := c.LockAll(background, keys, Lease(time.Hour))
	ok(t, err)
	last, err := c.Who(background, "c", 0)
	ok(t, err)
	if set.Remaining() <= firstLease || last.Left <= firstLease {
		t.Fatal("the leases were not extended:", set.Remaining(), last.Left)
	}
	c.Close()
	mu.Lock()
	defer mu.Unlock()
	if !slices.Equal(acquired, keys) {
		t.Fatal("the events named", acquired)
	}
}

// A cloggedConn blocks its long writes until it is closed, as a socket does whose server has stopped reading.
type cloggedConn struct {
	net.Conn
	ctx   context.Context
	close context.CancelFunc
}

func (c cloggedConn) Write(b []byte) (int, error) {
	if len(b) > 2*maxBatch {
		<-c.ctx.Done()
	}
	return c.Conn.Write(b)
}

func (c cloggedConn) Close() error {
	c.close()
	return c.Conn.Close()
}

func TestASetEndsInTimeAlthoughItsLinksCannotBeWritten(t *testing.T) {
	c, _ := setUp(t)
	c.router.dialSocket = func(ctx context.Context, address string) (net.Conn, error) {
		socket, err := dialTCP(ctx, address)
		if err != nil {
			return nil, err
		}
		open, cancel := context.WithCancel(background)
		return cloggedConn{socket, open, cancel}, nil
	}
	ok(t, acquire(t, c, "warm-up", WaitForever()).Release())
	keys := make([]string, maxKeys)
	for i := range keys {
		keys[i] = fmt.Sprintf("%0*d", maxText, i)
	}
	began := time.Now()
	failsWith(t, receive(t, beginSet(c, keys, Wait(time.Second))), "", ErrUnknown)
	if took := time.Since(began); took > pingTimeout {
		t.Fatal("the call took", took)
	}
}
