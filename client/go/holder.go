// Queries and describes the holders of a key.

package loquet

import (
	"context"
	"fmt"
	"strings"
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

// HolderDetails is a [Holder] with its slots, items and reservation. It is a separate type so that Holder stays
// comparable.
type HolderDetails struct {
	Holder
	Slots []int    // the holder's slots in ascending order; nil without a pool
	Items []string // their items; nil unless the server knows them all
	// Reservation is an operator's reason if the key has reservations and no holder. Holder then describes the first one,
	// and Address identifies the operator.
	Reservation string
}

// String is like [Holder.String], but describes a reservation as in "alice, who reserved gpu0: broken fan".
func (d HolderDetails) String() string {
	what := "the key"
	switch {
	case d.Reservation == "":
		return d.Holder.String()
	case len(d.Items) > 0:
		what = d.Items[0]
	case len(d.Slots) > 0:
		what = fmt.Sprint("slot ", d.Slots[0])
	}
	// The name may have only the start of the reason. If there is room, the name that the operator chose follows it.
	_, operator, _ := strings.Cut(d.Name, ": "+d.Reservation)
	return printable(d.Address + ", who reserved " + what + ": " + d.Reservation + operator)
}

// Who returns information about key and one of its holders. index selects the holder, from 0 (the oldest) to 999. If
// there is no such holder, only Holders and Waiters are set.
func (c *Client) Who(ctx context.Context, key string, index int) (Holder, error) {
	details, err := c.Details(ctx, key, index)
	return details.Holder, err
}

// Details is like [Client.Who], but also returns the holder's slots and items, or the reason for a reservation.
func (c *Client) Details(ctx context.Context, key string, index int) (HolderDetails, error) {
	if err := checkKey(key); err != nil {
		return HolderDetails{}, err.withKey(key)
	}
	if index < 0 || index >= maxListed {
		return HolderDetails{}, fail(ErrInvalid, "index must be from 0 to %d, not %d", maxListed-1, index).withKey(key)
	}
	got := c.router.call(ctx, requestFrame{op: opDetails, number: uint64(index), key: key})
	if got.err != nil {
		return HolderDetails{}, got.err.withKey(key)
	}
	return *got.holder, nil
}

// firstHolder asks the server that just refused an acquire who holds key. It returns nil if there is no prompt
// response.
func (rt *router) firstHolder(via *connection, key string) *HolderDetails {
	r := &request{requestFrame: requestFrame{op: opDetails, key: key}, deadline: time.Now().Add(holderQueryTimeout), once: true}
	rt.submitTo(via, r)
	if !r.await(holderQueryTimeout, nil, nil) {
		rt.giveUp(r)
	}
	return r.response.holder
}

// heldError returns the error for an acquire that found key held. holder may be nil.
func (c *Client) heldError(key string, holder *HolderDetails) *Error {
	if holder != nil && holder.Holders == 0 {
		holder = nil
	}
	const thisClient = "this client: by another thread or task, or by the caller itself (locks are not reentrant)"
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
	if holder != nil {
		err.Holder, err.Details = &holder.Holder, holder
	}
	return err
}
