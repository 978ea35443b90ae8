// Asks whether a token holds its key (the "never guess a check" rule in docs/internals/protocol.md).

package loquet

import (
	"context"
	"time"
)

// A TokenCheck is the result of [Client.Check]. It is the zero value if the token does not hold the key.
type TokenCheck struct {
	Held bool
	// Left is the rest of the lease, less the time that the check took and 10% for clock drift. It may be 0 although Held
	// is set. A release ends the lock sooner.
	Left    time.Duration
	Slot    int // the holder's slot in its pool, if HasSlot is set
	HasSlot bool
}

// Check asks the cluster whether token holds key. It is linearizable and changes nothing. It needs the permission to
// lock key, and tries for at most five seconds. An error says nothing about the token.
//
// The lock may end right after the check, so a resource that can store tokens should compare them instead.
func (c *Client) Check(ctx context.Context, key string, token uint64) (TokenCheck, error) {
	if err := checkKey(key); err != nil {
		return TokenCheck{}, err.withKey(key)
	}
	if token == 0 {
		return TokenCheck{}, fail(ErrInvalid, "token must not be 0").withKey(key)
	}
	got := c.router.call(ctx, requestFrame{op: opCheck, token: token, key: key})
	if got.err != nil || !got.isHeld() {
		return TokenCheck{}, got.err.withKey(key)
	}
	result := TokenCheck{Held: true, Left: max(lessDrift(got.left)-(c.router.leaseClock()-got.sentAt), 0)}
	if got.slot != noSlot {
		result.Slot, result.HasSlot = int(got.slot), true
	}
	return result, nil
}
