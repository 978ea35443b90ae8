// Several locks that are acquired, lost and released together (the "acquire several keys in order" rule in
// docs/internals/protocol.md).

package loquet

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"time"
)

// A LockSet holds several keys. The loss of one key is the loss of the set: renewal stops, and the other keys stay held
// until Release is called or their leases expire. Any goroutine may use a LockSet.
type LockSet struct {
	client *Client
	locks  []*Lock // sorted by key
	ctx    context.Context
	cancel context.CancelCauseFunc
}

// LockAll acquires 1 to 64 distinct keys. All clients acquire them in the same order, so callers of LockAll cannot
// deadlock each other. The options apply to each key, except that one wait covers them all, and that [MaxHold] and
// [KeepAtLeast] count from the last grant. A [Pool] is refused.
//
// On failure, LockAll releases the keys that it has acquired, and [Error.Key] names the key that failed. The error is
// one of those of [Client.Acquire], or [ErrLost] if a key was lost during the wait for another.
func (c *Client) LockAll(ctx context.Context, keys []string, options ...Option) (*LockSet, error) {
	keys = slices.Clone(keys)
	slices.Sort(keys)
	keys = slices.Compact(keys)
	if len(keys) < 1 || len(keys) > maxKeys {
		return nil, fail(ErrInvalid, "expected 1 to %d keys, not %d", maxKeys, len(keys))
	}
	var o acquireParams
	for _, key := range keys {
		var err *Error
		if o, err = newAcquireParams(key, options); err != nil {
			return nil, err.withKey(key)
		}
	}
	if o.pool != nil {
		return nil, fail(ErrInvalid, "a pool cannot be combined with several keys: acquire it separately")
	}
	s := &LockSet{client: c}
	s.ctx, s.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	if err := s.acquire(ctx, c, keys, o); err != nil {
		s.rollBack()
		return nil, err
	}
	if o.maxHold > 0 {
		s.limitHold(o.maxHold, c.router.leaseClock())
	}
	if o.minHold.keep > 0 {
		s.beginMinHold(o.minHold, c.router.leaseClock())
	}
	if stop := s.stopper(); o.manual {
		stop()
		for _, l := range s.locks {
			runtime.SetFinalizer(l, nil) // It now expires, so it cannot leak.
		}
	} else {
		context.AfterFunc(s.ctx, stop)
	}
	return s, nil
}

// acquire adds the keys to s, in order. Each turn acquires the first missing key, and the free ones after it that the server
// links to it. It renews them regardless of o, because the wait may outlast their leases.
func (s *LockSet) acquire(ctx context.Context, c *Client, keys []string, o acquireParams) error {
	waiting, stopWaiting := context.WithCancelCause(ctx)
	defer stopWaiting(nil)
	deadline := time.Now().Add(o.wait)
	cancelSet := s.cancel // The locks must not refer to s; see states.
	o.manual, o.maxHold, o.minHold, o.provisional = false, 0, minHold{}, true
	onEnd := func(cause error) {
		cancelSet(cause)
		stopWaiting(cause)
	}
	for len(s.locks) < len(keys) {
		missing := keys[len(s.locks):]
		if o.key = missing[0]; !o.endless {
			o.wait = max(time.Until(deadline), 0)
		}
		a := acquisition{Client: c, wantsHolder: true, claim: claim{set: missing}}
		lock, err := a.call(waiting, o.key, []Option{func(each *acquireParams) { *each = o }})
		if err != nil {
			if loss := s.interruption(o.key); loss != nil && contextErr(ctx) == nil {
				return loss
			}
			return naming(err.withKey(a.key).(*Error))
		}
		s.locks = append(append(s.locks, lock), a.linked...)
		for _, l := range s.locks[len(keys)-len(missing):] {
			l.cancelOnEnd(onEnd)
		}
	}
	for _, l := range s.locks {
		l.provisional.Store(false)
	}
	return s.interruption(o.key)
}

func (s *LockSet) limitHold(d, now time.Duration) {
	for _, l := range s.locks {
		l.mu.Lock()
		l.limitHold(d, now)
		l.schedule(now)
		l.mu.Unlock()
	}
}

