package loquet.internal.core;

import java.time.Duration;
import loquet.internal.wire.Op;
import loquet.internal.wire.Protocol;

/**
 * Finds the longest lease that the servers allow. No frame reports it, but a renewal of token 0 shows whether a length is allowed, and
 * changes nothing. The limit is a whole number of seconds, so a binary search finds it.
 */
public final class MaxLease extends Operation<Duration> {
    private static final long DEFAULT_SECONDS = 3600;

    private long allowed = 1;
    private long refused = Protocol.DAY_MS / 1000 + 1;
    private double deadline;

    public MaxLease(Core core, String key) {
        super(core, key);
    }

    @Override
    void begin() {
        deadline = scheduler.running + Limits.REQUEST_TIMEOUT;
        probe(DEFAULT_SECONDS);
    }

    private void probe(long seconds) {
        double left = Math.max(deadline - scheduler.running, Limits.RESPONSE_TIMEOUT_MIN);
        IdempotentRequest call = new IdempotentRequest(core, Op.EXTEND, 0, key, left);
        call.leaseMs = seconds * 1000;
        call(call, () -> conclude(seconds, call));
    }

    private void conclude(long seconds, IdempotentRequest call) {
        Failure failure = call.failure();
        if (failure == null) {
            allowed = seconds;
        } else if (failure.kind() == Failure.Kind.INVALID && call.isSettled()) { // An unsent request says nothing about its lease.
            refused = seconds;
        } else {
            fail(failure);
            return;
        }
        if (allowed + 1 == refused) {
            succeed(Duration.ofSeconds(allowed));
        } else {
            probe(allowed == DEFAULT_SECONDS ? allowed + 1 : (allowed + refused) / 2);
        }
    }
}
