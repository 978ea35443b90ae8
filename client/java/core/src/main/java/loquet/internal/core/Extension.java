package loquet.internal.core;

import loquet.internal.wire.Op;

/**
 * Sends a renewal and applies its outcome to the lease (the "renew with extend-only" and "allow for delayed renewals" rules).
 *
 * <p>A confirmation counts even if it is read after the lease's local end, provided that no loss was reported: it proves that the server
 * held the lock without a gap.
 */
final class Extension extends Operation<Void> {
    /** The creator may set its parameters before the start. */
    final IdempotentRequest call;
    final Lease lease;

    private final long leaseMs;
    private double untilBefore;

    Extension(Lease lease, long leaseMs, double seconds) {
        super(lease.core, lease.key);
        this.lease = lease;
        this.leaseMs = leaseMs;
        call = new IdempotentRequest(core, Op.EXTEND_ONLY, lease.token, key, seconds);
        call.leaseMs = leaseMs;
    }

    @Override
    void begin() {
        // A shorter lease applies from now on, because the server shortens it before its response arrives.
        untilBefore = lease.until;
        lease.longestMs = Math.max(lease.longestMs, leaseMs);
        lease.until = Math.min(untilBefore, scheduler.now + Lease.validSeconds(leaseMs));
        lease.reschedule();
        if (lease.isMonitored()) {
            call.wantedBy = lease.until;
        }
        call(call, this::conclude);
    }

    private void conclude() {
        if (call.failure() != null) {
            fail(call.failure());
        } else if (call.result().response.op() == Op.NOT_HELD) {
            if (!lease.released) {
                lease.loseCertainly();
            }
            fail(lease.notHeld());
        } else {
            succeed(null);
        }
    }

    @Override
    void cleanUp() {
        lease.leftUnanswered |= call.unanswered;
        if (call.mayShorten) {
            lease.unansweredMs = Math.min(lease.unansweredMs, leaseMs);
        }
        if (failure() == null) {
            lease.leaseMs = leaseMs;
            lease.lastError = null;
            lease.countFrom(call.result());
        } else if (call.mayShorten) {
            lease.renewAt = Math.min(lease.renewAt, lease.until - Lease.validSeconds(leaseMs) / 2);
        } else if (call.result() == null) {
            lease.until = untilBefore;
        }
    }
}
