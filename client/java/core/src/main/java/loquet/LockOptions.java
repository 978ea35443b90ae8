package loquet;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.List;
import loquet.internal.bridge.Bridge;
import loquet.internal.core.MinHold;
import loquet.internal.core.Pool;
import loquet.internal.core.Terms;
import loquet.internal.wire.Protocol;

/** How to acquire a lock. Options are immutable: each {@code with} method validates its argument and returns a copy. */
public final class LockOptions {
    /** The limit of a read lock, which admits any number of readers but no exclusive holder. */
    public static final int SHARED = Protocol.LIMIT_MAX;

    private static final int UNSET = 0;
    private static final LockOptions DEFAULTS =
            new LockOptions(new Terms(0, 30_000, UNSET, true, new byte[0], false, 0, Pool.NONE, MinHold.NONE));

    static {
        Bridge.install(new AdapterAccess());
    }

    /** See {@link Bridge#withLabel}. It is usually empty. */
    final String label;

    private final long waitMs;
    private final long leaseMs;
    /** The argument of withLimit, or UNSET. */
    private final int limit;
    private final boolean autoRenew;
    private final byte[] value;
    private final long maxHoldMs;
    private final MinHold minHold;
    private final Pool pool;

    private LockOptions(Terms terms) {
        this(terms, "");
    }

    private LockOptions(Terms terms, String label) {
        this.label = label;
        waitMs = terms.waitMs();
        leaseMs = terms.leaseMs();
        limit = terms.limit();
        autoRenew = terms.renews();
        value = terms.value();
        maxHoldMs = terms.maxHoldMs();
        minHold = terms.minHold().withLease(leaseMs);
        pool = terms.pool();
        boolean hasOtherLimit = limit != UNSET && (limit != pool.size() || limit == SHARED);
        if (pool.isPresent() && hasOtherLimit) {
            throw Arguments.invalid("a pool sets the limit to its size, " + pool.size() + ": remove withLimit(" + limit + ")");
        }
    }

    /** Returns the options for one attempt at an exclusive lock, with a lease of 30 s that is renewed automatically. */
    public static LockOptions defaults() {
        return DEFAULTS;
    }

    /** Sets how long to wait, up to a day. A call overruns this by at most 1.5 s. Zero makes one attempt, which may take 5 s. */
    public LockOptions withWait(Duration wait) {
        return new LockOptions(new Terms(Arguments.waitMs(wait), leaseMs, limit, autoRenew, value, false, maxHoldMs, pool, minHold));
    }

    /** Waits until the key is granted or the call is canceled, and keeps the position in the queue. */
    public LockOptions withUnlimitedWait() {
        return new LockOptions(new Terms(Terms.UNLIMITED, leaseMs, limit, autoRenew, value, false, maxHoldMs, pool, minHold));
    }

    /** Sets the lease (TTL), from 1 s to the servers' {@code max_lease}. A longer lease is refused, never shortened. */
    public LockOptions withLease(Duration lease) {
        return new LockOptions(new Terms(waitMs, Arguments.leaseMs(lease), limit, autoRenew, value, false, maxHoldMs, pool, minHold));
    }

    /** Sets the number of holders. Above 1, the key is a semaphore. For a read-write lock, readers pass {@link #SHARED} and writers 1. */
    public LockOptions withLimit(int holders) {
        int valid = Arguments.inRange("the limit", holders, 1, SHARED);
        return new LockOptions(new Terms(waitMs, leaseMs, valid, autoRenew, value, false, maxHoldMs, pool, minHold));
    }

    /**
     * Gives the lock one of 1 to 65,535 distinct items, which {@link LoquetLock#item} returns. An item is 1 to 255 bytes of UTF-8 without
     * control characters. All holders and waiters of the key must list the same items in the same order, or else the acquire throws
     * {@link PoolMismatchException}. A list of up to 256 items and 16 KiB may have more at its end. A pool sets the limit.
     */
    public LockOptions withPool(List<String> items) {
        return replacePool(Pool.ofItems(items).withCount(pool.count()));
    }

