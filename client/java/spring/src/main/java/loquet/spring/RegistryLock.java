package loquet.spring;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import loquet.LockLostException;
import loquet.LoquetException;
import loquet.LoquetLock;
import org.springframework.dao.CannotAcquireLockException;

/**
 * The lock on one key of a registry. Its state is in the registry, so all objects for a key are equivalent.
 *
 * <p>Every thread asks the server, and only then records its hold. With a local mutex in front, a thread that waits through an outage would
 * make the key look held to the others.
 */
class RegistryLock implements Lock {
    private final AbstractLoquetLockRegistry registry;
    private final String key;

    RegistryLock(AbstractLoquetLockRegistry registry, String key) {
        this.registry = registry;
        this.key = key;
    }

    @Override
    public void lock() {
        acquireUninterruptibly(Request.FOREVER, null);
    }

    public void lock(Duration ttl) {
        acquireUninterruptibly(Request.FOREVER, requireNonNull(ttl, "ttl"));
    }

    @Override
    public void lockInterruptibly() throws InterruptedException {
        acquire(Request.FOREVER, null);
    }

    @Override
    public boolean tryLock() {
        return acquireUninterruptibly(Request.UNTIMED, null);
    }

    @Override
    public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
        return acquire(Math.max(unit.toNanos(time), 0), null);
    }

    public boolean tryLock(Duration waitTime, Duration ttl) throws InterruptedException {
        return acquire(Math.max(TimeUnit.NANOSECONDS.convert(waitTime), 0), requireNonNull(ttl, "ttl"));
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
            registry.unfinished.remove(hold);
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

    private boolean acquireUninterruptibly(long timeoutNanos, Duration ttl) {
        boolean interrupted = false;
        try {
            while (true) {
                try {
                    return acquire(timeoutNanos, ttl);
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

    /** A null {@code ttl} selects the lease of the registry. */
    private boolean acquire(long timeoutNanos, Duration ttl) throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        try {
            Hold hold = registry.findHold(key);
            if (hold == null) {
                return acquireFirst(new Request(registry, key, timeoutNanos, ttl));
            }
            // After an exception, LockRegistryLeaderInitiator unlocks its first hold. After false, it would keep that hold forever.
            hold.lock.check();
            hold.count++;
            return true;
        } catch (LoquetException e) {
            throw new CannotAcquireLockException(e.getMessage(), e);
        }
    }

    private boolean acquireFirst(Request request) throws InterruptedException {
        while (true) {
            Optional<LoquetLock> grant = request.send();
            if (grant.isEmpty()) {
                return false;
            }
            Hold hold = new Hold(grant.get());
            Hold previous = registry.holds.putIfAbsent(key, hold);
            if (previous == null) {
                registry.unfinished.add(hold);
                return true;
            }
            // Another thread has lost the lock and is still working. Wait for it without blocking other processes.
            grant.get().close();
            if (!previous.ended.await(request.nanosLeft(), TimeUnit.NANOSECONDS)) {
                return false;
            }
        }
    }
}
