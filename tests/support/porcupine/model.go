package main

// The sequential model of one key, written from docs/internals/protocol.md.
//
// It has no queue: an acquire takes effect when it is granted. It has a clock, because a lease may end only after its
// time. Each step happens as early as it can: at its call, at the previous step, or when the holders in its way may have
// expired. A step that would happen after its response is illegal. A lease has no latest end, since a fault may prolong
// it, so a holder stays until a step needs it gone.

import (
	"fmt"
	"slices"

	"github.com/anishathalye/porcupine"
)

// shortened returns how long a lease lasts at least, given that clock rates differ.
func shortened(lease int64) int64 {
	return lease / 100 * 99
}

// attempt names one attempt of a claim. The claim 0 stands for all acquires that nothing can end.
type attempt struct {
	claim, number int
}

func (a attempt) isEndedBy(later attempt) bool {
	return a.claim != 0 && a.claim == later.claim && a.number <= later.number
}

type holder struct {
	*grant
	expires   int64 // at the earliest
	isRenewed bool
}

// state is immutable: a step clones the slice that it changes.
type state struct {
	now     int64
	granted int       // how many of the grants that clients received have happened
	holders []holder  // oldest first
	unseen  []attempt // attempts that may hold the key without their client's knowledge
}

// step is what an operation does. It returns false if the state does not allow for the operation's response.
type step interface {
	apply(s *state) bool
	fmt.Stringer
}

// input is a step with the interval in which it must happen.
type input struct {
	step
	call, response int64
}

var model = porcupine.Model{
	Init: func() any { return state{} },
	Step: func(before, in, _ any) (bool, any) {
		s, op := before.(state), in.(input)
		s.now = max(s.now, op.call)
		if !op.apply(&s) || s.now > op.response {
			return false, nil
		}
		return true, s
	},
	Equal: func(x, y any) bool {
		a, b := x.(state), y.(state)
		return a.now == b.now && a.granted == b.granted && slices.Equal(a.holders, b.holders) && slices.Equal(a.unseen, b.unseen)
	},
	DescribeOperation: func(in, _ any) string { return in.(input).String() },
}

func (s *state) find(token uint64) int {
	return slices.IndexFunc(s.holders, func(h holder) bool { return h.token == token })
}

func (s *state) remove(at int) {
	s.holders = slices.Delete(slices.Clone(s.holders), at, at+1)
}

func (s *state) expire(at int) {
	s.now = max(s.now, s.holders[at].expires)
	s.remove(at)
}

// hasRoom counts a holder once for each of its slots.
func (s *state) hasRoom(g *grant) bool {
	taken, limit := max(len(g.slots), 1), g.limit
	for _, h := range s.holders {
		taken, limit = taken+max(len(h.slots), 1), min(limit, h.limit)
	}
	return len(s.holders) == 0 || taken <= limit
}

// end removes an attempt and the earlier ones of its claim. Their grant stays if it was renewed, or may have been.
func (s *state) end(last attempt) {
	if last.claim == 0 {
		return
	}
	s.unseen = slices.DeleteFunc(slices.Clone(s.unseen), func(a attempt) bool { return a.isEndedBy(last) })
	s.holders = slices.DeleteFunc(slices.Clone(s.holders), func(h holder) bool {
		return h.attempt.isEndedBy(last) && !h.isRenewed && len(h.unknownRenewals) == 0
	})
}

// grant is an acquire that received A.
type grant struct {
	token   uint64
	rank    int // among the key's grants, by token; -1 if the token was granted before
	limit   int
	slots   []int // nil without a pool
	lease   int64
	attempt attempt
	heldAt  int64 // A check shows that the grant had not ended by then.

	// A request without a response may take effect at any time after it was sent. These fields describe such requests.
	mayEndFrom      int64 // the first release, or the first successor of a grant that was never renewed
	unknownRenewals []renewal
	isReleased      bool // A release succeeded, so the lease cannot have expired.
}

type renewal struct {
	sent, lease int64
}

