// Tests the hook, the logger, and the JSON and log forms of locks and errors.

package loquet

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

type traceID struct{}

// A recorder is a hook and a log destination that keeps what it receives.
type recorder struct {
	mu     sync.Mutex
	events []Event
	traces []any // the traceID in the context of each event
	log    bytes.Buffer
}

func (r *recorder) OnEvent(ctx context.Context, event Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events, r.traces = append(r.events, event), append(r.traces, ctx.Value(traceID{}))
}

func (r *recorder) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Write(b)
}

func (r *recorder) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(r, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

func (r *recorder) logged() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.String()
}

// await waits for the first event of the given kind, and returns it with its trace ID.
func (r *recorder) await(t *testing.T, kind EventKind) (event Event, trace any) {
	t.Helper()
	if !eventually(timeout, func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		for i := len(r.events) - 1; i >= 0; i-- {
			if r.events[i].Kind == kind {
				event, trace = r.events[i], r.traces[i]
			}
		}
		return event.Kind == kind
	}) {
		t.Fatalf("no %s event", kind)
	}
	return event, trace
}

func (r *recorder) count(kind EventKind) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, event := range r.events {
		if event.Kind == kind {
			n++
		}
	}
	return n
}

func setUpRecorder(t *testing.T) (*Client, *recorder, *process) {
	t.Parallel()
	endpoint, server := serve(t)
	r := &recorder{}
	return open(t, Config{Endpoints: endpoint, Hook: r, Logger: r.logger()}), r, server
}

func TestEventsOfALock(t *testing.T) {
	c, r, _ := setUpRecorder(t)
	ctx := context.WithValue(background, traceID{}, 7)
	lock, err := c.Acquire(ctx, "k")
	ok(t, err)
	_, _, err = c.TryAcquire(ctx, "k")
	ok(t, err)
	ok(t, lock.Renew(background, time.Minute))
	ok(t, lock.Release())
	ok(t, lock.Release())
	if r.count(EventAcquired) != 1 || r.count(EventAcquireFailed) != 1 || r.count(EventReleased) != 1 {
		t.Fatal("the calls returned without exactly one event each")
	}
	for _, kind := range []EventKind{EventAcquired, EventAcquireFailed, EventRenewed, EventReleased} {
		event, trace := r.await(t, kind)
		failed := kind == EventAcquireFailed
		if trace != 7 || event.Key != "k" || event.Server != c.router.servers[0].String() || event.Duration <= 0 ||
			(event.Token == lock.Token()) == failed || errors.Is(event.Err, ErrHeld) != failed || !failed && event.Err != nil {
			t.Fatalf("got %+v with trace %v", event, trace)
		}
	}
	r.await(t, EventConnected)
	ok(t, c.Close())
	if event, _ := r.await(t, EventDisconnected); event.Err != nil || r.logged() != "" {
		t.Fatal(event, r.logged())
	}
}

func TestAnOutageIsLoggedWithoutAFlood(t *testing.T) {
	c, r, server := setUpRecorder(t)
	const locks = 40
	var last *Lock
	for i := 0; i < locks; i++ {
		last = acquire(t, c, fmt.Sprint("k\x1b\u202e", i))
	}
	server.kill()
	r.await(t, EventDisconnected)
	ok(t, c.Close())
	if !eventually(timeout, func() bool { return r.count(EventLost) == locks }) {
		t.Fatal(r.count(EventLost), "losses were reported")
	}
	log := r.logged()
	if strings.Count(log, `level=INFO msg="loquet: disconnected"`) != 1 || strings.Count(log, `level=ERROR msg="loquet: lock lost" key=k??`) != logBurst {
		t.Fatal(log)
	}
	if strings.Contains(log, fmt.Sprint(last.Token())) {
		t.Fatal("a token was logged:", log)
	}
}

func TestLogMessages(t *testing.T) {
	r := &recorder{}
	log, broken := newEventLog(r.logger()), errors.New("broken")
	for _, event := range []Event{
		{Kind: EventConnected}, {Kind: EventDisconnected}, {Kind: EventAcquireFailed, Err: broken},
		{Kind: EventDisconnected, Server: "a:1", Err: broken}, {Kind: EventDisconnected, Server: "a:1", Err: broken},
		{Kind: EventRenewFailed, Key: "k", Token: 987654321, Err: broken}, {Kind: EventConnected, Server: "b:1"}, {Kind: EventConnected},
	} {
		log.record(background, event)
	}
	want := []string{
		`level=INFO msg="loquet: disconnected" server=a:1 error=broken`,
		`level=WARN msg="loquet: renewal failed" key=k error=broken`,
		`level=INFO msg="loquet: reconnected" server=b:1`,
	}
	for i, line := range strings.Split(strings.TrimSpace(r.logged()), "\n") {
		if i >= len(want) || !strings.HasSuffix(line, want[i]) || strings.Count(r.logged(), "\n") != len(want) {
			t.Fatal(r.logged())
		}
	}
	now := time.Now()
	for i := 0; i < logBurst+3; i++ {
		log.spend("m", now)
	}
	if suppressed, allowed := log.spend("m", now.Add(logPeriod)); suppressed != 3 || !allowed {
		t.Fatal(suppressed, allowed)
	}
}

