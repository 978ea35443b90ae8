// Tests acquiring locks, including deadlines and cancellation.

package loquet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

func TestHeldNamesTheHolder(t *testing.T) {
	c, _ := setUp(t)
	acquire(t, c, "k\x1b")
	var failure *Error
	eventually(timeout, func() bool { return errors.As(<-begin(background, c, "k\x1b"), &failure) && failure.Holder != nil })
	failsWith(t, failure, "'k?' is held by the tester for", ErrHeld)
	if lock, got, err := c.TryAcquire(background, "k\x1b"); lock != nil || got || err != nil {
		t.Fatal(lock, got, err)
	}
	if lock, got, err := c.TryAcquire(background, "free"); lock == nil || !got || err != nil {
		t.Fatal(lock, got, err)
	}
}

func TestBusyIsNotHeld(t *testing.T) {
	c, _ := setUp(t, "--max-keys", "1")
	acquire(t, c, "a")
	_, _, err := c.TryAcquire(background, "b")
	failsWith(t, err, "at a resource limit", ErrBusy)
}

func TestReadersAndLongLeases(t *testing.T) {
	c, _ := setUp(t)
	acquire(t, c, "k", Shared())
	lock := acquire(t, c, "k", Limit(2), Lease(time.Hour))
	failsWith(t, <-begin(background, c, "k", Shared()), "", ErrHeld)
	if h, err := c.Who(background, "k", 1); err != nil || h.Left < 58*time.Minute || lock.Remaining() < 50*time.Minute {
		t.Fatal(h.Left, lock.Remaining(), err)
	}
}

func TestMutualExclusionAmongGoroutines(t *testing.T) {
	c, _ := setUp(t)
	var inside, last atomic.Uint64
	results := make(chan error, 300)
	for i := 0; i < cap(results); i++ {
		go func() {
			results <- c.Do(background, "k", func(_ context.Context, token uint64) error {
				if other := inside.Swap(token); other != 0 || last.Swap(token) >= token {
					return fmt.Errorf("token %d is out of order or overlaps with token %d", token, other)
				}
				time.Sleep(100 * time.Microsecond)
				inside.Store(0)
				return nil
			}, WaitForever())
		}()
	}
	for i := 0; i < cap(results); i++ {
		ok(t, receive(t, results))
	}
}

func TestCancelLeavesTheQueueAndSparesOthers(t *testing.T) {
	c, _ := setUp(t)
	lock := acquire(t, c, "k")
	ctx, cancel := context.WithCancelCause(background)
	leaves, stays := begin(ctx, c, "k", WaitForever()), begin(background, c, "k", WaitForever())
	waitForCounts(t, c, "k", 1, 2)
	cancel(io.EOF)
	failsWith(t, receive(t, leaves), "", context.Canceled, io.EOF)
	waitForCounts(t, c, "k", 1, 1)
	ok(t, lock.Release())
	ok(t, receive(t, stays))
}

func TestDeadlineInTheQueue(t *testing.T) {
	c, _ := setUp(t)
	acquire(t, c, "k")
	var err error
	eventually(timeout, func() bool { // Retry, because a busy machine may not send the acquire before the deadline.
		ctx, cancel := context.WithTimeout(background, 200*time.Millisecond)
		defer cancel()
		err = receive(t, begin(ctx, c, "k", Wait(time.Minute)))
		return errors.Is(err, ErrHeld)
	})
	failsWith(t, err, "", ErrHeld, context.DeadlineExceeded)
}

func TestCancelAtAnyMomentLeaksNoLock(t *testing.T) {
	c, _ := setUp(t)
	ok(t, c.Ping(background))
	granted, calls, delay := 0, 0, time.Duration(0)
	for i := 0; i < 400 || granted == 0; i++ {
		if i < 400 {
			delay = time.Duration(i) * 2 * time.Microsecond
		} else if delay += delay / 16; delay > time.Second { // A slow machine grants later.
			t.Fatal("every acquire was canceled before its grant")
		}
		calls++
		ctx, cancel := context.WithCancel(background)
		time.AfterFunc(delay, cancel)
		lease := []time.Duration{4 * time.Minute, time.Hour}[i/2%2]
		if lock, err := c.Acquire(ctx, fmt.Sprint(i), Wait(time.Duration(i%2)*time.Minute), Lease(lease)); err == nil {
			granted++
			ok(t, lock.Release())
		} else {
			failsWith(t, err, "", context.Canceled)
		}
	}
	for i := 0; i < calls; i++ {
		waitForCounts(t, c, fmt.Sprint(i), 0, 0)
	}
}

func TestCloseEndsEverything(t *testing.T) {
	c, _ := setUp(t)
	lock := acquire(t, c, "k")
	waits := begin(background, c, "k", WaitForever())
	waitForCounts(t, c, "k", 1, 1)
	ok(t, c.Close())
	failsWith(t, context.Cause(lock.Context()), "closed", ErrLost, ErrClosed)
	failsWith(t, receive(t, waits), "", ErrClosed)
	failsWith(t, <-begin(background, c, "k"), "", ErrClosed)
	failsWith(t, c.Ping(background), "", ErrClosed)
}

// fakeServer starts an acquire, and returns the server side of its connection after reading the probe.
func fakeServer(t *testing.T) (*Client, net.Conn, <-chan error) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	ok(t, err)
	t.Cleanup(func() { listener.Close() })
	c := open(t, Config{Endpoints: listener.Addr().String(), Name: "n"})
	result := begin(background, c, "k", WaitForever())
	socket, err := listener.Accept()
	ok(t, err)
	t.Cleanup(func() { socket.Close() })
	ok(t, socket.SetDeadline(time.Now().Add(timeout)))
	expect(t, socket, "Ploquet?3\n", 0)
	return c, socket, result
}

// expect reads len(want) bytes and checks that they equal want. It then reads `more` further bytes and returns them.
func expect(t *testing.T, from io.Reader, want string, more int) string {
	t.Helper()
	got := make([]byte, len(want)+more)
	if _, err := io.ReadFull(from, got); err != nil || string(got[:len(want)]) != want {
		t.Fatalf("got %q and %v, want %q", got, err, want)
	}
	return string(got[len(want):])
}

func TestCloseEndsADial(t *testing.T) {
	c, socket, result := fakeServer(t)
	ok(t, c.Close())
	failsWith(t, receive(t, result), "", ErrClosed)
	if rest, err := io.ReadAll(socket); len(rest) > 0 || err != nil {
		t.Fatal(rest, err)
	}
}

func TestWaitForeverOutlastsATimeout(t *testing.T) {
	_, socket, result := fakeServer(t)
	fmt.Fprint(socket, "D12345678\nI\x06\x01node\nPloquet?3\n")
	expect(t, socket, "In\n", 0)
	for _, response := range []string{"T", "A12345678"} {
		rest := expect(t, socket, "Q\x05\x26\x5c\x00\x00\x00\x75\x30\x00\x01", 40) // a wait of a day, and a lease of 30 s
		fmt.Fprint(socket, response, rest[:8], "k\n")
	}
	ok(t, receive(t, result))
}
