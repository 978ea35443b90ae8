// Queries and describes the holders of a key.

package loquet

import (
	"context"
	"fmt"
	"time"
)

// Holder describes one holder of a key, and the state of the key at the time of the query.
type Holder struct {
	Name    string        // the name that the holder chose; not authenticated
	Address string        // the holder's address, or the name in its certificate, as seen by the server
	Held    time.Duration // how long it has held the key; negative if unknown
	Left    time.Duration // time left on its lease

	Holders int // number of holders of the key
	Limit   int // maximum number of holders: the smallest limit that any current holder requested
	Waiters int // number of waiters for the key

	RemoteAddress string // the holder's address if Address is the name in its certificate, or else empty
}

// String returns a description such as "web-3/4711 deploy for 12m0s and by 2 more, 1 waiting".
func (h Holder) String() string {
	if h.Holders == 0 {
		return "nobody"
	}
	text := h.Name
	if text == "" {
		text = h.Address
	}
	if text == "" {
		text = "another client"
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

// Who returns information about key and one of its holders. index selects the holder, from 0 (the oldest) to 999. If
// there is no such holder, only Holders and Waiters are set.
func (c *Client) Who(ctx context.Context, key string, index int) (Holder, error) {
	if err := checkKey(key); err != nil {
		return Holder{}, err.withKey(key)
	}
	if index < 0 || index >= maxListed {
		return Holder{}, fail(ErrInvalid, "index must be from 0 to %d, not %d", maxListed-1, index).withKey(key)
	}
	got := c.pool.call(ctx, requestFrame{op: opWho, number: uint64(index), key: key})
	if got.err != nil {
		return Holder{}, got.err.withKey(key)
	}
	return *got.holder, nil
}

// firstHolder asks the server that just refused an acquire who holds key. It returns nil if there is no prompt
// response.
func (p *pool) firstHolder(via *conn, key string) *Holder {
	r := &request{requestFrame: requestFrame{op: opWho, key: key}, deadline: time.Now().Add(holderQueryTimeout), once: true}
	p.submitTo(via, r)
	if !r.await(holderQueryTimeout, nil, nil) {
		p.giveUp(r)
	}
	return r.response.holder
}

// heldError returns the error for an acquire that found key held. holder may be nil.
func (c *Client) heldError(key string, holder *Holder) *Error {
	if holder != nil && holder.Holders == 0 {
		holder = nil
	}
	const thisClient = "this client; locks are not reentrant"
	by := "another client"
	switch isOwn := c.locks.has(key); {
	case holder != nil && isOwn:
		by = holder.String() + ". It is held by " + thisClient
	case holder != nil:
		by = holder.String()
	case isOwn:
		by = thisClient
	}
	err := fail(ErrHeld, "%s is held by %s", quote(key), by)
	err.Holder = holder
	return err
}
