package loquet.internal.core;

import java.util.function.Consumer;

/** Confirms a token that was acquired elsewhere, and then monitors its lease. A failure never releases the token. */
public final class Adopt extends Operation<Lease> {
    private final Lease lease;
    private final long maxHoldMs;
    private Renewal renewal;

    public Adopt(Core core, String key, long token, Terms terms, Consumer<Failure> onLoss) {
        super(core, key);
        lease = new Lease(core, key, terms, onLoss);
        maxHoldMs = terms.maxHoldMs();
        lease.token = token;
        lease.exclusive = false; // The limit of the original acquire is unknown.
    }

    @Override
    public void abandon() {
        super.abandon();
        lease.stop();
    }

    @Override
    void begin() {
        if (core.closing) {
            fail(core.closure);
        } else {
            renewal = Renewal.requested(lease, 0);
            call(renewal, this::conclude);
        }
    }

    private void conclude() {
        if (renewal.failure() != null) {
            fail(renewal.failure());
        } else if (lease.unansweredMs < Long.MAX_VALUE) {
            fail(Renewal.overridable(key)); // Other processes that use this token would be unaware of that risk.
        } else {
            lease.limitHold(maxHoldMs);
            lease.monitor();
            succeed(lease);
        }
    }
}
