package loquet.internal.core;

/**
 * The validated options of an acquire. Nobody may change {@code value}.
 *
 * @param waitMs at most a day, or {@link #UNLIMITED}
 * @param renews whether the lock is renewed automatically
 * @param namesHolder whether to query the holder for the message if the key is held
 * @param maxHoldMs the maximum hold time, or 0 for none
 * @param pool {@link Pool#NONE} if the acquire has none
 * @param minHold the minimum hold, which {@code leaseMs} covers
 */
public record Terms(long waitMs, long leaseMs, int limit, boolean renews, byte[] value, boolean namesHolder, long maxHoldMs,
        Pool pool, MinHold minHold) {
    /** A wait that does not time out. */
    public static final long UNLIMITED = Long.MAX_VALUE;

    /** Returns the terms for one key of a set, which must stay held while the others are acquired. */
    Terms forMember(long leftMs) {
        return new Terms(leftMs, leaseMs, limit, true, value, namesHolder, 0, pool, MinHold.NONE);
    }
}