func TestHooksHarmNothing(t *testing.T) {
	t.Parallel()
	endpoint, _ := serve(t)
	r, stuck := &recorder{}, make(chan struct{})
	defer close(stuck)
	var c *Client
	var lock *Lock
	c = open(t, Config{Endpoints: endpoint, Logger: r.logger(), Hook: HookFunc(func(ctx context.Context, event Event) {
		r.OnEvent(ctx, event)
		switch event.Kind {
		case EventConnected:
			runtime.Goexit()
		case EventAcquired:
			panic("boom")
		case EventRenewed:
			<-stuck
		case EventReleased:
			if err := errors.Join(lock.Release(), c.Ping(ctx), c.Close()); err != nil {
				t.Error(err)
			}
		}
	})})
	lock = acquire(t, c, "k")
	ok(t, lock.Renew(background, time.Minute))
	r.await(t, EventRenewed)
	ok(t, lock.Renew(background, time.Minute))
	ok(t, lock.Release())
	if !strings.Contains(r.logged(), "panic=boom") {
		t.Fatal(r.logged())
	}
}

func TestWaitingForOwnLock(t *testing.T) {
	c, r, _ := setUpRecorder(t)
	const warning = "waiting for a lock that the caller holds"
	reenter := func(outer, inner Option, key string) (warned bool) {
		before := strings.Count(r.logged(), warning)
		ok(t, c.Do(background, "k", func(ctx context.Context, _ uint64) error {
			if lock, err := c.Acquire(ctx, key, inner, Wait(time.Millisecond)); err == nil {
				return lock.Release()
			}
			return nil
		}, outer, Wait(timeout)))
		return strings.Count(r.logged(), warning) > before
	}
	if reenter(Shared(), Shared(), "k") || reenter(Limit(1), Limit(1), "other") || !reenter(Shared(), Limit(1), "k") || !reenter(Limit(1), Shared(), "k") {
		t.Fatal(r.logged())
	}
	first, second := acquire(t, c, "s", Limit(2)), acquire(t, c, "s", Limit(2))
	ok(t, first.Release())
	failsWith(t, <-begin(background, c, "s"), "is held by this client: by another thread or task", ErrHeld)
	if ok(t, second.Release()); c.locks.has("s") {
		t.Fatal("a released lock is still registered")
	}
}

func TestErrorsCarryTheKey(t *testing.T) {
	c, _ := setUp(t)
	lock := acquire(t, c, "k")
	canceled, cancel := context.WithCancel(background)
	cancel()
	_, notHeld := c.Adopt(background, "k", lock.Token()+1)
	_, badIndex := c.Who(background, "k", -1)
	errs := []error{<-begin(background, c, "k"), <-begin(canceled, c, "k"), notHeld, badIndex, lock.Renew(background, 0)}
	ok(t, c.Close())
	for _, err := range append(errs, <-begin(background, c, "k"), lock.Err(), lock.Release()) {
		if failure := new(Error); !errors.As(err, &failure) || failure.Key != "k" || kindNames[failure.Kind] == "" {
			t.Fatalf("got %#v", err)
		}
	}
}

func TestJSONAndLogForms(t *testing.T) {
	lock := &Lock{&lockState{key: "k\x1b", grant: grant{token: 1<<64 - 1}, ctx: background, holdUntil: century, validity: leaseValidity{lostAt: century}}}
	lock.client = &Client{router: &router{leaseClock: leaseClock}}
	web := Holder{Name: "web", Held: -1, Left: time.Second, Holders: 1, Limit: 1}
	held := lock.client.heldError("k", &HolderDetails{Holder: web}).withKey("k")
	text, err := json.Marshal([]any{lock, held, lock.notHeldError(), lock.lost("why")})
	ok(t, err)
	want := `[{"key":"k\u001b","token":"18446744073709551615","held":true},` +
		`{"holder":{"address":"","holders":1,"left_ms":1000,"limit":1,"name":"web","waiters":0},"key":"k","kind":"held",` +
		`"message":"loquet: 'k' is held by web"},` +
		`{"certain":true,"key":"k\u001b","kind":"lost",` +
		`"message":"loquet: lock 'k?' is no longer held: its lease expired, or another client released it"},` +
		`{"certain":false,"key":"k\u001b","kind":"lost","message":"loquet: lock 'k?' is no longer held: why"}]`
	if string(text) != want {
		t.Fatal(string(text))
	}
	var log bytes.Buffer
	slog.New(slog.NewJSONHandler(&log, nil)).Info(fmt.Sprintf("%+v", lock), "lock", lock, "none", (*Lock)(nil),
		"error", lock.lost("why"), "event", lock.event(EventLost, nil, nil, 0))
	want = `"msg":"lock 'k?' (held)","lock":{"key":"k?","state":"held"},"none":null,` +
		`"error":{"kind":"lost","message":"loquet: lock 'k?' is no longer held: why","key":"k?","certain":false},` +
		`"event":{"kind":"lost","key":"k?"}}` + "\n"
	if !strings.HasSuffix(log.String(), want) {
		t.Fatal(log.String())
	}
}
