// Turns the events of a watch into states that never go backward, and keeps only the latest state for a slow
// application (the "resume watches" rule in docs/internals/protocol.md).

package loquet

import "context"

// An Observer follows the state of an election until its context is done. It is safe for concurrent use.
type Observer struct {
	watch  watch
	states chan State
	ctx    context.Context // canceled when the observer ends
	cancel context.CancelFunc

	// The fields below are guarded by router.mu.
	err         *Error
	last        *State   // the state with the highest revision since the last reset
	withheld    *pending // the latest event, while the client is connected to two cluster instances
	isResolving bool     // a goroutine is in resolveConflict
}

type pending struct {
	state   *State
	isFirst bool
	request *request
}

// Observe starts to follow the election. It works on any key, and continues through outages. Cancel ctx to stop it and
// free its resources.
func (e *Election) Observe(ctx context.Context) *Observer {
	rt := e.client.router
	o := &Observer{states: make(chan State, 1)}
	o.ctx, o.cancel = context.WithCancel(ctx)
	o.watch = watch{router: rt, key: e.key, mode: watchChanges, onEvent: o.onEvent, onError: o.end}
	rt.mu.Lock()
	defer rt.unlock()
	switch {
	case e.invalid != nil:
		o.end(e.invalid)
	case ctx.Err() != nil:
		o.end(endedBy(ctx))
	default:
		o.watch.begin()
		context.AfterFunc(o.ctx, func() {
			rt.mu.Lock()
			defer rt.unlock()
			if o.err == nil {
				o.watch.stop()
				o.takeUnread()
				o.end(endedBy(ctx))
			}
		})
	}
	return o
}

// endedBy returns the error of an observer whose context is done.
func endedBy(ctx context.Context) *Error {
	return fail(ctx.Err(), "the observer was stopped: %v", context.Cause(ctx)).because(context.Cause(ctx))
}

// States returns a channel that delivers the current state, and then the latest state after each change of the key's
// holders. A slow receiver skips states. The channel is closed when the observer ends; [Observer.Err] then says why.
func (o *Observer) States() <-chan State { return o.states }

// Err returns nil while the observer runs. Afterward, the error matches that of its context, or [ErrClosed],
// [ErrDenied], [ErrTLS], [ErrInvalid], or [ErrBusy] if the server has too many watches.
func (o *Observer) Err() error {
	o.watch.router.mu.Lock()
	defer o.watch.router.mu.Unlock()
	return o.err.withKey(o.watch.key)
}

// The methods below require router.mu to be held, except for resolveConflict.

func (o *Observer) end(why *Error) {
	o.err = why
	close(o.states)
	o.cancel()
}

// takeUnread removes the state that the application has not received, or returns the zero State.
func (o *Observer) takeUnread() (unread State) {
	select {
	case unread = <-o.states:
	default:
	}
	return unread
}

func (o *Observer) onEvent(event *response, isFirst bool) {
	rt := o.watch.router
	isFirst = isFirst || o.withheld != nil && o.withheld.isFirst
	if !rt.hasConflict() {
		o.withheld = nil
		o.accept(event.state, isFirst)
		return
	}
	o.withheld = &pending{event.state, isFirst, o.watch.request}
	if !o.isResolving {
		o.isResolving = true
		rt.spawn(o.resolveConflict)
	}
}

// resolveConflict waits until only one cluster instance responds, and reports the latest event if its watch is still
// live.
func (o *Observer) resolveConflict() {
	rt := o.watch.router
	for resolved := false; !resolved; {
		if rt.checkInstances(func() bool { return o.ctx.Err() != nil }) != nil {
			sleep(o.ctx, conflictPoll)
		}
		rt.mu.Lock()
		if resolved = o.ctx.Err() != nil || o.withheld == nil || !rt.hasConflict(); resolved {
			if held := o.withheld; held != nil && held.request == o.watch.request && o.ctx.Err() == nil {
				o.accept(held.state, held.isFirst)
			}
			o.withheld, o.isResolving = nil, false
		}
		rt.unlock()
	}
}

func (o *Observer) accept(state *State, isFirst bool) {
	last := o.last
	continues := last != nil && last.Instance == state.Instance
	resumes := continues && isFirst && state.Revision >= last.Revision
	if resumes && state.looksLike(*last) {
		o.last = state
		return
	}
	if continues && state.Revision <= last.Revision {
		if !isFirst {
			return
		}
		continues = false // A first event is linearizable, so the cluster was rolled back.
	}
	o.last = state
	next := state.clone()
	next.Reset = o.takeUnread().Reset || last != nil && !continues
	o.states <- next // It cannot block, because there is no other sender.
}
