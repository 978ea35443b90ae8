// Warns once if a client that needs a server has never reached a ready one. Calls that wait without a limit would
// otherwise hide a wrong address. All methods in this file require pool.mu to be held.

package loquet

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"
)

// firstContact is the state of that warning.
type firstContact struct {
	isSettled bool        // a server was ready, or the warning was logged
	began     time.Time   // when the client first needed a server
	timer     *time.Timer // nil until then
}

// expectContact is called whenever the pool needs a connection.
func (p *pool) expectContact(now time.Time) {
	if p.contact.isSettled || p.contact.timer != nil || !p.events.hasLogger() {
		return
	}
	p.contact.began = now
	p.contact.timer = time.AfterFunc(contactTimeout, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.warnOfNoContact()
	})
}

// checkContact warns as soon as every address has failed, because a program may exit when its first call does.
func (p *pool) checkContact() {
	if !slices.ContainsFunc(p.servers, func(s *server) bool { return s.why == nil }) {
		p.warnOfNoContact()
	}
}

// closeContact warns if the client is closed after it has waited for a server in vain.
func (p *pool) closeContact() {
	if time.Since(p.contact.began) >= maxStagger {
		p.warnOfNoContact()
	}
	p.settleContact()
}

func (p *pool) settleContact() {
	if p.contact.isSettled = true; p.contact.timer != nil {
		p.contact.timer.Stop()
	}
}

func (p *pool) warnOfNoContact() {
	if p.contact.isSettled || p.contact.timer == nil {
		return
	}
	p.settleContact()
	var causes []string
	for _, s := range p.servers {
		if cause := s.failureText(); !slices.Contains(causes, cause) {
			causes = append(causes, cause)
		}
	}
	p.events.warn(context.Background(), "loquet: no server has been reached yet; check the endpoints",
		slog.String("error", strings.Join(causes, "; ")))
}

// failureText names s and says why it cannot be used.
func (s *server) failureText() string {
	switch {
	case s.why != nil:
		return s.why.text
	case s.ip == "":
		return "cannot connect to " + s.String() + ": the name was not resolved in time"
	}
	return s.String() + " did not respond in time"
}
