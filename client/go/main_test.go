// Test fixtures: real servers, clients and assertion helpers.

package loquet

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

const timeout = 30 * time.Second // generous limit for steps that take milliseconds on an idle machine

var background = context.Background()

// TestMain fails if any client goroutine is still running after all tests have closed their clients.
func TestMain(m *testing.M) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "LOQUET_") || strings.HasPrefix(name, "LOQUETD_") {
			os.Unsetenv(name)
		}
	}
	os.Setenv("LOQUET_CONFIG", os.DevNull) // The user's files may name a real cluster.
	status, stacks := m.Run(), ""
	if !eventually(2*time.Second, func() bool {
		buffer := make([]byte, 1<<22)
		stacks = string(buffer[:runtime.Stack(buffer, true)])
		return !strings.Contains(stacks, "loquet.(*")
	}) {
		fmt.Println("leaked goroutines:", stacks)
		status = 1
	}
	os.Exit(status)
}

func eventually(maximum time.Duration, holds func() bool) bool {
	for end := time.Now().Add(maximum); ; time.Sleep(5 * time.Millisecond) {
		late := time.Now().After(end)
		if held := holds(); held || late {
			return held
		}
	}
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// failsWith checks that err contains text and matches every error in kinds.
func failsWith(t *testing.T, err error, text string, kinds ...error) {
	t.Helper()
	for _, kind := range kinds {
		if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
			t.Fatalf("got %v, want %q with the text %q", err, kind, text)
		}
	}
}

func receive[T any](t *testing.T, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(timeout):
		t.Fatal("timed out waiting on a channel")
	}
	return value
}

// A process is a child process that is killed when its test ends.
type process struct {
	*exec.Cmd
	lines chan string
}

func start(t *testing.T, command *exec.Cmd) *process {
	t.Helper()
	reader, writer, err := os.Pipe()
	ok(t, err)
	defer writer.Close()
	command.Stdout, command.Stderr = writer, writer
	ok(t, command.Start())
	p := &process{command, make(chan string, 1000)}
	go func() {
		defer reader.Close()
		for lines := bufio.NewScanner(reader); lines.Scan() && len(p.lines) < cap(p.lines); {
			p.lines <- lines.Text() + "\n"
		}
		close(p.lines)
		io.Copy(io.Discard, reader)
	}()
	t.Cleanup(p.kill)
	return p
}

func (p *process) kill() {
	p.Process.Kill()
	p.Wait()
}

// waitForLine waits for an output line that matches pattern, and returns the last capture group.
func (p *process) waitForLine(t *testing.T, pattern string) string {
	t.Helper()
	for said := ""; ; {
		line := receive(t, p.lines)
		if match := regexp.MustCompile(pattern).FindStringSubmatch(line); match != nil {
			return match[len(match)-1]
		}
		if said += line; line == "" {
			t.Fatalf("%s ended without %q:\n%s", p.Path, pattern, said)
		}
	}
}

// findLoquetd returns $LOQUETD, or the release build. If that is missing, it ends the test run with one message.
var findLoquetd = sync.OnceValue(func() string {
	program := os.Getenv("LOQUETD")
	if program == "" {
		program, _ = filepath.Abs("../../build/release/server/loquetd")
	}
	if _, err := exec.LookPath(program); err != nil {
		fmt.Println(program, "is missing. Build it with: tests/parts.sh build release (or set LOQUETD)")
		os.Exit(1)
	}
	return program
})

// serve starts a loquetd, and returns its endpoint.
func serve(t *testing.T, options ...string) (string, *process) {
	t.Helper()
	p := start(t, exec.Command(findLoquetd(), append([]string{"--in-memory", "--listen", "127.0.0.1:0", "--admin", ""}, options...)...))
	return p.waitForLine(t, `msg=listening .*?address=(\S+)`), p
}

func open(t *testing.T, config Config) *Client {
	t.Helper()
	c, err := New(config)
	ok(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// setUp marks the test as parallel, and returns a client connected to a dedicated server.
func setUp(t *testing.T, options ...string) (*Client, *process) {
	t.Parallel()
	endpoint, server := serve(t, options...)
	return open(t, Config{Endpoints: endpoint, Name: " the\r\ntester "}), server
}

func acquire(t *testing.T, c *Client, key string, options ...Option) *Lock {
	t.Helper()
	lock, err := c.Acquire(background, key, options...)
	ok(t, err)
	return lock
}

// begin starts an acquire in the background, and returns a channel for its error.
func begin(ctx context.Context, c *Client, key string, options ...Option) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := c.Acquire(ctx, key, options...)
		result <- err
	}()
	return result
}

// waitForCounts waits until key has the given numbers of holders and waiters.
func waitForCounts(t *testing.T, c *Client, key string, holders, waiters int) {
	t.Helper()
	var h Holder
	var err error
	if !eventually(timeout, func() bool {
		h, err = c.Who(background, key, 0)
		return err == nil && h.Holders == holders && h.Waiters == waiters
	}) {
		t.Fatalf("want %d holders and %d waiters, got %v (%v)", holders, waiters, h, err)
	}
}
