package loquet.internal.core;

import loquet.internal.wire.Frame;

/** Cancels a sent acquire whose caller has gone. The connection releases the lock if a grant arrives. */
final class Withdrawal extends Operation<Void> {
    private final Request request;
    /** By the running clock. */
    private double ends;

    Withdrawal(Core core, Request request) {
        super(core, request.key);
        this.request = request;
    }

    @Override
    boolean delaysClose() {
        return true;
    }

    @Override
    void begin() {
        request.operation = this;
        request.connection.write(Frame.of('C', key, request.number));
        ends = scheduler.running + Limits.REQUEST_TIMEOUT;
        poll();
    }

    private void poll() {
        double left = ends - scheduler.running;
        if (request.isOpen() && left > Limits.EPSILON) {
            await(scheduler.now + left, this::poll);
            return;
        }
        if (request.isOpen()) {
            request.connection.abandon(request);
            request.connection.retire();
        }
        succeed(null);
    }
}
