package loquet.spring;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import loquet.LockLostException;
import loquet.LockOptions;
import loquet.LoquetClient;
import loquet.LoquetException;
import loquet.LoquetLock;
import org.springframework.dao.DataAccessResourceFailureException;

/**
 * The part of a lock registry that is the same for all versions of Spring Integration. It is thread-safe, and does not close its client.
 *
 * <p>Locks are reentrant per thread and registry, and are renewed until they are unlocked. Waiting threads of all processes share one FIFO
 * queue. A lock key is a string, UUID, number or enum constant.
 *
 * <ul>
 * <li>{@code tryLock} returns false only if the key is held. Any other failure of an acquire is a {@code CannotAcquireLockException} whose
 *     cause is a {@link LoquetException}. So is reentering a lost lock.
 * <li>The last {@code unlock} of a lost lock throws {@link java.util.ConcurrentModificationException}. Until then, other threads of this
 *     registry cannot acquire it.
 * <li>Conditions are not supported.
 * </ul>
 */
public abstract class AbstractLoquetLockRegistry {
    static final String DEFAULT_PREFIX = "spring/";
    static final Duration DEFAULT_LEASE = Duration.ofSeconds(30);

    final LoquetClient client;
    final LockOptions options;
    /** The keys that threads have locked. This is the only state, so lock objects need no cache. */
    final ConcurrentMap<String, Hold> holds = new ConcurrentHashMap<>();

    private final String prefix;

    AbstractLoquetLockRegistry(LoquetClient client, String prefix, LockOptions options) {
        this.client = client;
        this.prefix = prefix;
        this.options = options;
    }

    /**
     * Returns the fencing token of a lock that this thread has locked. It is also returned after a loss, so that the protected resource can
     * reject it.
     *
     * @throws IllegalMonitorStateException if this thread has not locked the key
     */
    public final long token(Object lockKey) {
        return lockOf(lockKey).token();
    }

    /**
     * Checks that this thread is guaranteed to hold a lock right now. Contacts no server.
     *
     * @throws LockLostException if the lock is lost
     * @throws IllegalMonitorStateException if this thread has not locked the key
     */
    public final void check(Object lockKey) {
        lockOf(lockKey).check();
    }

    /** Renews a lock of this thread now, which is never necessary. It throws like {@link #renewLock(Object, Duration)}. */
    public final void renewLock(Object lockKey) {
        renew(lockOf(lockKey)::renew);
    }

    /**
     * Changes the lease of a lock of this thread, until it is unlocked.
     *
     * @throws IllegalStateException if the lock is lost
     * @throws DataAccessResourceFailureException if no server confirmed the renewal, or the lease exceeds {@code max_lease}
     * @throws IllegalMonitorStateException if this thread has not locked the key
     */
    public final void renewLock(Object lockKey, Duration ttl) {
        LoquetLock lock = lockOf(lockKey);
        renew(() -> lock.renew(RegistryLock.leaseFor(ttl)));
    }

    /** Does nothing, because the registry keeps nothing for unused locks. */
    public final void expireUnusedOlderThan(long age) {
    }

    /** Accepts only types whose text is the same in every process. */
    final String keyFor(Object lockKey) {
        if (requireNonNull(lockKey, "lockKey") instanceof Enum<?> constant) {
            return prefix + constant.name();
        }
        if (lockKey instanceof CharSequence || lockKey instanceof UUID || lockKey instanceof Number) {
            return prefix + lockKey;
        }
        throw new IllegalArgumentException("a lock key must be a string, UUID, number or enum, not a " + lockKey.getClass().getName());
    }

    /** Returns the current thread's hold on a key, or null. */
    final Hold findHold(String key) {
        Hold hold = holds.get(key);
        return hold != null && hold.owner == Thread.currentThread() ? hold : null;
    }

    final Hold requireHold(String key) {
        Hold hold = findHold(key);
        if (hold == null) {
            throw new IllegalMonitorStateException("the current thread has not locked this key");
        }
        return hold;
    }

    private LoquetLock lockOf(Object lockKey) {
        return requireHold(keyFor(lockKey)).lock;
    }

    private static void renew(Runnable renewal) {
        try {
            renewal.run();
        } catch (LockLostException e) {
            throw new IllegalStateException(e.getMessage(), e);
        } catch (LoquetException e) {
            throw new DataAccessResourceFailureException(e.getMessage(), e);
        }
    }
}
