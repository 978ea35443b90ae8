// Leader election on one key.

package loquet

import (
	"context"
	"errors"
	"log/slog"
	"time"
)

// An Election chooses one leader among the clients that campaign on a key. The leader is the key's exclusive holder.
// An Election is safe for concurrent use.
type Election struct {
	client  *Client
	key     string
	lease   time.Duration
	maxHold time.Duration
	invalid *Error // what every method returns if the key or an option is invalid
}

// Election returns the election on key, without contacting a server. Two options apply: [Lease] sets how long a leader
// that has crashed stays elected, and [MaxHold] limits each term. If an argument is invalid, the methods of the election
// return [ErrInvalid].
func (c *Client) Election(key string, options ...Option) *Election {
	o, err := newAcquireParams(key, options)
	if o.pool != nil {
		err = fail(ErrInvalid, "an election has one leader, so it cannot have a pool")
	}
	if o.minHold.keep != 0 {
		err = fail(ErrInvalid, "an election cannot have KeepAtLeast, because a leader that has resigned would stay elected")
	}
	return &Election{client: c, key: key, lease: o.lease, maxHold: o.maxHold, invalid: err}
}

// Campaign blocks until this client is elected, and publishes value, which is up to 1024 arbitrary bytes. It retries
// through outages, and fails only if ctx is done or with [ErrClosed], [ErrDenied], [ErrTLS] or [ErrInvalid]. ctx limits
// only the campaign, not the term.
func (e *Election) Campaign(ctx context.Context, value string) (*Leadership, error) {
	if e.invalid != nil {
		return nil, e.invalid.withKey(e.key)
	}
	options := []Option{WaitForever(), Lease(e.lease), MaxHold(e.maxHold), Value(value)}
	for pauses := (backoff{}); ; {
		lock, err := (&acquisition{Client: e.client, isCampaign: true}).call(ctx, e.key, options)
		if err == nil {
			return &Leadership{lock}, nil
		}
		// The "campaign until canceled" rule in docs/internals/protocol.md.
		isTransient := err.Kind == ErrHeld || err.Kind == ErrBusy || err.Kind == ErrUnavailable || err.Kind == ErrUnknown
		if !isTransient || contextErr(ctx) != nil {
			return nil, withContextErr(ctx, err).withKey(e.key)
		}
		e.client.router.pause(ctx, pauses.next())
	}
}

// Run campaigns, and calls lead for each term. The context passed to lead is canceled when the term is lost or ctx is
// done. After a loss, Run waits for lead to return, ignores its result, and campaigns again.
//
// If lead returns or panics while this client still leads, or if ctx is done, Run resigns. It returns the error from
// lead, or else that of ctx. It also returns the errors of [Election.Campaign].
func (e *Election) Run(ctx context.Context, value string, lead func(ctx context.Context, term *Leadership) error) error {
	for {
		term, err := e.Campaign(ctx, value)
		if err != nil {
			return err
		}
		if wasLost, err := term.serve(ctx, lead); !wasLost {
			if err == nil {
				return ctx.Err()
			}
			return err
		}
	}
}

// serve calls lead, and then resigns. It reports whether the term was lost before lead returned.
func (l *Leadership) serve(ctx context.Context, lead func(context.Context, *Leadership) error) (wasLost bool, err error) {
	defer l.Resign() // If it fails, it continues in the background.
	ctx, cancel := context.WithCancelCause(l.lock.mark(ctx))
	defer cancel(ErrReleased)
	l.lock.cancelOnEnd(cancel)
	err = lead(ctx, l)
	return errors.Is(l.Err(), ErrLost), err
}

// Leader returns the current state. The read is linearizable, and is tried for at most five seconds.
func (e *Election) Leader(ctx context.Context) (State, error) {
	if e.invalid != nil {
		return State{}, e.invalid.withKey(e.key)
	}
	got := e.client.router.call(ctx, requestFrame{op: opWatch, key: e.key, mode: watchOnce})
	if got.err != nil {
		return State{}, got.err.withKey(e.key)
	}
	return *got.state, nil
}

// A Leadership is one term as the leader. It is renewed automatically, and reports its loss like a [Lock].
type Leadership struct{ lock *Lock }

// Key returns the key of the election.
func (l *Leadership) Key() string { return l.lock.Key() }

// Token returns the fencing token, which is greater than that of every earlier term.
func (l *Leadership) Token() uint64 { return l.lock.Token() }

// Context returns a context that is canceled when the term ends. See [Lock.Context].
func (l *Leadership) Context() context.Context { return l.lock.Context() }

// Err returns nil during the term, and [ErrLost] or [ErrReleased] afterward. See [Lock.Err].
func (l *Leadership) Err() error { return l.lock.Err() }

// Remaining returns how long the term can be relied on without another renewal, or 0 if it has ended.
func (l *Leadership) Remaining() time.Duration { return l.lock.Remaining() }

// Resign ends the term, so that the next candidate is elected. See [Lock.Release].
func (l *Leadership) Resign() error { return l.lock.Release() }

// String describes the term, without the token.
func (l *Leadership) String() string { return "leadership of " + l.lock.String() }

// LogValue returns the key and state of the term for log/slog, without the token.
func (l *Leadership) LogValue() slog.Value {
	if l == nil {
		return slog.AnyValue(nil)
	}
	return l.lock.LogValue()
}
