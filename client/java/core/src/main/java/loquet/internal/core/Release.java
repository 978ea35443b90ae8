package loquet.internal.core;

import loquet.Event;
import loquet.internal.wire.Op;

/** Releases a lease for the application. It fails if the lock was lost, since the work may then have been unprotected. */
final class Release extends Operation<Void> {
    private final Lease lease;
    private IdempotentRequest call;
    private boolean repeated;

    Release(Lease lease) {
        super(lease.core, lease.key);
        this.lease = lease;
    }

    @Override
    public void abandon() {
        // A release continues without its caller.
    }

    @Override
    boolean delaysClose() {
        return true;
    }

    @Override
    void begin() {
        if (core.closing && lease.mayNeedRelease()) {
            fail(Failure.MUST_MOVE);
            return;
        }
        repeated = lease.released;
        lease.check();
        if (lease.loss != null) {
            if (lease.loss.kind() != Failure.Kind.LOST) {
                lease.releaseInBackground(); // The server may still consider the lock held.
            }
            fail(lease.loss);
        } else if (lease.settled) {
            succeed(null);
        } else {
            lease.released = true;
            lease.stop();
            call = new IdempotentRequest(core, Op.RELEASE, lease.token, key, Limits.REQUEST_TIMEOUT);
            call(call, this::conclude);
        }
    }

    private void conclude() {
        Failure failure = call.failure();
        if (!call.isSettled()) {
            lease.continueRelease();
            fail(core.closing ? failure : failure.withText(failure.text() + "; the release continues in the background"));
        } else if (failure != null) {
            fail(failure);
        } else if (call.result().response.op() == Op.NOT_HELD && !repeated && !call.unanswered) {
            // After a retry, NOT_HELD may only mean that an earlier attempt succeeded. Here it means that the lock was lost.
            lease.loss = lease.notHeld();
            lease.report(Event.Kind.LOST, Double.NaN, lease.loss);
            fail(lease.loss);
        } else {
            lease.settled = true;
            succeed(null);
        }
    }
}
