// The state of an election, as an event of a watch reports it.

package loquet

import "fmt"

// A State says who leads an election. For any other key, it describes the oldest holder.
type State struct {
	Leader  *Leader // nil if the key is free
	Holders int     // above 1 only for a semaphore or a read lock

	// Instance identifies the history that Revision refers to. It changes when a cluster is restored or an in-memory
	// server restarts. Revision increases with each state, except at a reset.
	Instance, Revision uint64 `json:",string"`

	// Reset reports that Instance has changed or the cluster was rolled back since the observer's previous state, so
	// the revisions are unrelated.
	Reset bool
}

// A Leader is the oldest holder of a key. Another client chose its Name and Value, so escape them for display.
type Leader struct {
	Name          string // the name that the leader chose; not authenticated
	Address       string // the leader's address, or the name in its certificate, as seen by the server
	RemoteAddress string // the leader's address if Address is the name in its certificate, or else empty
	Value         string // the leader's value, which may be arbitrary bytes
}

// String returns a description that is safe to print, such as `web-3/4711 api with the value "web-3:8080"`.
func (l Leader) String() string {
	name := Holder{Name: l.Name, Address: l.Address, Held: -1, Holders: 1}.String()
	if l.Value == "" {
		return name
	}
	return fmt.Sprintf("%s with the value %q", name, l.Value)
}

// String returns a description that is safe to print, such as "no leader at revision 42".
func (s State) String() string {
	text := "no leader"
	if s.Leader != nil {
		text = s.Leader.String()
	}
	if s.Holders > 1 {
		text += fmt.Sprintf(" and %d more", s.Holders-1)
	}
	text += fmt.Sprint(" at revision ", s.Revision)
	if s.Reset {
		text += " (reset)"
	}
	return text
}

// clone returns a copy that shares no memory with s.
func (s State) clone() State {
	if s.Leader != nil {
		leader := *s.Leader
		s.Leader = &leader
	}
	return s
}

// looksLike reports whether both states have the same number of holders and the same leader.
func (s State) looksLike(other State) bool {
	return s.Holders == other.Holders && (s.Holders == 0 || *s.Leader == *other.Leader)
}
