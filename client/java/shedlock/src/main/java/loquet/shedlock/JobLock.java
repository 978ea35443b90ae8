package loquet.shedlock;

import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import loquet.LockLostException;
import loquet.LoquetException;
import loquet.LoquetLock;
import net.javacrumbs.shedlock.core.ClockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;

/**
 * A lock from its grant or extension until it is unlocked or extended again.
 *
 * <p>Leases last at least a second and may be rounded up, whereas ShedLock's durations are exact. So a timer releases the lock at the
 * exact time, and the lease ends it slightly later if this process is gone by then.
 *
 * <p>Unlike AbstractSimpleLock, it can still be unlocked after a failed extension. ShedLock does that in a finally block, where an
 * exception would replace the job's own.
 */
final class JobLock implements SimpleLock {
    private static final Logger LOGGER = System.getLogger("loquet.shedlock");
    private static final Duration LEASE_MIN = Duration.ofSeconds(1);

    private final LoquetLock lock;
    private final ThreadTokens.Entry token;
    private final LockConfiguration configuration;
    private final long startNanos = System.nanoTime();
    /** Completes when a lockAtMostFor below the shortest lease ends. An extension cancels it. */
    private final CompletableFuture<Void> earlyExpiry = new CompletableFuture<>();
    private final ReentrantLock mutex = new ReentrantLock();
    private boolean valid = true;

    JobLock(LoquetLock lock, ThreadTokens.Entry token, LockConfiguration configuration) {
        this.lock = lock;
        this.token = token;
        this.configuration = configuration;
        if (configuration.getLockAtMostFor().compareTo(LEASE_MIN) < 0) {
            earlyExpiry.thenRun(lock::releaseAsync);
            earlyExpiry.completeOnTimeout(null, configuration.getLockAtMostFor().toNanos(), TimeUnit.NANOSECONDS);
        }
    }

    static Duration leaseFor(LockConfiguration configuration) {
        return configuration.getLockAtMostFor().compareTo(LEASE_MIN) < 0 ? LEASE_MIN : configuration.getLockAtMostFor();
    }

    static LockException failure(String verb, LockConfiguration configuration, LoquetException cause) {
        return new LockException("cannot " + verb + " the lock '" + configuration.getName() + "' with lockAtMostFor "
                + configuration.getLockAtMostFor() + ": " + cause.getMessage(), cause);
    }

    /** Only logs failures, because the job is over and the lease ends the lock anyway. */
    @Override
    public void unlock() {
        mutex.lock();
        try {
            checkValid();
            valid = false;
            token.remove();
            Duration remainder = configuration.getLockAtLeastFor().minus(elapsed());
            if (remainder.compareTo(Duration.ZERO) > 0) {
                keepFor(remainder);
            } else {
                lock.release();
            }
        } catch (LockLostException e) {
            LOGGER.log(Level.WARNING, "a job ended after losing its lock; check its lockAtMostFor: " + e.getMessage());
        } catch (LoquetException e) {
            LOGGER.log(Level.WARNING, "'" + configuration.getName() + "' may stay locked until lockAtMostFor ends: " + e.getMessage());
        } finally {
            mutex.unlock();
        }
    }

    @Override
    public Optional<SimpleLock> extend(Duration lockAtMostFor, Duration lockAtLeastFor) {
        LockConfiguration next = new LockConfiguration(ClockProvider.now(), configuration.getName(), lockAtMostFor, lockAtLeastFor);
        mutex.lock();
        try {
            checkValid();
            if (elapsed().compareTo(configuration.getLockAtMostFor()) >= 0 || !earlyExpiry.cancel(false)) {
                return Optional.empty();
            }
            lock.renew(leaseFor(next));
            valid = false;
            return Optional.of(new JobLock(lock, token, next));
        } catch (LockLostException e) {
            return Optional.empty();
        } catch (LoquetException e) {
            LockException failure = failure("extend", next, e);
            LOGGER.log(Level.WARNING, failure.getMessage()); // KeepAliveLockProvider drops the exception, and stops extending.
            throw failure;
        } finally {
            mutex.unlock();
        }
    }

    /** Keeps the key locked for the rest of lockAtLeastFor, even if this process ends. */
    private void keepFor(Duration remainder) {
        Duration lease = Duration.ofSeconds(remainder.minusNanos(1).toSeconds() + 1); // Every feature level supports whole seconds.
        try {
            if (lease.compareTo(leaseFor(configuration).minus(elapsed())) < 0) {
                lock.renew(lease);
            }
        } finally {
            Duration delay = configuration.getLockAtLeastFor().minus(elapsed());
            lock.releaseAfter(delay.isNegative() ? Duration.ZERO : delay);
        }
    }

    private Duration elapsed() {
        return Duration.ofNanos(System.nanoTime() - startNanos);
    }

    private void checkValid() {
        if (!valid) {
            throw new IllegalStateException("the lock '" + configuration.getName() + "' has already been unlocked or extended");
        }
    }
}
