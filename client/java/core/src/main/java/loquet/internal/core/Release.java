package loquet.internal.core;

import loquet.Event;
import loquet.internal.wire.Op;
import loquet.internal.wire.Text;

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
            lease.stopMonitoring();
            send(scheduler.now + Limits.DEADLINE_MARGIN);
        }
    }

    /** A renewal in flight would extend a minimum hold if it arrived last, so it may take until {@code renewedBy}. */
    private void send(double renewedBy) {
        if (!lease.isKept()) {
            lease.stop();
            call = new IdempotentRequest(core, Op.RELEASE, lease.token, key, Limits.REQUEST_TIMEOUT);
            call(call, this::conclude);
        } else if (lease.renewal != null && scheduler.now < renewedBy) {
            await(scheduler.now + Limits.RECHECK, () -> send(renewedBy));
        } else {
            leaveToExpire();
        }
    }

    /** Sets the lease to the rest of the minimum hold. If it may last longer, a release follows when the hold ends. */
    private void leaveToExpire() {
        if (lease.renewal != null) {
            lease.renewal.fail(lease.checkEnded());
        }
        double slowAt = scheduler.now + Limits.DEADLINE_MARGIN;
        call = Shortening.to(lease, lease.minHold.ends(), Limits.REQUEST_TIMEOUT);
        call(call, () -> {
            boolean isRenewed = call.failure() == null && call.result().response.op() != Op.NOT_HELD;
            lease.leftUnanswered |= call.unanswered;
            if (isRenewed && lease.leftUnanswered) {
                core.config.warnings().accept("an unanswered renewal may still arrive and extend the lease beyond keepAtLeast. "
                        + "Keep the client open until the hold ends, or use loquet force-release: ", Text.quoted(key));
            }
            boolean mayOutlast = isRenewed ? lease.leftUnanswered || scheduler.now > slowAt : call.failure() != null && call.isSettled();
            if (mayOutlast) {
                lease.releaseAfterMinHold();
            }
            conclude();
        });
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
