// Tests claims against a real server, which the client reaches by two addresses whose connections can fail.

package loquet

import (
	"bytes"
	"context"
	"crypto/rand"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A route is one address of a server.
type route struct {
	target string
	deaf   atomic.Bool // responses are dropped
	frozen atomic.Bool // requests are dropped as well

	mu      sync.Mutex
	sockets []net.Conn
	down    bool
	written []byte // the opcode at the start of each write
	sent    []byte
}

// One server stands for all nodes, so it must not learn that the client has several endpoints.
var listProbe, plainPing = []byte("Ploquet?+\n"), []byte("Ploquet?-\n")

type routedConn struct {
	net.Conn
	route *route
}

func (c routedConn) Read(b []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(b); err != nil || !c.route.deaf.Load() && !c.route.frozen.Load() {
			copy(b, bytes.Replace(b[:n], plainPing, listProbe, 1))
			return n, err
		}
	}
}

func (c routedConn) Write(b []byte) (int, error) {
	c.route.mu.Lock()
	c.route.written = append(c.route.written, b[:min(len(b), 1)]...)
	c.route.sent = append(c.route.sent, b...)
	c.route.mu.Unlock()
	if c.route.frozen.Load() {
		return len(b), nil
	}
	_, err := c.Conn.Write(bytes.Replace(b, listProbe, plainPing, 1))
	return len(b), err
}

func (r *route) dial(ctx context.Context) (net.Conn, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.down {
		return nil, net.ErrClosed
	}
	socket, err := dialTCP(ctx, r.target)
	if err != nil {
		return nil, err
	}
	r.sockets = append(r.sockets, socket)
	return routedConn{socket, r}, nil
}

// setDown breaks all connections and refuses new ones, or accepts them again.
func (r *route) setDown(down bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.down = down; down {
		for _, socket := range r.sockets {
			socket.Close()
		}
	}
}

// takeWritten returns the opcodes that were written since the last call.
func (r *route) takeWritten() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	written := string(r.written)
	r.written = nil
	return written
}

// setUpRoutes returns a direct client of a new server, and a client whose connections of both classes use the first of
// two routes. The second route is down.
func setUpRoutes(t *testing.T) (direct, c *Client, first, second *route) {
	t.Parallel()
	endpoint, _ := serve(t)
	first, second = &route{target: endpoint}, &route{target: endpoint, down: true}
	c = open(t, Config{Endpoints: "127.0.0.1:1,127.0.0.1:2"})
	c.router.dialSocket = func(ctx context.Context, address string) (net.Conn, error) {
		return map[string]*route{"127.0.0.1:1": first, "127.0.0.1:2": second}[address].dial(ctx)
	}
	ok(t, acquire(t, c, "warm-up").Release())
	ok(t, acquire(t, c, "warm-up", WaitForever()).Release())
	return open(t, Config{Endpoints: endpoint}), c, first, second
}

// loseGrant starts a wait on "k" and has it granted, without the client receiving the grant.
func loseGrant(ctx context.Context, t *testing.T, direct, c *Client, through *route) <-chan error {
	lock := acquire(t, direct, "k")
	waits := begin(ctx, c, "k", WaitForever(), Lease(4*time.Minute))
	waitForCounts(t, direct, "k", 1, 1)
	through.deaf.Store(true)
	ok(t, lock.Release())
	return waits
}

// Bits that were drawn earlier would be equal in all copies of a process that are restored from one snapshot. The test
// replaces the system's generator, so it is not parallel.
func TestACallDrawsItsOwnClaim(t *testing.T) {
	endpoint, _ := serve(t)
	through := &route{target: endpoint}
	c := open(t, Config{Endpoints: endpoint})
	c.router.dialSocket = func(ctx context.Context, _ string) (net.Conn, error) { return through.dial(ctx) }
	ok(t, acquire(t, c, "warm-up").Release())

	system, drawn := rand.Reader, []byte("after a restore!")
	defer func() { rand.Reader = system }()
	rand.Reader = bytes.NewReader(drawn)
	ok(t, acquire(t, c, "k").Release())
	through.mu.Lock()
	defer through.mu.Unlock()
	if !bytes.Contains(through.sent, drawn) {
		t.Fatal("the claim was not drawn during the call")
	}
}

func TestAWaitSupersedesItsLostGrant(t *testing.T) {
	direct, c, first, second := setUpRoutes(t)
	waits := loseGrant(background, t, direct, c, first)
	second.setDown(false)
	first.setDown(true)
	ok(t, receive(t, waits))
}

func TestAWaitKeepsItsPosition(t *testing.T) {
	direct, c, first, second := setUpRoutes(t)
	lock := acquire(t, direct, "k")
	waits := begin(background, c, "k", WaitForever())
	waitForCounts(t, direct, "k", 1, 1)
	begin(background, direct, "k", WaitForever())
	waitForCounts(t, direct, "k", 1, 2)
	first.setDown(true)
	waitForCounts(t, direct, "k", 1, 1)
	second.setDown(false)
	waitForCounts(t, direct, "k", 1, 2)
	ok(t, lock.Release())
	ok(t, receive(t, waits))
}

