package loquet.spring;

import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import loquet.LockLostException;
import loquet.LockOptions;
import loquet.LoquetException;
import loquet.LoquetLock;
import loquet.UnavailableException;
import loquet.UnknownOutcomeException;
import org.springframework.dao.CannotAcquireLockException;

/**
 * The lock on one key of a registry. Its state is in the registry, so all objects for a key are equivalent.
 *
 * <p>Every thread asks the server, and only then records its hold. With a local mutex in front, a thread that waits through an outage would
 * make the key look held to the others.
 */
class RegistryLock implements Lock {
    private static final long FOREVER = Long.MAX_VALUE;
    private static final long WAIT_MAX_NANOS = TimeUnit.DAYS.toNanos(1);
    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    private static final Duration LEASE_MIN = Duration.ofSeconds(1);

    private final AbstractLoquetLockRegistry registry;
    private final String key;

    private record Deadline(long startNanos, long timeoutNanos) {
        long nanosLeft() {
            return timeoutNanos - (System.nanoTime() - startNanos);
        }
    }

    RegistryLock(AbstractLoquetLockRegistry registry, String key) {
        this.registry = registry;
        this.key = key;
    }

    /** A lock is renewed anyway, so a longer lease only delays the takeover after a crash. */
    static Duration leaseFor(Duration ttl) {
        return ttl.compareTo(LEASE_MIN) < 0 ? LEASE_MIN : ttl;
    }

    @Override
    public void lock() {
        acquireUninterruptibly(FOREVER, null);
    }

    public void lock(Duration ttl) {
        acquireUninterruptibly(FOREVER, leaseFor(ttl));
    }

    @Override
    public void lockInterruptibly() throws InterruptedException {
        acquire(FOREVER, null);
    }

    @Override
    public boolean tryLock() {
        return acquireUninterruptibly(0, null);
    }

    @Override
    public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
        return acquire(unit.toNanos(time), null);
    }

    public boolean tryLock(Duration waitTime, Duration ttl) throws InterruptedException {
        return acquire(TimeUnit.NANOSECONDS.convert(waitTime), leaseFor(ttl));
    }

    @Override
    public void unlock() {
        Hold hold = registry.requireHold(key);
        if (--hold.count > 0) {
            return;
        }
        registry.holds.remove(key); // Before the release, which may grant the key to another thread of this registry.
        try {
            hold.lock.close();
        } catch (LockLostException e) {
            throw new ConcurrentModificationException("the work may have been unprotected: " + e.getMessage(), e);
        } finally {
            hold.ended.countDown();
        }
    }

    @Override
    public Condition newCondition() {
        throw new UnsupportedOperationException("conditions are not supported");
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof RegistryLock lock && registry == lock.registry && key.equals(lock.key);
    }

    @Override
    public int hashCode() {
        return key.hashCode();
    }

    private boolean acquireUninterruptibly(long timeoutNanos, Duration lease) {
        boolean interrupted = false;
        try {
            while (true) {
                try {
                    return acquire(timeoutNanos, lease);
                } catch (InterruptedException e) {
                    interrupted = true;
                }
            }
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /** A null {@code lease} selects that of the registry. */
    private boolean acquire(long timeoutNanos, Duration lease) throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        try {
            Hold hold = registry.findHold(key);
            if (hold == null) {
                Deadline deadline = new Deadline(System.nanoTime(), Math.max(timeoutNanos, 0));
                return acquireFirst(deadline, lease == null ? registry.options : registry.options.withLease(lease));
            }
            // After an exception, LockRegistryLeaderInitiator unlocks its first hold. After false, it would keep that hold forever.
            hold.lock.check();
            hold.count++;
            return true;
        } catch (LoquetException e) {
            throw new CannotAcquireLockException(e.getMessage(), e);
        }
    }

    private boolean acquireFirst(Deadline deadline, LockOptions options) throws InterruptedException {
        while (true) {
            Optional<LoquetLock> grant = request(deadline, options);
            if (grant.isEmpty()) {
                return false;
            }
            Hold previous = registry.holds.putIfAbsent(key, new Hold(grant.get()));
            if (previous == null) {
                return true;
            }
            // Another thread has lost the lock and is still working. Wait for it without blocking other processes.
            grant.get().close();
            if (!previous.ended.await(deadline.nanosLeft(), TimeUnit.NANOSECONDS)) {
                return false;
            }
        }
    }

    /**
     * Starts without a wait, so that even the shortest timeout gets a response, and even an endless wait fails if it starts in an outage.
     * Once it waits, it outlasts the failure of a server.
     */
    private Optional<LoquetLock> request(Deadline deadline, LockOptions options) throws InterruptedException {
        Optional<LoquetLock> grant = registry.client.tryLock(key, options);
        long left = deadline.nanosLeft();
        while (grant.isEmpty() && left > 0) {
            try {
                grant = registry.client.tryLock(key, options.withWait(Duration.ofNanos(Math.min(left, WAIT_MAX_NANOS))));
                left = deadline.nanosLeft();
            } catch (UnavailableException | UnknownOutcomeException e) {
                // A new acquire is safe. If the failed one was granted, nobody uses that lock, and it is abandoned or expires.
                TimeUnit.NANOSECONDS.sleep(Math.min(deadline.nanosLeft(), RETRY_NANOS));
                left = deadline.nanosLeft();
                if (left <= 0) {
                    // With healthy servers too, the deadline can pass before the request is sent or just before its grant arrives.
                    return registry.client.tryLock(key, options);
                }
            }
        }
        return grant;
    }
}
