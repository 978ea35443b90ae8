package loquet.shedlock;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.locks.ReentrantLock;
import loquet.LockLostException;
import loquet.LoquetException;
import net.javacrumbs.shedlock.core.ClockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.KeepAliveLockProvider;
import net.javacrumbs.shedlock.support.LockException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A lock from its grant or extension until it is unlocked or extended again.
 *
 * <p>Unlike AbstractSimpleLock, it can still be unlocked after a failed extension. ShedLock does that in a finally block, where an
 * exception would replace the job's own.
 */
final class JobLock implements SimpleLock {
    private static final Logger LOGGER = LoggerFactory.getLogger("loquet.shedlock");
    /** The timeout of the client's own calls. */
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);
    /** KeepAliveLockProvider extends all its locks in turn, so an outage may delay each only briefly. */
    private static final Duration KEEP_ALIVE_TIMEOUT = Duration.ofMillis(250);

    /** What all extensions of a lock share. {@code onUnlock} runs after the last request of the unlock. */
    record Job(Keeper keeper, LeaseLimit limit, Duration outageWait, Runnable onUnlock) {
    }

    private final Job job;
    private final String name;
    private final Deadline atMost;
    private final Deadline atLeast;
    private final ReentrantLock mutex = new ReentrantLock();
    private boolean valid = true;

    JobLock(Job job, String name, Deadline atMost, Deadline atLeast) {
        this.job = job;
        this.name = name;
        this.atMost = atMost;
        this.atLeast = atLeast;
    }

    static LockException failure(String verb, LockConfiguration configuration, Throwable cause) {
        return new LockException("cannot " + verb + " the lock '" + configuration.getName() + "' with lockAtMostFor "
                + configuration.getLockAtMostFor() + ": " + (cause == null ? "no server responded in time" : cause.getMessage()), cause);
    }

    /** Only logs failures, because the job is over and the lease ends the lock anyway. */
    @Override
    public void unlock() {
        mutex.lock();
        try {
            checkValid();
            valid = false;
        } finally {
            mutex.unlock();
        }
        try {
            if (atLeast.hasPassed()) {
                job.keeper.release();
            } else if (!isConfirmed(job.keeper.keepAfterJobUntil(atLeast), CALL_TIMEOUT)) {
                LOGGER.warn("no server has confirmed the lockAtLeastFor of '{}' yet; this continues in the background", name);
            }
            if (atMost.hasPassed()) {
                LOGGER.warn("the job '{}' ended after its lockAtMostFor", name);
            }
        } catch (LockLostException e) {
            String when = atMost.hasPassed() ? "its lockAtMostFor" : "losing its lock";
            LOGGER.warn("the job '{}' ended after {}: {}", name, when, e.getMessage());
        } catch (LoquetException e) {
            LOGGER.warn("'{}' is not unlocked yet: {}", name, e.getMessage());
        } catch (CancellationException e) {
            LOGGER.debug("the lockAtLeastFor of '{}' ended while it was unlocked", name);
        } finally {
            job.onUnlock.run();
        }
    }

    @Override
    public Optional<SimpleLock> extend(Duration lockAtMostFor, Duration lockAtLeastFor) {
        LockConfiguration next = new LockConfiguration(ClockProvider.now(), name, lockAtMostFor, lockAtLeastFor);
        JobLock extended = new JobLock(job, name, Deadline.after(lockAtMostFor), Deadline.after(lockAtLeastFor));
        mutex.lock();
        try {
            checkValid();
            if (atMost.hasPassed()) {
                return Optional.empty();
            }
            awaitExtension(job.keeper.keepUntil(extended.atMost), next);
            job.limit.warnOnceIfExceededBy(next);
            valid = false;
            return Optional.of(extended);
        } catch (LockLostException | CancellationException e) {
            return Optional.empty();
        } catch (LoquetException e) {
            throw undoExtension(next, e);
        } finally {
            mutex.unlock();
        }
    }

    /**
     * KeepAliveLockProvider never extends again after a failure, and the job does not see its results. So only for that caller, an
     * extension counts as done while the keeper is still trying. If the keeper fails, the loss is logged.
     */
    private void awaitExtension(CompletableFuture<Void> confirmed, LockConfiguration next) {
        if (isCalledByKeepAlive()) {
            isConfirmed(confirmed, KEEP_ALIVE_TIMEOUT);
        } else if (!isConfirmed(confirmed, Deadline.longer(job.outageWait, CALL_TIMEOUT.plusSeconds(1)))) {
            throw undoExtension(next, job.keeper.lastFailure());
        }
    }

    private LockException undoExtension(LockConfiguration next, LoquetException cause) {
        job.keeper.keepUntil(atMost);
        LockException failure = failure("extend", next, cause);
        LOGGER.warn(failure.getMessage()); // KeepAliveLockProvider drops the exception.
        return failure;
    }

    private static boolean isCalledByKeepAlive() {
        String provider = KeepAliveLockProvider.class.getName();
        return StackWalker.getInstance().walk(frames -> frames.anyMatch(frame -> frame.getClassName().startsWith(provider)));
    }

    /** Returns false if the keeper is still trying. Throws its failure, or a CancellationException if it has released the lock. */
    private static boolean isConfirmed(CompletableFuture<Void> confirmed, Duration timeout) {
        if (!Deadline.after(timeout).await(confirmed)) {
            return false;
        }
        try {
            confirmed.join();
            return true;
        } catch (CompletionException e) {
            throw e.getCause() instanceof LoquetException cause ? cause : e;
        }
    }

    private void checkValid() {
        if (!valid) {
            throw new IllegalStateException("the lock '" + name + "' has already been unlocked or extended");
        }
    }
}
