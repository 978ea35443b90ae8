package loquet

import "time"

// A term is what is certain about a lease. It is pure: its moments are readings of leaseClock that it is given.
type validity struct {
	lease      time.Duration // what renewals ask for
	unanswered time.Duration // the shortest lease of a renewal without an answer, which may still be done after a later one
	renewAt    time.Duration
	lostAt     time.Duration
}

// reliable is for how long after sending its request a holder may work. A tenth is left out since a time service may slow
// the clock by as much, and another tenth, a second at most, for the work to stop in.
func reliable(lease time.Duration) time.Duration {
	return lease - lease/10 - min(lease/10, time.Second)
}

func newValidity(lease, sentAt time.Duration) validity {
	t := validity{unanswered: maxTime}
	t.begin(lease, sentAt)
	return t
}

func (t *validity) begin(lease, sentAt time.Duration) {
	certain := min(lease, t.unanswered)
	t.lease, t.renewAt, t.lostAt = lease, sentAt+min(certain/3, maxRenewGap), sentAt+reliable(certain)
}

// shorten allows for a renewal that is about to be sent: a shorter lease counts from now, whether an answer comes or not.
func (t *validity) shorten(lease, now time.Duration) {
	t.renewAt, t.lostAt = min(t.renewAt, now+lease/3), min(t.lostAt, now+reliable(lease))
}

// note takes the outcome of a renewal.
func (t *validity) recordRenewal(lease time.Duration, got *outcome) {
	if got.mayShorten {
		t.unanswered = min(t.unanswered, lease)
	}
	if got.isRenewed() {
		t.begin(lease, got.sentAt)
	}
}

// postpone plans the next try after a renewal that failed.
func (t *validity) postpone(now time.Duration) {
	t.renewAt = now + min(t.lease/10, t.unanswered/10, maxRetryGap)
}
