// Claims, with which an acquire recovers from an attempt whose response was lost (the "claim each acquisition",
// "supersede an unknown attempt" and "abandon what stays unknown" rules).
//
// Each call has one claim, and each acquire that it writes is an attempt of that claim. If an attempt gets no response, a
// waiting call sends the next one, which takes over its grant or its position in the queue. A call that ends without a
// grant after that abandons its attempts in the background.
//
// A wait without an end is continued in the same way, each time that half of an attempt's wait has passed (the "campaign
// until canceled" rule). That attempt is abandoned like an unknown one, but does not make the call's outcome unknown.

package loquet

import (
	"crypto/rand"
	"time"
)

// A claim identifies one acquisition of one key, and of the keys that are linked to it. While a request refers to it,
// router.mu guards its fields.
type claim struct {
	id       [16]byte // a secret, like a token
	attempts uint32   // the number of the last attempt that may have been sent
	unknown  *Error   // why the outcome of an attempt is unknown; nil if all outcomes are known
	instance uint64   // the cluster instance that received that attempt, or the one that was continued
	set      []string // the sorted keys that a set still lacks, beginning with that of the acquisition; nil for a single key

	hasLinks    bool // an attempt has asked for all keys in set
	isContinued bool // an attempt was given up in favor of the next; see continueIfDue
}

func (k *claim) draw() *Error {
	if _, err := rand.Read(k.id[:]); err != nil {
		return fail(ErrUnavailable, "request not sent: the system's random generator failed: %v", err).because(err)
	}
	return nil
}

// nextAttempt makes the acquire q the next attempt of the claim.
func (k *claim) nextAttempt(q *requestFrame) {
	k.attempts++
	q.claimID, q.attempt = &k.id, k.attempts
}

// hasStrayAttempt reports whether an attempt was given up, and may still hold a key or wait for it.
func (k *claim) hasStrayAttempt() bool { return k.unknown != nil || k.isContinued }

// admits reports whether the server of c can end any stray attempt.
func (k *claim) admits(c *connection) bool {
	return !k.hasStrayAttempt() || c.instance == k.instance
}

// recordOutcome notes whether r, a completed acquire, is an unknown attempt of its claim.
func (rt *router) recordOutcome(r *request) {
	if r.err != nil && r.sent {
		rt.mu.Lock()
		defer rt.mu.Unlock()
		r.claim.unknown, r.claim.instance = r.err, r.conn.instance
	}
}

// continueIfDue gives up r if it has used half of its wait. The server is not told, because the next
// attempt takes over its position or its grant. Otherwise continueIfDue returns the delay until it must be called again.
func (rt *router) continueIfDue(r *request) time.Duration {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if r.isDone() || !r.sent {
		return r.wait / 2
	}
	if left := r.sentAt + r.wait/2 - rt.leaseClock(); left > 0 {
		return left
	}
	r.claim.isContinued, r.claim.instance = true, r.conn.instance
	r.isContinued, r.givenUp = true, true
	r.conn.callers--
	r.conn.countPending(r, -1)
	r.response.op = opTimeout // If the call ends before the next attempt, it has waited in vain.
	r.finish(nil)
	return 0
}

// abandonKeys abandons the keys that the attempts have asked for, except for those that the last one, r, was granted.
// It returns false if it had no room for all of them.
func (a *acquisition) abandonKeys(r *request) bool {
	keys, granted := []string{a.key}, 0
	if a.claim.hasLinks {
		keys = a.claim.set
	}
	if r.response.isGrant() {
		if granted = 1; r.chain != nil {
			granted = r.chain.granted()
		}
	}
	for _, key := range keys[granted:] {
		if !a.router.abandonInBackground(&a.claim, key, r.lease, a.newOwner()) {
			return false
		}
	}
	return true
}

// abandonInBackground ends whatever the attempts of k have left on key, and tries for as long as a release. It
// returns false if too many abandons are pending. The calling goroutine must have entered the router.
func (rt *router) abandonInBackground(k *claim, key string, lease time.Duration, owner uint64) bool {
	q := requestFrame{op: opAbandon, number: owner, key: key, claimID: &k.id, attempt: k.attempts}
	abandon := rt.newPendingRelease(q, lease, origin{k.instance, true})
	abandon.claim = k
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if rt.abandons == maxAbandons {
		return false
	}
	// Unless there is a backlog, submit before the call returns, to be ahead of the application's next acquire.
	if rt.abandons++; rt.abandons <= maxReleases {
		rt.mu.Unlock()
		abandon.first = abandon.submit(0)
		rt.mu.Lock()
	}
	rt.queueRelease(abandon)
	return true
}
