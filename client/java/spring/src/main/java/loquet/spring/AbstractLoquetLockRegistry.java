package loquet.spring;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.TimeUnit;
import loquet.InvalidRequestException;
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
 * queue. A lock key is a string, UUID, number or enum constant, and is not hashed.
 *
 * <ul>
 * <li>A call that waits does so through outages, and keeps its position however long that takes. A timed
 *     {@code tryLock} overruns its timeout by at most 2 s. {@code tryLock()} waits for no holder, and for a server as if for 5 s.
 * <li>{@code tryLock} returns false only if the key is held. Any other failure of an acquire is a {@code CannotAcquireLockException} whose
 *     cause is a {@link LoquetException}. So is reentering a lost lock.
 * <li>The last {@code unlock} of a lost lock throws {@link java.util.ConcurrentModificationException}. Until then, other threads of this
 *     registry cannot acquire it.
 * <li>Conditions are not supported.
 * </ul>
 */
public abstract class AbstractLoquetLockRegistry implements AutoCloseable {
    static final String DEFAULT_PREFIX = "spring/";
    static final Duration DEFAULT_LEASE = Duration.ofSeconds(30);
    private static final Duration CLOSE = Duration.ofSeconds(2);

    final LoquetClient client;
    final LockOptions options;
    final Ttls ttls;
    /** The keys that threads have locked. Lock objects have no state, so they need no cache. */
    final ConcurrentMap<String, Hold> holds = new ConcurrentHashMap<>();
    /** The holds that have not ended. A hold leaves {@link #holds} before its release, and this set after it. */
    final Set<Hold> unfinished = ConcurrentHashMap.newKeySet();

    private final String prefix;

    AbstractLoquetLockRegistry(LoquetClient client, String prefix, LockOptions options) {
        this.client = client;
        this.prefix = prefix;
        this.options = options;
        ttls = new Ttls(client);
    }

    /**
     * Returns the fencing token of a lock that this thread has locked. It is also returned after a loss, so that the protected resource can
     * reject it.
     *
     * @throws IllegalMonitorStateException if this thread has not locked the key
     */
    public long token(Object lockKey) {
        return lockOf(lockKey).token();
    }

    /**
     * Checks that this thread is guaranteed to hold a lock right now. Contacts no server.
     *
     * @throws LockLostException if the lock is lost
     * @throws IllegalMonitorStateException if this thread has not locked the key
     */
    public void check(Object lockKey) {
        lockOf(lockKey).check();
    }

    /** Renews a lock of this thread now, which is never necessary. It throws like {@link #renewLock(Object, Duration)}. */
    public void renewLock(Object lockKey) {
        renew(lockOf(lockKey)::renew);
    }

    /**
     * Changes the lease of a lock of this thread, until it is unlocked. The lease is adjusted to between 1 s and {@code max_lease}.
     *
     * @throws IllegalStateException if the lock is lost
     * @throws DataAccessResourceFailureException if no server confirmed the renewal
     * @throws IllegalMonitorStateException if this thread has not locked the key
     */
    public void renewLock(Object lockKey, Duration ttl) {
        LoquetLock lock = lockOf(lockKey);
        renew(() -> {
            Duration lease = ttls.leaseFor(ttl);
            try {
                lock.renew(lease);
            } catch (InvalidRequestException e) {
                if (!ttls.learnIfTooLong(lock.key(), lease)) {
                    throw e;
                }
                lock.renew(ttls.leaseFor(ttl));
            }
        });
    }

    /** Does nothing, because the registry keeps nothing for unused locks. */
    public void expireUnusedOlderThan(long age) {
    }

    /** Waits until the locks that are locked now are unlocked, and returns whether they are. */
    public boolean awaitIdle(Duration timeout) throws InterruptedException {
        long start = System.nanoTime();
        long nanos = Math.max(TimeUnit.NANOSECONDS.convert(timeout), 0);
        for (Hold hold : Set.copyOf(unfinished)) {
            if (!hold.ended.await(nanos - (System.nanoTime() - start), TimeUnit.NANOSECONDS)) {
                return false;
            }
        }
        return true;
    }

    /**
     * Gives threads 2 s to unlock, because stopping a leader initiator or an executor only interrupts them, and the JVM may end next.
     * Spring calls this before it closes the client. It releases nothing, and the registry remains usable.
     */
    @Override
    public void close() {
        try {
            awaitIdle(CLOSE);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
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
