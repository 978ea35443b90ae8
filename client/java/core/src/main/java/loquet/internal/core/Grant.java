package loquet.internal.core;

/**
 * What a release in the background needs to know about a lock.
 *
 * @param instance the cluster instance that granted it, or 0 if that is unknown
 * @param goneAt when to stop trying, because the lease has ended even if an outage has prolonged it
 */
public record Grant(String key, long token, long instance, double goneAt) {
    /** {@code leaseMs} is the longest lease that the lock can have left at {@code now}. */
    static Grant of(String key, long token, long instance, long leaseMs, double now) {
        return new Grant(key, token, instance, now + leaseMs / 1000.0 / Limits.TRUSTED_FRACTION + Limits.OUTAGE);
    }
}
