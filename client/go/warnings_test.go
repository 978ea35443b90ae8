// Tests the warnings about dropped locks and about servers that were never reached.

package loquet

import (
	"context"
	"errors"
	"net"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

func TestADroppedLockIsLoggedAndStaysHeld(t *testing.T) {
	c, r, _ := setUpRecorder(t)
	kept := acquire(t, c, "kept")
	ok(t, acquire(t, c, "released").Release())
	acquire(t, c, "manual", NoRenewal())
	_, err := c.LockAll(background, []string{"manual-set"}, NoRenewal())
	ok(t, err)
	work := acquire(t, c, "lock").Context()
	_, err = c.LockAll(background, []string{"set"})
	ok(t, err)
	_, err = c.Election("term").Campaign(background, "")
	ok(t, err)

	const warning = `level=WARN msg="loquet: a held lock was dropped without Release; it is still being renewed" key=`
	eventually(timeout, func() bool {
		runtime.GC()
		return strings.Count(r.logged(), warning) >= 3
	})
	for _, key := range []string{"lock", "set", "term"} {
		if log := r.logged(); !strings.Contains(log, warning+key+"\n") || strings.Count(log, warning) != 3 {
			t.Fatal(log)
		}
	}
	ok(t, work.Err())
	ok(t, kept.Release())
}

func TestAClientThatNeverConnectsSaysWhy(t *testing.T) {
	t.Parallel()
	r := &recorder{}
	c := open(t, Config{Endpoints: "127.0.0.1:1,127.0.0.1:2,unknown.invalid:3,slow.invalid:4", Logger: r.logger()})
	c.router.resolve = func(ctx context.Context, host string) ([]string, error) {
		if host == "slow.invalid" {
			<-ctx.Done()
		}
		return nil, errors.New("no such host")
	}
	c.router.dialSocket = func(ctx context.Context, address string) (net.Conn, error) {
		if address == "127.0.0.1:2" {
			<-ctx.Done()
		}
		return nil, syscall.ECONNREFUSED
	}
	waits := begin(background, c, "k", WaitForever())
	eventually(timeout, func() bool { return r.logged() != "" })
	ok(t, c.Close())
	failsWith(t, receive(t, waits), "", ErrClosed)
	for _, text := range []string{
		`level=WARN msg="loquet: no server has been reached yet`, "127.0.0.1:1: connection refused", "127.0.0.1:2",
		"unknown.invalid:3: no such host", "slow.invalid:4: the DNS lookup timed out",
	} {
		if log := r.logged(); !strings.Contains(log, text) || strings.Count(log, "\n") != 1 {
			t.Fatalf("want one record with %q, got %s", text, log)
		}
	}
}
