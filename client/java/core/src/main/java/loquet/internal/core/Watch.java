package loquet.internal.core;

import loquet.internal.wire.Frame;
import loquet.internal.wire.Op;

/** A watch that is started again after every outage (the "resume watches" rule). It ends only with a failure. */
abstract class Watch extends Operation<Void> {
    private final int mode;
    private final Backoff backoff = new Backoff();
    /** Null between attempts. */
    private Request request;
    private boolean awaitsFirst;
    private double resumeAt;

    Watch(Core core, String key, int mode) {
        super(core, key);
        this.mode = mode;
    }

    /** Sets the parameters of a request that is about to be submitted. */
    abstract void prepare(Request next);

    /** {@code isFirst} says whether this is the first event since the watch was started or resumed. */
    abstract void onEvent(Frame event, boolean isFirst);

    /** Returns whether to try again after a server has reached its limit on watches. */
    boolean findRoom() {
        return false;
    }

    @Override
    final void begin() {
        if (core.closing) {
            fail(core.closure);
            return;
        }
        Request next = new Request(this, Op.WATCH, core.nextId(), Limits.NEVER);
        next.mode = mode;
        next.onEvent = event -> {
            if (request == next) {
                boolean isFirst = awaitsFirst;
                awaitsFirst = false;
                onEvent(event, isFirst);
            }
        };
        prepare(next);
        request = next;
        awaitsFirst = true;
        await(Limits.NEVER, this::poll);
        core.router.submit(next);
    }

    @Override
    void cleanUp() {
        suspend();
    }

    /** Ends the current request, and ignores its remaining events. */
    final void suspend() {
        if (request != null) {
            core.router.withdraw(request);
            request = null;
        }
    }

    final void resumeLater() {
        resumeAt = scheduler.now + backoff.next(core.random);
        poll();
    }

    private void poll() {
        if (request == null) {
            if (scheduler.now < resumeAt) {
                await(resumeAt, this::poll);
            } else {
                begin();
            }
        } else if (request.failure != null && givesUpAfter(request.failure)) {
            fail(request.failure);
        } else if (request.failure != null) {
            if (scheduler.now - request.sentAt > Limits.BACKOFF_MAX) {
                backoff.reset();
            }
            request = null;
            resumeLater();
        }
    }

    private boolean givesUpAfter(Failure cause) {
        return cause.isFinal() || cause.kind() == Failure.Kind.BUSY && !findRoom();
    }
}
