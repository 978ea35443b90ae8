package loquet

import (
	"context"
	"fmt"
	"time"
)

// Holder describes one holder of a key, and the key at that moment.
type Holder struct {
	Name    string        // what the holder says of itself, which proves nothing
	Address string        // what the server knows of it: its address, or the name in its certificate
	Held    time.Duration // for how long it has held the key; negative if that is unknown
	Left    time.Duration // of its lease

	Holders int // how many hold the key
	Limit   int // the smallest limit among them
	Waiters int // how many wait for it
}

// String gives words like "web-3/4711 deploy for 12m0s and by 2 more, 1 waiting".
func (h Holder) String() string {
	if h.Holders == 0 {
		return "nobody"
	}
	text := h.Name
	if text == "" {
		text = h.Address
	}
	if text == "" {
		text = "another"
	}
	if h.Held >= 0 {
		text += " for " + h.Held.Round(time.Second).String()
	}
	if h.Holders > 1 {
		text += fmt.Sprintf(" and by %d more", h.Holders-1)
	}
	if h.Waiters > 0 {
		text += fmt.Sprintf(", %d waiting", h.Waiters)
	}
	return printable(text)
}

// Who tells about key and one of its holders. index counts them from 0, the longest-standing, up to 999. If there are not
// so many, only Holders and Waiters are set.
func (c *Client) Who(ctx context.Context, key string, index int) (Holder, error) {
	if err := checkKey(key); err != nil {
		return Holder{}, err
	}
	if index < 0 || index >= maxListed {
		return Holder{}, fail(ErrInvalid, "the index must be from 0 to %d, not %d", maxListed-1, index)
	}
	got := c.pool.call(ctx, requestFrame{op: opWho, number: uint64(index), key: key})
	if got.err != nil {
		return Holder{}, got.err
	}
	return *got.holder, nil
}

// firstHolder asks the server that has just refused key who holds it. It returns nil if that is not known at once.
func (p *pool) firstHolder(via *conn, key string) *Holder {
	r := &request{requestFrame: requestFrame{op: opWho, key: key}, deadline: time.Now().Add(holderQueryTimeout), once: true}
	p.submitTo(via, r)
	if !r.await(holderQueryTimeout, nil, nil) {
		p.abandon(r)
	}
	return r.response.holder
}

func heldError(key string, holder *Holder) *Error {
	if holder == nil || holder.Holders == 0 {
		return fail(ErrHeld, "%s is held by another", quote(key))
	}
	err := fail(ErrHeld, "%s is held by %s", quote(key), holder)
	err.Holder = holder
	return err
}
