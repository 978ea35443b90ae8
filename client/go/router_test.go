// Tests the parts of connection management that the conformance suite cannot control: names, clocks and queues.

package loquet

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"loquet/internal/testseed"
)

func TestASlowNameDelaysNoOtherAddress(t *testing.T) {
	t.Parallel()
	endpoint, _ := serve(t)
	c := open(t, Config{Endpoints: "slow.invalid," + endpoint})
	c.router.at = 0
	c.router.dialSocket = func(ctx context.Context, _ string) (net.Conn, error) { return (&route{target: endpoint}).dial(ctx) }
	c.router.resolve = func(ctx context.Context, _ string) ([]string, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	acquire(t, c, "k")
}

func TestTheFirstAttemptFollowsANameThatMoved(t *testing.T) {
	t.Parallel()
	endpoint, old := serve(t)
	_, port, _ := net.SplitHostPort(endpoint)
	moved, _ := serve(t)
	var hasMoved atomic.Bool
	c := open(t, Config{Endpoints: "locks.invalid:" + port})
	c.router.resolve = func(context.Context, string) ([]string, error) {
		if !hasMoved.Load() {
			return []string{"127.0.0.1"}, nil
		}
		time.Sleep(50 * time.Millisecond) // The dial to the old address fails first.
		return []string{"127.0.0.2"}, nil
	}
	c.router.dialSocket = func(ctx context.Context, address string) (net.Conn, error) {
		if address != endpoint {
			return dialTCP(ctx, moved)
		} else if hasMoved.Load() {
			return nil, net.ErrClosed
		}
		return dialTCP(ctx, address)
	}
	acquire(t, c, "k")
	hasMoved.Store(true)
	old.kill()
	eventually(timeout, func() bool { return connCount(c) == 0 })
	acquire(t, c, "other")
}

func TestANewAddressIsDialedFirstUnlessTheServerWorks(t *testing.T) {
	name := endpoint{"locks.invalid", defaultPort}
	for works, want := range map[bool]string{false: "127.0.0.3", true: "127.0.0.1"} {
		rt := newRouter([]endpoint{name}, "", nil, nil)
		rt.setAddresses(name, []string{"127.0.0.1"})
		rt.servers[rt.at].works, rt.servers[rt.at].dials[immediateClass] = works, 1
		rt.setAddresses(name, []string{"127.0.0.1", "127.0.0.3"})
		if got := rt.servers[rt.at].ip; got != want {
			t.Fatalf("the next dial goes to %s, want %s", got, want)
		}
	}
}

func TestASlowHandshakeStaysInTheRace(t *testing.T) {
	t.Parallel()
	endpoint, _ := serve(t)
	c := open(t, Config{Endpoints: endpoint + "," + endpoint})
	c.router.dialSocket = func(ctx context.Context, address string) (net.Conn, error) {
		socket, err := dialTCP(ctx, address)
		if err != nil {
			return nil, err
		}
		return &slowStart{Conn: socket}, nil
	}
	acquire(t, c, "k", Wait(timeout))
}

// A slowStart is a connection whose first response takes more than a second.
type slowStart struct {
	net.Conn
	once sync.Once
}

func (s *slowStart) Read(b []byte) (int, error) {
	s.once.Do(func() { time.Sleep(1300 * time.Millisecond) })
	return s.Conn.Read(b)
}

func connCount(c *Client) (n int) {
	c.router.mu.Lock()
	defer c.router.mu.Unlock()
	c.router.eachConn(func(*connection) { n++ })
	return n
}

func TestWaitsAndReleasesShareOneConnectionAtTheQuota(t *testing.T) {
	c, _ := setUp(t, "--connection-quota", "1")
	lock := acquire(t, c, "k", WaitForever())
	results := make(chan error, 100)
	for i := 0; i < cap(results); i++ {
		go func() {
			results <- c.Do(background, "k", func(context.Context, uint64) error { return nil }, WaitForever())
		}()
	}
	waitForCounts(t, c, "k", 1, cap(results))
	acquire(t, c, "without a wait")
	ok(t, lock.Release())
	for i := 0; i < cap(results); i++ {
		ok(t, receive(t, results))
	}
}

func TestRouteSkipsThePingOnlyWithoutTimeForIt(t *testing.T) {
	rt, now := newRouter([]endpoint{{defaultHost, defaultPort}}, "", nil, nil), time.Now()
	c := &connection{ready: true, received: now, roundTrip: 10 * time.Millisecond}
	rt.conns[immediateClass] = []*connection{c}
	r, later := &request{requestFrame: requestFrame{op: opClaim}}, now.Add(probeAfter)
	if rt.route(r, later.Add(-1), time.Second) != c || rt.route(r, later, 30*time.Millisecond) != nil || rt.route(r, later, 29*time.Millisecond) != c {
		t.Fatal("wrong route")
	}
}

func TestOnlyAReadyServerIsTooOld(t *testing.T) {
	prepare := func(op byte, ready bool) error {
		c := &connection{server: &server{}, level: minLevel - 1, ready: ready}
		return c.prepare(&request{requestFrame: requestFrame{op: op}}).withKey("k")
	}
	for _, op := range []byte{opClaim, opPool, opAbandon, opExtend, opExtendOnly, opDetails, opCheck, opWatch} {
		failsWith(t, prepare(op, true), "then run 'loquet cluster raise'", ErrInvalid, errors.ErrUnsupported)
	}
	ok(t, errors.Join(prepare(opRelease, true), prepare(opPing, true), prepare(opDetails, false)))
}

func TestRunClock(t *testing.T) {
	var k runClock
	now := time.Now()
	since := k.read(now)
	after := func(d, want time.Duration) {
		t.Helper()
		if now = now.Add(d); k.left(now, since, 500*time.Millisecond) != want {
			t.Fatal(k.left(now, since, 500*time.Millisecond))
		}
	}
	after(sweepInterval, 250*time.Millisecond)
	after(time.Hour, 250*time.Millisecond-runPerStall)
	after(190*time.Millisecond, 10*time.Millisecond)
	after(time.Minute, readGrace) // The timeout has expired, but the sockets have not been read since the stall.
	after(readGrace, 0)
	for i := 0; k.left(now, since, time.Second) > 0; i++ {
		if now = now.Add(time.Second); i == 20 {
			t.Fatal("a timeout never expires in a starved process")
		}
	}
}

func TestUnreadInputIsNotSilence(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports unread input")
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	ok(t, err)
	defer listener.Close()
	socket, err := dialTCP(background, listener.Addr().String())
	ok(t, err)
	defer socket.Close()
	server, err := listener.Accept()
	ok(t, err)
	defer server.Close()
	now := time.Now()
	c := &connection{router: &router{running: runClock{readAt: now, ran: time.Hour}}, socket: socket, pinged: now}
	if !c.pongOverdue(now, pingTimeout) {
		t.Fatal("a silent server is not overdue")
	}
	fmt.Fprint(server, "P")
	if !eventually(timeout, func() bool { return !c.pongOverdue(now, pingTimeout) }) {
		t.Fatal("a server is overdue although its response is in the socket")
	}
}

func TestOnlyALongStallIsBlamedForALoss(t *testing.T) {
	for stall, text := range map[time.Duration]string{
		time.Second:      "no renewal was confirmed in time: a:1 is down",
		20 * time.Second: "this process was blocked for at least 20.0 s (stopped, suspended or starved of CPU), so no renewal was confirmed in time",
	} {
		l := &lockState{client: &Client{}, key: "k", holdUntil: century, validity: newLeaseValidity(30*time.Second, 0)}
		l.ctx, l.cancel = context.WithCancelCause(background)
		l.client.scheduler.wakeAt, l.client.scheduler.isAwake = l.validity.lostAt-stall, true
		l.renewErr = fail(ErrUnavailable, "a:1 is down")
		l.remaining(l.validity.lostAt)
		if got := context.Cause(l.ctx); fmt.Sprint(got) != "loquet: lock 'k' is no longer held: "+text {
			t.Fatal(got)
		}
	}
}

func TestQueuesAgainstASlice(t *testing.T) {
	random, now := rand.New(rand.NewSource(testseed.Get(t))), time.Now()
	var queue requestQueue
	var sends sendQueue
	var model []*request
	for i := 0; i < 3000; i++ {
		if len(model) == 0 || random.Intn(2) == 0 {
			r := &request{due: now.Add(time.Duration(random.Intn(1000)))}
			model = append(model, r)
			queue.push(r)
			sends.push(r)
		} else {
			r := model[random.Intn(len(model))]
			model = without(model, r)
			queue.remove(r)
			sends.remove(r)
		}
		if len(model) == 0 {
			if queue.len() != 0 || sends != (sendQueue{}) {
				t.Fatal("not empty at step", i)
			}
			continue
		}
		urgent := slices.MinFunc(model, func(a, b *request) int { return a.due.Compare(b.due) })
		if queue.first() != model[0] || queue.earliestDue() != urgent.due || sends.first != model[0] || sends.last != model[len(model)-1] {
			t.Fatal("wrong order at step", i)
		}
	}
}