    /** Like {@link #withPool(List)}, for slots without items, such as worker IDs. {@link LoquetLock#slot} is then below {@code size}. */
    public LockOptions withPool(int size) {
        return replacePool(Pool.ofSize(size).withCount(pool.count()));
    }

    /**
     * Asks for 1 to 64 slots of the pool, which are granted together under one token and lease. The acquire is invalid without a pool of at
     * least this size.
     */
    public LockOptions withCount(int count) {
        return replacePool(pool.withCount(Arguments.inRange("the count", count, 1, Protocol.COUNT_MAX)));
    }

    /** Sets whether the lock is renewed in the background until it is released. */
    public LockOptions withAutoRenew(boolean enabled) {
        return new LockOptions(new Terms(waitMs, leaseMs, limit, enabled, value, false, maxHoldMs, pool, minHold));
    }

    /**
     * Sets the maximum hold time, which counts from the grant, or for a set from its last grant. Zero, the default, means none. When it is
     * reached, the lock is lost and no longer renewed. The key is not released, because the work may still be stopping.
     */
    public LockOptions withMaxHold(Duration time) {
        return new LockOptions(new Terms(waitMs, leaseMs, limit, autoRenew, value, false, Arguments.maxHoldMs(time), pool, minHold));
    }

    /**
     * Keeps the key held for this long after the grant, or for a set after its last grant, even if the lock is released or the process
     * dies. An earlier release sets the lease to the rest of this time, which is from 1 s to the servers' {@code max_lease}. Zero, the
     * default, means no minimum. An adopted lock cannot have one. For a scheduled job, use {@link LoquetClient#scheduled} instead.
     */
    public LockOptions withKeepAtLeast(Duration time) {
        MinHold valid = MinHold.of(Arguments.keepMs(time), leaseMs);
        return new LockOptions(new Terms(waitMs, leaseMs, limit, autoRenew, value, false, maxHoldMs, pool, valid));
    }

    /** Attaches up to 1024 bytes to the grant, which an {@link Election} on the key reports. */
    public LockOptions withValue(byte[] bytes) {
        return new LockOptions(new Terms(waitMs, leaseMs, limit, autoRenew, Arguments.value(bytes), false, maxHoldMs, pool, minHold));
    }

    /** Attaches text to the grant, as UTF-8. */
    public LockOptions withValue(String text) {
        return withValue(text.getBytes(UTF_8));
    }

    @Override
    public String toString() {
        return "LockOptions[wait=" + (waitMs == Terms.UNLIMITED ? "unlimited" : Duration.ofMillis(waitMs))
                + ", lease=" + Duration.ofMillis(leaseMs) + ", limit=" + holders()
                + (pool.isPresent() ? ", pool=" + pool.size() + (pool.items().isEmpty() ? " slots" : " items") : "")
                + (pool.count() == UNSET ? "" : ", count=" + pool.count())
                + ", autoRenew=" + autoRenew + ", value=" + value.length + " bytes"
                + (minHold.keepMs() == 0 ? "" : ", keepAtLeast=" + Duration.ofMillis(minHold.keepMs()))
                + (maxHoldMs == 0 ? "" : ", maxHold=" + Duration.ofMillis(maxHoldMs)) + "]";
    }

    Terms terms(boolean namesHolder) {
        if (pool.count() > pool.size()) { // The count and the pool may be set in either order.
            throw Arguments.invalid(pool.isPresent() ? "the count " + pool.count() + " exceeds the size of the pool, " + pool.size()
                    : "a count needs a pool: call withPool");
        }
        return new Terms(waitMs, minHold.firstLeaseMs(), holders(), autoRenew, value, namesHolder, maxHoldMs, pool, minHold);
    }

    LockOptions withLabel(String text) {
        return new LockOptions(new Terms(waitMs, leaseMs, limit, autoRenew, value, false, maxHoldMs, pool, minHold), text);
    }

    private LockOptions replacePool(Pool newPool) {
        return new LockOptions(new Terms(waitMs, leaseMs, limit, autoRenew, value, false, maxHoldMs, newPool, minHold));
    }

    private int holders() {
        return pool.isPresent() ? pool.size() : limit == UNSET ? 1 : limit;
    }
}
