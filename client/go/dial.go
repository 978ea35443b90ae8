// Resolves host names, connects to servers, and performs the handshake.

package loquet

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"time"
)

// lookUp resolves the host name of e and records each address as a server.
func (p *pool) lookUp(e endpoint) error {
	ips, err := p.resolve(p.lifetime, e.host)
	if err != nil {
		return err
	}
	if len(ips) == 0 {
		return errors.New("the host name has no addresses")
	}
	p.mu.Lock()
	defer p.unlock()
	p.setAddresses(e, ips[:min(len(ips), maxAddresses)])
	return nil
}

// lookUpFirst performs the first DNS lookup for server s. The pool calls it instead of dial while s has only a host
// name and no address yet.
func (p *pool) lookUpFirst(s *server, class connClass) {
	err := p.lookUp(s.endpoint)
	p.mu.Lock()
	defer p.unlock()
	s.dials[class]--
	if err != nil {
		p.failed(s, dialError(s.endpoint, err))
	}
}

// dial connects to s and adds the connection to the pool. timeout limits the handshake.
func (p *pool) dial(s *server, class connClass, timeout time.Duration) {
	c := &conn{pool: p, server: s, class: class, ready: true, wake: make(chan struct{}, 1), open: map[tag][]*request{}}
	reason, err := c.connect(timeout)
	p.mu.Lock()
	defer p.unlock()
	s.dials[class]--
	if err == nil && p.lifetime.Err() == nil {
		p.add(c, reason)
		return
	}
	if c.socket != nil {
		c.socket.Close()
	}
	if errors.Is(err, errOverQuota) && class == immediateClass {
		p.reuseIdleConn()
	}
	if p.lifetime.Err() == nil {
		p.failed(s, dialError(s.endpoint, err))
	}
}

// reuseIdleConn uses an idle connection for waiting acquires for the other requests instead. At the connection quota, a
// client could otherwise neither renew nor release the lock that it has just waited for. The caller must hold p.mu.
func (p *pool) reuseIdleConn() {
	if i := slices.IndexFunc(p.conns[waitClass], func(c *conn) bool { return c.hasRoom() && c.callers == 0 }); i >= 0 {
		c := p.conns[waitClass][i]
		p.conns[waitClass] = without(p.conns[waitClass], c)
		c.class = immediateClass
		p.conns[immediateClass] = append(p.conns[immediateClass], c)
	}
}

// add starts using a new connection. If its server is not ready, reason says why. The caller must hold p.mu.
func (p *pool) add(c *conn, reason byte) {
	// The pool keeps dialing an address whose server is not ready, because the address may be a load balancer for
	// several servers. Unused connections could therefore pile up. If there already is an unused connection to this
	// address, close it.
	spare := func(other *conn) bool { return other.server == c.server && !other.ready && len(other.open) == 0 }
	if i := slices.IndexFunc(p.conns[c.class], spare); i >= 0 {
		p.conns[c.class][i].close(c.noLeader())
	}
	p.conns[c.class] = append(p.conns[c.class], c)
	if c.hasInfo && p.name != "" {
		c.sendControl(requestFrame{op: opInfo, key: p.name})
	}
	p.mayConflict = p.mayConflict || c.instance != 0
	switch {
	case c.ready:
		p.reached(c.server)
	case reason == reasonNoLeader || reason == reasonStopping:
		c.suspend(c.noLeader())
	case reason == reasonQuarantine:
		c.suspendExceptReleases(c.quarantine())
	// The server gave another reason, such as a missing permission, so the cluster may or may not be in quarantine. A
	// cluster in quarantine still accepts releases, so keep sending releases.
	default:
		c.suspendExceptReleases(c.noLeader())
	}
	c.armWatchdog()
	p.spawn(c.read)
	p.spawn(c.write)
}

// suspendExceptReleases is like suspend, but still sends the queued releases, which a cluster in quarantine accepts.
func (c *conn) suspendExceptReleases(why *Error) {
	p := c.pool
	var releases []*request
	p.queues[immediateClass] = slices.DeleteFunc(p.queues[immediateClass], func(r *request) bool {
		if r.op == opRelease {
			releases = append(releases, r)
		}
		return r.op == opRelease
	})
	c.suspend(why)
	for _, r := range releases {
		c.enqueue(r)
	}
}

func (c *conn) connect(timeout time.Duration) (reason byte, err error) {
	dialer := net.Dialer{Timeout: dialTimeout, KeepAlive: keepAlive}
	if c.socket, err = dialer.DialContext(c.pool.lifetime, "tcp", net.JoinHostPort(c.server.ip, c.server.port)); err != nil {
		return 0, err
	}
	defer context.AfterFunc(c.pool.lifetime, func() { c.socket.Close() })()
	if err := c.socket.SetDeadline(time.Now().Add(timeout)); err != nil {
		return 0, err
	}
	c.stream = c.socket
	if c.pool.tls != nil {
		c.config = c.pool.tls.configFor(c.server.host)
		c.stream = tls.Client(c.socket, c.config)
	}
	c.responses = bufio.NewScanner(c.stream)
	c.responses.Split(splitResponses)
	if reason, err = c.handshake(); err != nil {
		return 0, err
	}
	return reason, c.socket.SetDeadline(time.Time{})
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
	for {
		switch a, err := c.next(); {
		case err != nil:
			return 0, err
		case a.op == opInfo:
			c.hasInfo, c.level, c.ready = true, a.level, a.code != 0
		case a.op == opInstance:
			c.instance, c.received = a.number, time.Now()
		case a.op == opPing && a.number == probe3Nonce:
		case a.op == opPing && a.number == probeNonce:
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
	for _, queue := range p.queues {
		if i := slices.IndexFunc(queue, func(r *request) bool { return r.key != "" }); i >= 0 {
			return queue[i].key
		}
	}
	return ""
}
