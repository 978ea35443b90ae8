package loquet.internal.core;

import loquet.internal.wire.Frame;
import loquet.internal.wire.Op;

/**
 * Cancels a sent acquire whose caller has gone. Its grants are released if they arrive. A claim is abandoned if any of its
 * attempts stays unknown.
 */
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
        request.connection.write(Frame.of(Op.CANCEL, key, request.number));
        // A claim need not wait long for a grant, and closing the client must leave time to abandon it.
        ends = scheduler.running + Limits.DEADLINE_MARGIN;
        poll();
    }

    private void poll() {
        double left = ends - scheduler.running;
        if (request.isOpen() && left > Limits.EPSILON) {
            await(scheduler.now + left, this::poll);
            return;
        }
        if (request.isOpen()) {
            stopWaiting();
        }
        core.releases.abandonIfUnknown(request);
        succeed(null);
    }

    private void stopWaiting() {
        Connection connection = request.connection;
        connection.abandon(request);
        Failure failure = Failure.of(Failure.Kind.UNKNOWN, connection.describe("did not respond in time"));
        request.claim.giveUp(request, failure);
        connection.blame(failure); // The abandon must go to another server.
    }
}