// naming returns err with its key in the message, because the caller of LockAll has named several.
func naming(err *Error) *Error {
	named := *err
	if key := printable(quote(err.Key)); !strings.Contains(err.text, key) {
		named.text = key + " was not acquired: " + err.text
	}
	return &named
}

// interruption returns an error if a key was lost while the set was being acquired. key is the one being acquired.
func (s *LockSet) interruption(key string) error {
	err := s.Err()
	if errors.Is(err, ErrClosed) {
		return naming(closedError().withKey(key).(*Error))
	}
	return err
}

// rollBack releases an incomplete set. If that takes long, it continues in the background.
func (s *LockSet) rollBack() {
	released, done := context.WithCancel(context.Background())
	go func() {
		defer done()
		_ = s.Release() // The caller gets the original error.
	}()
	sleep(released, cancelMargin)
}

// states returns the locks for work in the background. A reference to s or to its Lock values would keep the client from
// noticing that the application has dropped them.
func (s *LockSet) states() []*lockState {
	states := make([]*lockState, len(s.locks))
	for i, l := range s.locks {
		states[i] = l.lockState
	}
	return states
}

// stopper returns a function that ends the renewal of all keys.
func (s *LockSet) stopper() func() {
	states := s.states()
	return func() {
		for _, l := range states {
			l.stopRenewing()
		}
	}
}

// Tokens returns the fencing token of each key.
func (s *LockSet) Tokens() map[string]uint64 {
	tokens := make(map[string]uint64, len(s.locks))
	for _, l := range s.locks {
		tokens[l.key] = l.token
	}
	return tokens
}

// Context returns a context that is canceled when the set is lost or released. See [Lock.Context].
func (s *LockSet) Context() context.Context { return s.ctx }

// Err returns nil while all keys are held, and [ErrLost] or [ErrReleased] afterward. See [Lock.Err].
func (s *LockSet) Err() error {
	for _, l := range s.locks {
		if err := l.Err(); err != nil {
			s.cancel(err)
		}
	}
	return context.Cause(s.ctx)
}

// Remaining returns how long all keys can be relied on without another renewal, or 0 if the set is not held.
func (s *LockSet) Remaining() time.Duration {
	left := day
	for _, l := range s.locks {
		left = min(left, l.Remaining())
	}
	return left
}

// Renew renews all keys. See [Lock.Renew].
func (s *LockSet) Renew(ctx context.Context, lease time.Duration) error {
	if err := s.Err(); err != nil {
		return err
	}
	errs := make([]error, len(s.locks))
	s.client.fanOut.runOrGiveUp(len(s.locks), func(i int) bool {
		errs[i] = s.locks[i].Renew(ctx, lease)
		return errs[i] == nil
	})
	return worstOf(errs)
}

// Release frees all keys, even if the set was lost. See [Lock.Release].
func (s *LockSet) Release() error {
	began, loss := s.client.router.leaseClock(), s.Err()
	s.endAsReleased(began)
	errs, deadline := make([]error, len(s.locks)), time.Now().Add(requestTimeout)
	s.client.fanOut.run(len(s.locks), func(i int) {
		errs[i] = s.locks[i].releaseWithin(began, max(time.Until(deadline), time.Nanosecond))
	})
	if !errors.Is(loss, ErrLost) {
		return worstOf(errs)
	}
	return loss
}

// endAsReleased ends all locks before the first release is sent, so that none counts as lost while it awaits its turn.
func (s *LockSet) endAsReleased(began time.Duration) {
	for _, l := range s.locks {
		if l.minHold.keep > 0 { // No renewal may begin while those in flight get their moment.
			l.stopRenewing()
		}
	}
	for _, l := range s.locks {
		l.endAsReleased(began)
	}
}

// worstOf returns one of the errors, or nil. A loss takes precedence.
func worstOf(errs []error) (worst error) {
	for _, err := range errs {
		if worst == nil || errors.Is(err, ErrLost) && !errors.Is(worst, ErrLost) {
			worst = err
		}
	}
	return worst
}

// String describes the locks, without their tokens.
func (s *LockSet) String() string {
	texts := make([]string, len(s.locks))
	for i, l := range s.locks {
		texts[i] = l.String()
	}
	return strings.Join(texts, ", ")
}
