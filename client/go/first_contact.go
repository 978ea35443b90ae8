// Warns once if a client that needs a server has never reached a ready one. Calls that wait without a limit would
// otherwise hide a wrong address. All methods in this file require router.mu to be held.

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

// expectContact is called whenever the router needs a connection.
func (rt *router) expectContact(now time.Time) {
	if rt.contact.isSettled || rt.contact.timer != nil || !rt.events.hasLogger() {
		return
	}
	rt.contact.began = now
	rt.contact.timer = time.AfterFunc(firstContactTimeout, func() {
		rt.mu.Lock()
		defer rt.mu.Unlock()
		rt.warnOfNoContact()
	})
}

// checkContact warns as soon as every address has failed, because a program may exit when its first call does.
func (rt *router) checkContact() {
	allFailed := !slices.ContainsFunc(rt.servers, func(s *server) bool { return s.why == nil })
	if allFailed && (rt.allDeny() || !rt.mayHaveOtherNodes()) {
		rt.warnOfNoContact()
	}
}

// closeContact warns if the client is closed after it has waited for a server in vain.
func (rt *router) closeContact() {
	if time.Since(rt.contact.began) >= maxStagger || rt.failedDials >= uint64(len(rt.servers)) {
		rt.warnOfNoContact()
	}
	rt.settleContact()
}

func (rt *router) settleContact() {
	if rt.contact.isSettled = true; rt.contact.timer != nil {
		rt.contact.timer.Stop()
	}
}

func (rt *router) warnOfNoContact() {
	if rt.contact.isSettled || rt.contact.timer == nil {
		return
	}
	rt.settleContact()
	var causes []string
	for _, s := range rt.servers {
		if cause := s.failureText(); !slices.Contains(causes, cause) {
			causes = append(causes, cause)
		}
	}
	rt.events.warn(context.Background(), "loquet: no server has been reached yet; check the endpoints",
		slog.String("error", strings.Join(causes, "; ")))
}

// failureText names s and says why it cannot be used.
func (s *server) failureText() string {
	switch {
	case s.why != nil:
		return s.why.text
	case s.ip == "":
		return lookupTimeoutError(s.endpoint).text
	}
	return s.String() + " did not respond in time"
}
