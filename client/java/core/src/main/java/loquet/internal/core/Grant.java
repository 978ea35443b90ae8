package loquet.internal.core;

/**
 * What a release or abandon in the background needs to know about a lock.
 *
 * @param claim null for a release. An abandon has the claim of a grant that may exist, and no token
 * @param instance the cluster instance that granted it, or 0 if that is unknown
 * @param goneAt when to stop trying, because the lease has ended even if an outage has prolonged it
 */
public record Grant(String key, long token, Claim claim, long instance, double goneAt) {
    /** {@code leaseMs} is the longest lease that the lock can have left at {@code now}. */
    static Grant of(String key, long token, long instance, long leaseMs, double now) {
        return new Grant(key, token, null, instance, goneAt(leaseMs, now));
    }

    /** Returns the grant that an unknown attempt of this acquire may have for one of its keys. */
    static Grant unseen(Request last, String key, double now) {
        return new Grant(key, 0, last.claim, last.claim.instance, goneAt(last.leaseMs, now));
    }

    private static double goneAt(long leaseMs, double now) {
        return now + leaseMs / 1000.0 / Limits.TRUSTED_FRACTION + Limits.RELEASE_GRACE;
    }
}
