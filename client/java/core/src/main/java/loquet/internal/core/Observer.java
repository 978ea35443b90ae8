package loquet.internal.core;

import java.util.function.Consumer;
import loquet.KeyState;
import loquet.internal.wire.Frame;
import loquet.internal.wire.Protocol;

/** Reports the states of a key, in the order of their revisions. */
public final class Observer extends Watch {
    private final Consumer<KeyState> onState;
    /** The last state that was reported, with the latest revision at which it was seen. */
    private KeyState last;
    private long evictionsBefore;

    /** {@code onState} is called during an iteration, and must neither block nor call the core. */
    public Observer(Core core, String key, Consumer<KeyState> onState) {
        super(core, key, Protocol.WATCH_CHANGES);
        this.onState = onState;
    }

    /** Returns an operation that continues this finished one in another core. */
    public Observer resumeIn(Core other) {
        Observer next = new Observer(other, key, onState);
        next.last = last;
        return next;
    }

    @Override
    void prepare(Request next) {
        // A TLS failure at the start is a mistake in the configuration. Later it is an outage, such as a late certificate rotation.
        next.retry = last == null ? Request.Retry.UNLESS_DENIED : Request.Retry.ENDLESS;
        evictionsBefore = core.notices.evictions;
    }

    @Override
    boolean findRoom() {
        return core.notices.evictions > evictionsBefore || core.notices.makeRoom(); // Observers may be refused together.
    }

    @Override
    void onEvent(Frame event, boolean isFirst) {
        if (core.router.hasInstanceConflict()) {
            suspend();
            call(new InstanceConflict(core, key, Limits.NEVER), this::resumeLater);
            return;
        }
        boolean isSameInstance = last != null && last.instance() == event.instance();
        boolean advances = isSameInstance && Long.compareUnsigned(event.revision(), last.revision()) > 0;
        if (isSameInstance && !advances && !isFirst) {
            return;
        }
        // A first event is linearizable, so if it does not advance, the cluster was rolled back.
        KeyState state = Query.parseState(event, last != null && !advances);
        boolean resumes = isSameInstance && isFirst && (advances || state.revision() == last.revision());
        boolean isRepeat = resumes && state.holders() == last.holders() && state.leader().equals(last.leader());
        last = state;
        if (!isRepeat) {
            onState.accept(state);
        }
    }
}