// expiry returns the earliest end of a lease that starts now.
func (g *grant) expiry(now, lease int64) int64 {
	if g.isReleased {
		return never
	}
	end := min(now+shortened(lease), g.mayEndFrom)
	for _, r := range g.unknownRenewals {
		end = min(end, max(now, r.sent)+shortened(r.lease))
	}
	return max(end, g.heldAt)
}

func (g *grant) hasSlotOf(h holder) bool {
	return slices.ContainsFunc(g.slots, func(slot int) bool { return slices.Contains(h.slots, slot) })
}

func (g *grant) apply(s *state) bool {
	if g.rank != s.granted || (g.attempt.claim != 0 && !slices.Contains(s.unseen, g.attempt)) {
		return false
	}
	s.granted++
	s.end(g.attempt)
	for slices.ContainsFunc(s.holders, g.hasSlotOf) {
		s.expire(slices.IndexFunc(s.holders, g.hasSlotOf))
	}
	for !s.hasRoom(g) {
		first := 0
		for at, h := range s.holders {
			if h.expires < s.holders[first].expires {
				first = at
			}
		}
		s.expire(first)
	}
	s.holders = append(slices.Clip(s.holders), holder{grant: g, expires: g.expiry(s.now, g.lease)})
	return true
}

func (g *grant) String() string {
	if g.slots != nil {
		return fmt.Sprintf("acquire with limit %d: G, token %d, slots %v", g.limit, g.token, g.slots)
	}
	return fmt.Sprintf("acquire with limit %d: A, token %d", g.limit, g.token)
}

// submit marks the moment at which an attempt is sent. From then on, it may hold the key unseen.
type submit attempt

func (a submit) apply(s *state) bool {
	if !slices.Contains(s.unseen, attempt(a)) {
		s.unseen = append(slices.Clone(s.unseen), attempt(a))
		slices.SortFunc(s.unseen, func(a, b attempt) int { return a.claim - b.claim })
	}
	return true
}

func (a submit) String() string { return fmt.Sprintf("send attempt %d of claim %d", a.number, a.claim) }

// settle is a response after which an attempt and the earlier ones neither wait nor hold the key.
type settle attempt

func (a settle) apply(s *state) bool {
	s.end(attempt(a))
	return true
}

func (a settle) String() string { return fmt.Sprintf("end attempt %d of claim %d", a.number, a.claim) }

// refuse is an acquire without a wait that received T.
type refuse struct{}

func (refuse) apply(s *state) bool { return len(s.holders) > 0 || len(s.unseen) > 0 }
func (refuse) String() string      { return "acquire without a wait: T" }

// renew is a renewal that received K.
type renew struct {
	token uint64
	lease int64
}

func (r renew) apply(s *state) bool {
	at := s.find(r.token)
	if at >= 0 {
		s.holders = slices.Clone(s.holders)
		h := &s.holders[at]
		h.expires, h.isRenewed = h.expiry(s.now, r.lease), true
	}
	return at >= 0
}

func (r renew) String() string { return fmt.Sprintf("renew token %d: K", r.token) }

// release is a release of this token that received R.
type release uint64

func (token release) apply(s *state) bool {
	at := s.find(uint64(token))
	if at >= 0 {
		s.remove(at)
	}
	return at >= 0
}

func (token release) String() string { return fmt.Sprintf("release token %d: R", uint64(token)) }

// held is a check that found this token held.
type held uint64

func (token held) apply(s *state) bool { return s.find(uint64(token)) >= 0 }
func (token held) String() string      { return fmt.Sprintf("check token %d: held", uint64(token)) }

// miss is a renewal, release or check that found this token not held.
type miss uint64

func (token miss) apply(s *state) bool {
	if at := s.find(uint64(token)); at >= 0 {
		s.expire(at)
	}
	return true
}

func (token miss) String() string {
	return fmt.Sprintf("renew, release or check token %d: not held", uint64(token))
}

// guess is a renewal, release or check that succeeded with a token that no client received.
type guess uint64

func (guess) apply(s *state) bool { return len(s.unseen) > 0 }

func (token guess) String() string {
	return fmt.Sprintf("renew, release or check token %d, which no client received: held", uint64(token))
}
