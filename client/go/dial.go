// Connects to servers and performs the handshake.

package loquet

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"syscall"
	"time"
)

func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	dialer := net.Dialer{KeepAlive: keepAlive}
	return dialer.DialContext(ctx, "tcp", address)
}

// dial connects to s and adds the connection to the pool. timeout limits the handshake.
func (p *pool) dial(s *server, class connClass, timeout time.Duration) {
	c := &conn{pool: p, server: s, class: class, ready: true, wake: make(chan struct{}, 1), open: map[tag][]*request{}}
	c.watches = map[uint64]*request{}
	reason, err := c.connect(timeout)
	p.mu.Lock()
	defer p.unlock()
	s.dials[class]--
	isSurplus := class == waitClass && p.waitConnsLeft() <= 0 && slices.ContainsFunc(p.conns[class], (*conn).isResponsive)
	if err == nil && p.lifetime.Err() == nil && !isSurplus {
		s.dialedAt[class] = time.Now()
		p.add(c, reason)
		return
	}
	if c.socket != nil {
		c.socket.Close()
	}
	if err != nil && p.lifetime.Err() == nil {
		p.recordScarcity(s, err)
		p.failed(s, dialError(s.endpoint, err))
	}
}

// recordScarcity makes requests share the existing connections for a while if a dial to s failed because there are too
// many. A server or proxy at its limit may hang up without a reason, so any failure counts if another connection to s
// works. The caller must hold p.mu.
func (p *pool) recordScarcity(s *server, err error) {
	isScarce := errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, errOverQuota)
	p.eachConn(func(c *conn) { isScarce = isScarce || c.server == s && c.isResponsive() })
	if isScarce {
		p.scarceUntil = time.Now().Add(scarcePeriod)
	}
}

// add starts using a new connection. If its server is not ready, reason says why. The caller must hold p.mu.
func (p *pool) add(c *conn, reason byte) {
	// The pool keeps dialing an address whose server is not ready, because the address may be a load balancer for
	// several servers. Unused connections could therefore pile up. If there already is an unused connection to this
	// address, close it.
	spare := func(other *conn) bool { return other.server == c.server && !other.ready && len(other.open) == 0 }
	if i := slices.IndexFunc(p.conns[c.class], spare); i >= 0 {
		p.conns[c.class][i].closeUnneeded(c.noLeader())
	}
	p.conns[c.class] = append(p.conns[c.class], c)
	if c.hasInfo && p.name != "" {
		c.sendControl(requestFrame{op: opInfo, key: p.name})
	}
	p.mayConflict = p.mayConflict || c.instance != 0
	switch {
	case c.ready:
		c.resume()
	case reason == reasonNoLeader || reason == reasonStopping:
		c.suspend(c.noLeader())
	case reason == reasonQuarantine:
		c.suspendExceptReleases(c.quarantine())
	// The server gave another reason, such as a missing permission, so the cluster may or may not be in quarantine. A
	// cluster in quarantine still accepts releases, so keep sending releases.
	default:
		c.suspendExceptReleases(c.noLeader())
	}
	p.eachConn((*conn).armWatchdog) // The new connection may have made an idle one unnecessary.
	p.spawn(c.read)
	p.spawn(c.write)
}

// suspendExceptReleases is like suspend, but still sends the queued releases, which a cluster in quarantine accepts.
func (c *conn) suspendExceptReleases(why *Error) {
	releases := c.pool.queues[idempotentKind].extract(func(r *request) bool { return r.op == opRelease })
	c.suspend(why)
	for _, r := range releases {
		c.enqueue(r)
	}
}

// connect opens the socket and performs the handshake, for which it allows timeout in running time.
func (c *conn) connect(timeout time.Duration) (reason byte, err error) {
	p := c.pool
	if err := p.within(dialTimeout, func(ctx context.Context) (err error) {
		c.socket, err = p.dialSocket(ctx, net.JoinHostPort(c.server.ip, c.server.port))
		return err
	}); err != nil {
		return 0, err
	}
	c.stream = c.socket
	if p.tls != nil {
		c.config = p.tls.configFor(c.server.host)
		c.stream = tls.Client(c.socket, c.config)
	}
	c.responses = bufio.NewScanner(c)
	c.responses.Split(splitResponses)
	err = p.within(timeout, func(ctx context.Context) (err error) {
		defer context.AfterFunc(ctx, func() { c.socket.Close() })()
		reason, err = c.handshake()
		return err
	})
	c.received = time.Now()
	c.openedAt = c.received
	return reason, err
}

// handshake sends pings and waits for the pong. No request may be sent earlier, because a successful write proves
// little: the kernel of a frozen server still accepts data, and a TLS server may still reject the client certificate.
// In both cases an acquire would have an unknown outcome.
//
// If a server at feature level 3 is not ready, handshake also finds out why, because a cluster in quarantine still
// accepts releases. It sends a renewal for token 0, which holds no lock, and returns the reason from the FAILED
// response.
func (c *conn) handshake() (reason byte, err error) {
	probe, probe3 := requestFrame{op: opPing, number: probeNonce}, requestFrame{op: opPing, number: probe3Nonce}
	reasonQuery := requestFrame{op: opExtendOnly}
	// If the write fails, the read below fails too, and may return the server's reason.
	_, _ = c.stream.Write(probe.appendTo(probe3.appendTo(nil)))
	for sentAt := time.Now(); ; {
		switch a, err := c.next(); {
		case err != nil:
			return 0, err
		case a.op == opInfo:
			c.hasInfo, c.level, c.ready = true, a.level, a.code != 0
		case a.op == opInstance:
			c.instance = a.number
		case a.op == opPing && a.number == probe3Nonce:
		case a.op == opPing && a.number == probeNonce:
			c.probeTrip = time.Since(sentAt)
			c.roundTrip = c.probeTrip
			if !c.ready && c.level >= 3 {
				reasonQuery.key = c.pool.queuedKey()
			}
			if reasonQuery.key == "" {
				return reasonNoLeader, nil
			}
			_, _ = c.stream.Write(reasonQuery.appendTo(nil))
		case reasonQuery.key != "" && reasonQuery.matches(&a):
			return a.code, nil
		case a.op == opError && a.code == codeNeedsTLS:
			return 0, errNeedsTLS
		case a.op == opError && a.code == codeOverQuota:
			return 0, errOverQuota
		case a.op == opError:
			return 0, errors.New(a.key)
		default:
			return 0, errProtocol
		}
	}
}

// queuedKey returns the key of any queued request, or "" if there is none. The handshake needs a key that the client
// has permission to use, and the client probably has permission for the keys of its own requests.
func (p *pool) queuedKey() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	for kind := range p.queues {
		for _, r := range p.queues[kind].urgency {
			if r.key != "" {
				return r.key
			}
		}
	}
	return ""
}
