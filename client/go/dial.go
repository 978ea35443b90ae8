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

// lookUp makes each address of a name a server.
func (p *pool) lookUp(e endpoint) error {
	ips, err := p.resolve(p.life, e.host)
	if err != nil {
		return err
	}
	if len(ips) == 0 {
		return errors.New("the name has no address")
	}
	p.mu.Lock()
	defer p.unlock()
	p.setAddresses(e, ips[:min(len(ips), maxAddresses)])
	return nil
}

// lookUpFirst takes the place of dial for a name that has no addresses yet.
func (p *pool) lookUpFirst(s *server, l lane) {
	err := p.lookUp(s.endpoint)
	p.mu.Lock()
	defer p.unlock()
	s.dials[l]--
	if err != nil {
		p.failed(s, dialError(s.endpoint, err))
	}
}

// dial makes a connection and hands it to the pool. The server has the patience to answer the probe.
func (p *pool) dial(s *server, l lane, patience time.Duration) {
	c := &conn{pool: p, server: s, lane: l, ready: true, wake: make(chan struct{}, 1), open: map[tag][]*request{}}
	err := c.connect(patience)
	p.mu.Lock()
	defer p.unlock()
	s.dials[l]--
	if err == nil && p.life.Err() == nil {
		p.add(c)
		return
	}
	if c.socket != nil {
		c.socket.Close()
	}
	if p.life.Err() == nil {
		p.failed(s, dialError(s.endpoint, err))
	}
}

// add puts a new connection to use. The mutex is held.
func (p *pool) add(c *conn) {
	// A server that rests is dialled again, since there may be several behind one address. One connection to it is enough.
	spare := func(other *conn) bool { return other.server == c.server && !other.ready && len(other.open) == 0 }
	if i := slices.IndexFunc(p.conns[c.lane], spare); i >= 0 {
		p.conns[c.lane][i].close(c.noLeader())
	}
	p.conns[c.lane] = append(p.conns[c.lane], c)
	if c.frank && p.name != "" {
		c.tell(question{op: opInfo, key: p.name})
	}
	if c.ready {
		p.reached(c.server)
	} else {
		c.rest(c.noLeader())
	}
	c.keepWatch()
	p.spawn(c.read)
	p.spawn(c.write)
}

func (c *conn) connect(patience time.Duration) (err error) {
	dialer := net.Dialer{Timeout: dialTime, KeepAlive: keepAlive}
	if c.socket, err = dialer.DialContext(c.pool.life, "tcp", net.JoinHostPort(c.server.ip, c.server.port)); err != nil {
		return err
	}
	defer context.AfterFunc(c.pool.life, func() { c.socket.Close() })()
	if err := c.socket.SetDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	c.stream = c.socket
	if c.pool.tls != nil {
		c.config = c.pool.tls.configFor(c.server.host)
		c.stream = tls.Client(c.socket, c.config)
	}
	c.answers = bufio.NewScanner(c.stream)
	c.answers.Split(splitAnswers)
	if err := c.greet(); err != nil {
		return err
	}
	return c.socket.SetDeadline(time.Time{})
}

// greet sends the probe, and nothing else before the pong. The kernel of a frozen server takes bytes as ever, and a server
// judges our certificate after our handshake is over: an acquire that was sent to either would have an unknown outcome.
func (c *conn) greet() error {
	probe := question{op: opPing, number: probeNonce}
	_, _ = c.stream.Write(probe.appendTo(nil)) // if this fails, reading does, and may find the server's reason
	for {
		switch a, err := c.next(); {
		case err != nil:
			return err
		case a.op == opInfo:
			c.frank, c.ready = true, a.code != 0
		case a.op == opPing && a.number == probeNonce:
			return nil
		case a.op == opError && a.code == codeNeedsTLS:
			return errNeedsTLS
		case a.op == opError:
			return errors.New(a.key)
		default:
			return errGarbage
		}
	}
}
