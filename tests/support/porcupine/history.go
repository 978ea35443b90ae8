package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sort"
	"time"
)

// never is later than any time in a history. Times are nanoseconds.
const never = math.MaxInt64 / 2

// anyNode is the node of a client library, whose history has calls instead of frames.
const anyNode = 0

// event is one line of a history. tests/support/judge/history.py defines the format.
type event struct {
	T        int64
	E        string
	Conn     json.RawMessage // a number or a string
	Node     int
	Op       string
	Failed   string
	Key      string
	Owner    *uint64
	Token    *uint64
	Wait     int64
	WaitMs   int64 `json:"wait_ms"`
	Lease    int64
	LeaseMs  int64 `json:"lease_ms"`
	Limit    int
	Claim    string
	Attempt  int
	Pool     uint64
	Slot     *int
	Slots    []int
	Held     uint64
	Campaign any // true or 1
}

type connection struct {
	isLibrary bool
	shut      int64 // when the client half-closed it
}

// request is an acquire, abandon, renewal, release or check with its response, if it has one.
type request struct {
	op             string // A, Z, K, R or H, whichever frame was used
	conn           *connection
	sent, answered int64
	outcome        string // the response's opcode; empty if it is unknown
	token          uint64 // of a renewal, a release, a check or a grant
	wait, lease    int64
	limit          int
	claim          string
	attempt        int
	hasPool        bool
	slots          []int // of a grant in a pool
	isHeld         bool  // the result of a check
	isCampaign     bool
	isCanceled     bool
}

// match identifies the requests to which a response can belong.
type match struct {
	conn, key string
	isToken   bool
	number    uint64
}

type pairing struct {
	conns map[string]*connection
	open  map[match][]*request
	byKey map[string][]*request
}

var kinds = map[string]string{"A": "A", "S": "A", "V": "A", "Q": "A", "Z": "Z", "K": "K", "L": "K", "R": "R", "H": "H"}

// readRequests reads events in any order, and returns the requests of each key in the order sent.
func readRequests(input io.Reader) (map[string][]*request, error) {
	var events []*event
	for decoder := json.NewDecoder(input); ; {
		next := new(event)
		if err := decoder.Decode(next); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("event %d: %w", len(events)+1, err)
		}
		if next.Conn != nil {
			events = append(events, next)
		}
	}
	sort.SliceStable(events, func(i, j int) bool { return events[i].T < events[j].T })
	pairs := pairing{map[string]*connection{}, map[match][]*request{}, map[string][]*request{}}
	for _, each := range events {
		if err := pairs.add(each); err != nil {
			return nil, fmt.Errorf("connection %s at %d: %w", each.Conn, each.T, err)
		}
	}
	return pairs.byKey, nil
}

func (p *pairing) add(e *event) error {
	if e.E == "open" {
		p.conns[string(e.Conn)] = &connection{isLibrary: e.Node == anyNode, shut: never}
	}
	conn := p.conns[string(e.Conn)]
	if conn == nil {
		return errors.New("it was never opened")
	}
	if e.E == "shut" {
		conn.shut = e.T
	}
	id := match{conn: string(e.Conn), key: e.Key}
	switch {
	case e.Owner != nil:
		id.number = *e.Owner
	case e.Token != nil:
		id.number, id.isToken = *e.Token, true
	default:
		return nil // Pings, names, queries and watches are not modeled.
	}
	switch e.E {
	case "send":
		p.send(e, conn, id)
	case "recv":
		return p.receive(e, id)
	}
	return nil
}

func (p *pairing) send(e *event, conn *connection, id match) {
	if e.Op == "C" {
		for _, acquire := range p.open[id] {
			acquire.isCanceled = true
		}
		return
	}
	sent := &request{
		op: kinds[e.Op], conn: conn, sent: e.T, answered: never, limit: max(e.Limit, 1), claim: e.Claim, attempt: e.Attempt,
		wait: duration(e.Wait, e.WaitMs), lease: duration(e.Lease, e.LeaseMs), isCampaign: e.Campaign != nil && e.Campaign != false,
		hasPool: e.Pool != 0,
	}
	if e.Token != nil {
		sent.token = *e.Token
	}
	p.open[id] = append(p.open[id], sent)
	p.byKey[e.Key] = append(p.byKey[e.Key], sent)
}

// receive gives a response to the oldest request that matches. Only an F may overtake, and it names its request's opcode.
func (p *pairing) receive(e *event, id match) error {
	open := p.open[id]
	if len(open) == 0 {
		return fmt.Errorf("the response %s belongs to no request", e.Op)
	}
	at := max(0, slices.IndexFunc(open, func(each *request) bool { return each.op == kinds[e.Failed] }))
	open[at].answered, open[at].outcome = e.T, e.Op
	open[at].slots, open[at].isHeld = e.Slots, e.Held != 0
	if e.Slots == nil && e.Slot != nil {
		open[at].slots = []int{*e.Slot}
	}
	if e.Token != nil {
		open[at].token = *e.Token
	}
	if p.open[id] = slices.Delete(open, at, at+1); len(p.open[id]) == 0 {
		delete(p.open, id)
	}
	return nil
}

func duration(seconds, milliseconds int64) int64 {
	return seconds*int64(time.Second) + milliseconds*int64(time.Millisecond)
}
