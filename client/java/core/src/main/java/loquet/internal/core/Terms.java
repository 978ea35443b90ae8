package loquet.internal.core;

/**
 * The validated options of an acquire. Nobody may change {@code value}.
 *
 * @param renews whether the lock is renewed automatically
 * @param namesHolder whether to query the holder for the message if the key is held
 */
public record Terms(long waitMs, long leaseMs, int limit, boolean renews, byte[] value, boolean namesHolder) {
    Terms withWaitMs(long newWaitMs) {
        return new Terms(newWaitMs, leaseMs, limit, renews, value, namesHolder);
    }

    Terms renewing() {
        return new Terms(waitMs, leaseMs, limit, true, value, namesHolder);
    }
}
