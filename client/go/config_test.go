// Tests the parsing and validation of the client configuration.

package loquet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestEndpoints(t *testing.T) {
	got, err := parseEndpoints(" a,,b:1\r\nHTTP://c:2/\ttcp://[::1] [::1]:3,")
	if want := "[a:7311 b:1 c:2 [::1]:7311 [::1]:3]"; err != nil || fmt.Sprint(got) != want {
		t.Fatalf("got %v and %v, want %s", got, err, want)
	}
	for list, text := range map[string]string{
		" ,": "no endpoint", `"a"`: "quotes", "a;b": "commas", "redis://a": "HOST:PORT", "[::1": "']'", "::1": "brackets",
		":1": "host", "me@a": "host", "a\x1b": "'a?'", "a:": "port", "a:0": "port", "a:65536": "port", "a:+1": "port",
		strings.Repeat("a,", 17): "more than 16", "a 7400": "missing host before",
	} {
		_, err := New(Config{Endpoints: list})
		failsWith(t, err, text, ErrInvalid)
	}
}

func TestEnvironmentFillsWhatIsEmpty(t *testing.T) {
	for _, name := range []string{"ENDPOINTS", "NAME", "TLS_CERT", "TLS_KEY", "TLS_CA"} {
		t.Setenv("LOQUET_"+name, name+"\r\n")
	}
	got := Config{KeyFile: "own"}
	got.fillDefaults()
	if want := (Config{Endpoints: "ENDPOINTS", Name: "NAME", CertFile: "TLS_CERT", KeyFile: "own", CAFile: "TLS_CA"}); got != want {
		t.Fatalf("got %+v", got)
	}
}

func TestInvalidArguments(t *testing.T) {
	c, _ := setUp(t)
	for key, text := range map[string]string{"": "empty", "a\n": "line feed", "\xff": "UTF-8", strings.Repeat("k", 1025): "1025"} {
		failsWith(t, <-begin(background, c, key), text, ErrInvalid)
	}
	for text, option := range map[string]Option{
		"not 30ns": Lease(30), "not -1s": Wait(-time.Second), "not 0": Limit(0), "not 65536": Limit(65536), "max_lease": Lease(2 * time.Hour),
	} {
		failsWith(t, <-begin(background, c, "k", option), text, ErrInvalid)
	}
}

func TestAnErrorNamesALookupThatTimedOut(t *testing.T) {
	t.Parallel()
	for _, endpoints := range []string{"slow.invalid:1", "late.invalid:1", "slow.invalid:1,127.0.0.1:1", "127.0.0.1:1,late.invalid:1"} {
		c := open(t, Config{Endpoints: endpoints})
		c.router.dialSocket = func(context.Context, string) (net.Conn, error) { return nil, errors.New("refused") }
		c.router.resolve = func(ctx context.Context, host string) ([]string, error) {
			if host == "slow.invalid" {
				<-ctx.Done()
			}
			return nil, &net.DNSError{IsTimeout: true}
		}
		failsWith(t, <-begin(background, c, "k", Wait(300*time.Millisecond)), ".invalid:1: the DNS lookup timed out", ErrUnavailable)
	}
}

func TestNamesAreLookedUpAgain(t *testing.T) {
	t.Parallel()
	endpoint, _ := serve(t)
	_, port, _ := net.SplitHostPort(endpoint)
	mute, err := net.Listen("tcp", "127.0.0.2:"+port)
	ok(t, err)
	defer mute.Close()
	var lookups atomic.Int32
	c := open(t, Config{Endpoints: "locks.invalid:" + port})
	c.router.resolve = func(context.Context, string) ([]string, error) {
		n := lookups.Add(1)
		if n == 1 {
			return nil, errors.New("no such host")
		}
		return []string{"127.0.0.2", "127.0.0.1"}[:min(n-1, 2)], nil
	}
	failsWith(t, <-begin(background, c, "k"), "no such host", ErrUnavailable)
	result := begin(background, c, "k", Wait(timeout))
	first, err := mute.Accept()
	ok(t, err)
	first.Close()
	ok(t, <-result)
}