func TestAWaitLeavesAFrozenServerAndAvoidsItsOtherConnections(t *testing.T) {
	direct, c, first, second := setUpRoutes(t)
	waits := loseGrant(background, t, direct, c, first)
	first.frozen.Store(true)
	second.setDown(false)
	ok(t, receive(t, waits))
	first.takeWritten()
	ok(t, (&Lock{c.locks.on("k")[0]}).Release())
	acquire(t, c, "k")
	if written := first.takeWritten(); strings.ContainsAny(written, "QR") {
		t.Fatalf("%q was written to the frozen server", written)
	}
}

func TestAWaitStaysWithAServerThatRecoversFirst(t *testing.T) {
	direct, c, first, _ := setUpRoutes(t)
	lock := acquire(t, direct, "k")
	waits := begin(background, c, "k", WaitForever())
	waitForCounts(t, direct, "k", 1, 1)
	first.mu.Lock()
	first.down = true // The existing connections stay open.
	first.mu.Unlock()
	for _, isDeaf := range []bool{true, false} {
		first.deaf.Store(isDeaf)
		if !eventually(timeout, func() bool {
			c.router.mu.Lock()
			defer c.router.mu.Unlock()
			return len(c.router.inDoubt) > 0 == isDeaf
		}) {
			t.Fatal("the connection's doubt did not become", isDeaf)
		}
	}
	ok(t, lock.Release())
	ok(t, receive(t, waits))
}

func TestOneAttemptWithoutAWaitIsAbandoned(t *testing.T) {
	direct, c, first, second := setUpRoutes(t)
	ok(t, acquire(t, c, "k").Release()) // An idle connection would be pinged first.
	first.deaf.Store(true)
	tries := begin(background, c, "k", Lease(4*time.Minute))
	waitForCounts(t, direct, "k", 1, 0)
	second.setDown(false)
	first.setDown(true)
	failsWith(t, receive(t, tries), "; the client is abandoning the attempt", ErrUnknown)
	waitForCounts(t, direct, "k", 0, 0)
}

func TestCloseFinishesAnAbandon(t *testing.T) {
	direct, c, first, second := setUpRoutes(t)
	ctx, cancel := context.WithCancel(background)
	waits := loseGrant(ctx, t, direct, c, first)
	first.setDown(true)
	cancel()
	failsWith(t, receive(t, waits), "", context.Canceled)
	second.setDown(false)
	ok(t, c.Close())
	acquire(t, direct, "k")
}

func TestAGrantThatCrossesAContinuationIsIgnored(t *testing.T) {
	rt := newRouter([]endpoint{{defaultHost, defaultPort}}, "", nil, nil)
	q := requestFrame{op: opClaim, number: 1, key: "k", wait: day}
	r := &request{requestFrame: q, claim: &claim{}, done: make(chan struct{}), sent: true, sentAt: rt.leaseClock() - day/2}
	r.conn = &connection{router: rt, server: rt.servers[0], callers: 1, open: map[tag][]*request{{1, "k"}: {r}}}
	rt.continueIfDue(r)
	r.conn.handleResponse(&response{op: opGranted, number: 1, key: "k", token: 7})
	if r.response.isGrant() || len(rt.releases) > 0 || rt.busy != 1 || r.conn.callers != 0 || len(r.conn.open) > 0 {
		t.Fatal("the grant was used or released, or the attempt is still registered")
	}
}

func TestAWaitMovesOnlyToAConnectionThatRespondsAfterTheDoubt(t *testing.T) {
	rt, now := newRouter([]endpoint{{defaultHost, "1"}, {defaultHost, "2"}}, "", nil, nil), time.Now()
	for _, s := range rt.servers { // Each has a ping on its way, so none is sent.
		rt.conns[waitClass] = append(rt.conns[waitClass], &connection{router: rt, server: s, class: waitClass, ready: true, received: now, pinged: now})
	}
	rt.conns[waitClass][0].beginDoubt(now)
	if rt.acquireConn(waitKind, now, century) != nil {
		t.Fatal("a connection won the race without responding")
	}
}

func TestAnUnknownAttemptGoesOnlyToItsOwnInstance(t *testing.T) {
	k := claim{unknown: closedError(), instance: 7}
	c := &connection{instance: 8, level: 6, ready: true}
	for _, op := range []byte{opClaim, opAbandon} {
		failsWith(t, c.prepare(&request{requestFrame: requestFrame{op: op}, claim: &k}), "another cluster instance", ErrUnavailable)
	}
}

func TestPendingAbandonsAreBounded(t *testing.T) {
	direct, c, first, _ := setUpRoutes(t)
	c.router.mu.Lock()
	c.router.abandons = maxAbandons
	c.router.mu.Unlock()
	ok(t, acquire(t, c, "k").Release())
	first.deaf.Store(true)
	tries := begin(background, c, "k")
	waitForCounts(t, direct, "k", 1, 0)
	first.setDown(true)
	err := receive(t, tries)
	if failsWith(t, err, "", ErrUnknown); strings.Contains(err.Error(), "abandoning") {
		t.Fatal(err)
	}
}
