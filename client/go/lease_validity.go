package loquet

import "time"

// A leaseValidity tracks how long a lease can be relied on and when to renew it. It never reads the clock: callers pass in
// leaseClock readings.
type leaseValidity struct {
	lease          time.Duration // the lease that renewals request
	unanswered     time.Duration // shortest lease of any unanswered renewal; that renewal may yet override a later one
	renewAt        time.Duration
	lostAt         time.Duration
	leftUnanswered bool // an unanswered renewal may still arrive and extend the lease
}

// lessDrift subtracts 10% from a lease, because NTP may slow the clock by that much.
func lessDrift(lease time.Duration) time.Duration { return lease - lease/10 }

// reliable returns how long a holder may rely on a lease, counted from when the holder sent its request. Besides the
// drift, it subtracts another 10%, but at most one second, to give the protected work time to stop.
func reliable(lease time.Duration) time.Duration {
	return lessDrift(lease) - min(lease/10, time.Second)
}

func newLeaseValidity(lease, sentAt time.Duration) leaseValidity {
	t := leaseValidity{unanswered: day}
	t.begin(lease, sentAt)
	return t
}

func (t *leaseValidity) begin(lease, sentAt time.Duration) {
	certain := min(lease, t.unanswered)
	t.lease, t.renewAt, t.lostAt = lease, sentAt+min(certain/3, maxRenewInterval), sentAt+reliable(certain)
}

// shorten accounts for a renewal that is about to be sent. If the renewal would end the lease sooner, the earlier end
// applies at once, because the server may execute the renewal even if no response arrives.
func (t *leaseValidity) shorten(lease, now time.Duration) {
	t.renewAt, t.lostAt = min(t.renewAt, now+lease/3), min(t.lostAt, now+reliable(lease))
}

// recordRenewal updates the validity with the outcome of a renewal.
func (t *leaseValidity) recordRenewal(lease time.Duration, got *outcome) {
	t.leftUnanswered = t.leftUnanswered || got.unanswered
	if got.mayShorten {
		t.unanswered = min(t.unanswered, lease)
	}
	if got.isRenewed() {
		t.begin(lease, got.sentAt)
	}
}

// postpone schedules the next attempt after a failed renewal, whose duration counts toward the pause.
func (t *leaseValidity) postpone(began time.Duration) {
	t.renewAt = began + min(t.lease/10, t.unanswered/10, maxRenewRetry)
}
