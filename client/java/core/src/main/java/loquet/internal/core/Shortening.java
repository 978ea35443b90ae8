package loquet.internal.core;

import loquet.internal.wire.Op;
import loquet.internal.wire.Protocol;

/**
 * Makes a lease end at about the time at which its lock would be released, because the client may be gone by then.
 *
 * <p>Servers round a lease up to 7 significant bits, unless it is a whole number of seconds up to 255. That could add minutes, so the
 * length is one that they keep: less than a second longer than the rest or, above 255 s, up to 1/64 shorter. It still covers
 * a minimum hold.
 */
final class Shortening {
    private static final int SIGNIFICANT_BITS = 7;
    /** A lease that outlasts its end by no more than this needs no request. It allows for whole seconds and a round trip. */
    private static final double SLACK = 1.25;

    private Shortening() {
    }

    /** Returns the call that shortens a lease, or null if it ends in time anyway. */
    static IdempotentRequest ifNeeded(Lease lease, double seconds) {
        long step = stepOf(lease.leaseMs);
        boolean isExact = lease.leaseMs % 1000 == 0 && lease.leaseMs <= Protocol.LEASE_EXACT_MAX_MS;
        long grantedMs = isExact ? lease.leaseMs : (lease.leaseMs + step - 1) / step * step;
        if (lease.confirmedAt + grantedMs / 1000.0 <= lease.lingersUntil + SLACK) {
            return null;
        }
        IdempotentRequest call = to(lease, lease.lingersUntil, seconds);
        call.retry = Request.Retry.ENDLESS;
        call.instance = lease.instance;
        return call;
    }

    /** Returns the call that makes a lease end at this time. */
    static IdempotentRequest to(Lease lease, double time, double seconds) {
        IdempotentRequest call = new IdempotentRequest(lease.core, Op.EXTEND, lease.token, lease.key, seconds);
        call.leaseMs = lease.leaseMs;
        call.leaseEnds = time;
        call.minHold = lease.minHold;
        return call;
    }

    /** Starts the call in the background. The timeout of closing the client ends it. */
    static void startIfNeeded(Lease lease) {
        IdempotentRequest call = ifNeeded(lease, Limits.RELEASE_GRACE);
        if (call != null && !lease.core.router.isClosed()) {
            call.detach();
        }
    }

    /** Returns the lease for a rest of this many seconds. */
    static long leaseMsFor(double seconds) {
        long ms = (long) Math.ceil(seconds * 1000 - 0.001);
        if (ms <= Protocol.LEASE_EXACT_MAX_MS) {
            return Math.max((ms + 999) / 1000, 1) * 1000;
        }
        return Math.max(ms - ms % stepOf(ms), Protocol.LEASE_EXACT_MAX_MS);
    }

    private static long stepOf(long ms) {
        return Long.highestOneBit(ms) >> (SIGNIFICANT_BITS - 1);
    }
}
