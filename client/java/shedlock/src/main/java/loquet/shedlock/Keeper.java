package loquet.shedlock;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.locks.ReentrantLock;
import loquet.ClientClosedException;
import loquet.InvalidRequestException;
import loquet.LockLostException;
import loquet.LoquetException;
import loquet.LoquetLock;
import loquet.UnavailableException;
import loquet.UnknownOutcomeException;

/**
 * Keeps a lock until a deadline, and releases it then.
 *
 * <p>A timer releases the lock at the exact time, and the lease ends it at about that time if this process is gone. So the keeper renews
 * until one lease reaches the deadline. That takes several renewals if the deadline is beyond max_lease, or if the servers would round the
 * lease up. A failed renewal is repeated until the lock is lost.
 *
 * <p>One request runs at a time. Nothing blocks under the mutex, which timers and responses take in other threads.
 */
final class Keeper {
    /** Renewing this often leaves nearly the whole lease for an outage or a restart. */
    private static final Duration RENEW_MAX = Duration.ofMinutes(1);
    private static final Duration RETRY_MIN = Duration.ofMillis(100);
    private static final Duration RETRY_MAX = Duration.ofSeconds(5);
    private static final Duration DELAY_MAX = Duration.ofDays(1);

    /** {@code duration} is what was left of the deadline when it was set. */
    private record Goal(Deadline deadline, Duration duration, CompletableFuture<Void> confirmed) {
    }

    private final LoquetLock lock;
    private final LeaseLimit limit;
    private final ReentrantLock mutex = new ReentrantLock();
    private final CompletableFuture<Void> expired = new CompletableFuture<>();
    private Goal goal;
    /** When the lease ends, if it is exact and no renewal is planned. Otherwise null. */
    private Deadline leaseEnd;
    private boolean jobEnded;
    private boolean stopped;
    private boolean busy;
    private Duration retryDelay = RETRY_MIN;
    private CompletableFuture<Void> releaseTimer = new CompletableFuture<>();
    private CompletableFuture<Void> renewalTimer = new CompletableFuture<>();
    private volatile LoquetException lastFailure;

    Keeper(LoquetLock lock, LeaseLimit limit) {
        this.lock = lock;
        this.limit = limit;
    }

    static boolean isOutage(Throwable failure) {
        return failure instanceof UnavailableException || failure instanceof UnknownOutcomeException;
    }

    /** Starts keeping a lock that was just granted with this lease. */
    void start(Duration lease, Duration duration) {
        lock.deferLoss(); // A job may use all of its lockAtMostFor.
        guarded(() -> {
            setGoal(new Goal(Deadline.after(duration), duration, new CompletableFuture<>()));
            if (lease.compareTo(duration) < 0) {
                planRenewal(Deadline.after(Duration.ZERO), lease, duration);
            } else if (lease.compareTo(Leases.EXACT_MAX) <= 0) {
                leaseEnd = Deadline.after(lease);
            }
        });
    }

    /** Moves the deadline. The result completes with the first renewal, or with a failure other than an outage. */
    CompletableFuture<Void> keepUntil(Deadline deadline) {
        Goal next = new Goal(deadline, deadline.left(), new CompletableFuture<>());
        guarded(() -> {
            setGoal(next);
            renew();
        });
        return next.confirmed;
    }

    /** Like {@link #keepUntil}, but for a job that has ended: a loss no longer matters, whereas an overrun would skip the next run. */
    CompletableFuture<Void> keepAfterJobUntil(Deadline deadline) {
        Goal next = new Goal(deadline, deadline.left(), new CompletableFuture<>());
        lock.lingerFor(deadline.left());
        guarded(() -> {
            jobEnded = true;
            setGoal(next);
            Duration left = deadline.left();
            if (leaseEnd != null && leaseEnd.left().compareTo(left) >= 0 && Leases.covering(left).compareTo(leaseEnd.left()) >= 0) {
                handOver();
            } else {
                renew();
            }
        });
        return next.confirmed;
    }

    /** Releases the lock now, and throws like {@link LoquetLock#release}. */
    void release() {
        guarded(this::stop);
        lock.release();
    }

    void releaseInBackground() {
        guarded(this::stop);
        lock.releaseAsync();
    }

    /** Returns a future that completes if the timer has released the lock. */
    CompletableFuture<Void> expired() {
        return expired.copy();
    }

    /** Returns why the last renewal failed, or null. */
    LoquetException lastFailure() {
        return lastFailure;
    }

    private void setGoal(Goal next) {
        goal = next;
        releaseTimer.cancel(false);
        renewalTimer.cancel(false);
        retryDelay = RETRY_MIN;
        if (stopped) {
            next.confirmed.cancel(false);
        } else {
            releaseTimer = schedule(next.deadline, () -> {
                stop();
                lock.releaseAsync().whenComplete((unused, error) -> expired.complete(null));
            });
        }
    }

    private void stop() {
        stopped = true;
        releaseTimer.cancel(false);
        renewalTimer.cancel(false);
        goal.confirmed.cancel(false);
    }

    private void renew() {
        if (busy || stopped) {
            return;
        }
        leaseEnd = null;
        Goal current = goal;
        Deadline began = Deadline.after(Duration.ZERO);
        Duration left = current.deadline.left();
        if (limit.isInDoubtFor(left) && lock.isHeld()) {
            send(limit.refresh(lock.key()), began, this::renew);
            return;
        }
        boolean mayOverrun = !jobEnded && !limit.isExceededBy(current.duration); // Such a job needs one lease, and all of it.
        Duration lease = Deadline.shorter(mayOverrun ? Leases.covering(left) : Leases.within(left), limit.get());
        CompletableFuture<Void> renewal = lock.renewAsync(lease).exceptionallyCompose(failure -> explain(failure, lease));
        send(renewal, began, () -> {
            if (limit.isExceededBy(lease) || current != goal) {
                renew();
            } else {
                confirm(began, lease, left);
            }
        });
    }

    /** A refusal is no failure if max_lease turns out to be lower than the lease, which is then renewed again. */
    private CompletableFuture<Void> explain(Throwable failure, Duration lease) {
        CompletableFuture<Void> failed = CompletableFuture.failedFuture(failure);
        if (!(failure instanceof InvalidRequestException)) {
            return failed;
        }
        return limit.refresh(lock.key())
                .thenCompose(unused -> limit.isExceededBy(lease) ? CompletableFuture.completedFuture(null) : failed);
    }

    private void send(CompletableFuture<Void> request, Deadline began, Runnable onSuccess) {
        Goal current = goal;
        busy = true;
        request.whenComplete((unused, error) -> guarded(() -> {
            busy = false;
            if (stopped) {
                return;
            }
            if (error == null) {
                onSuccess.run();
            } else if (current != goal) {
                renew();
            } else {
                fail(began, error instanceof CompletionException ? error.getCause() : error);
            }
        }));
    }

    private void confirm(Deadline began, Duration lease, Duration left) {
        lastFailure = null;
        retryDelay = RETRY_MIN;
        if (lease.compareTo(left) < 0) {
            planRenewal(began, lease, left);
        } else if (jobEnded) {
            handOver();
        }
        goal.confirmed.complete(null);
    }

    /** Renews no later than when the same lease would end exactly at the deadline. */
    private void planRenewal(Deadline began, Duration lease, Duration left) {
        Duration delay = Deadline.shorter(Deadline.shorter(lease.dividedBy(3), RENEW_MAX), left.minus(lease));
        renewalTimer = schedule(began.plus(delay), this::renew);
    }

    private void fail(Deadline began, Throwable failure) {
        lastFailure = failure instanceof LoquetException known ? known : null;
        if (failure instanceof LockLostException || failure instanceof ClientClosedException) {
            if (jobEnded) {
                handOver();
            }
        } else {
            renewalTimer = schedule(began.plus(retryDelay), this::renew);
            retryDelay = Deadline.shorter(retryDelay.multipliedBy(2), RETRY_MAX);
        }
        if (!isOutage(failure)) {
            goal.confirmed.completeExceptionally(failure);
        }
    }

    /** Leaves the rest to the client, which then counts the lock as released. */
    private void handOver() {
        try {
            lock.releaseAfter(Deadline.shorter(goal.deadline.left(), DELAY_MAX));
            goal.confirmed.complete(null);
        } catch (LoquetException e) {
            goal.confirmed.completeExceptionally(e);
        }
        stop();
    }

    /** The step is dropped if the goal changes, even if its timer has already fired. */
    private CompletableFuture<Void> schedule(Deadline time, Runnable step) {
        Goal current = goal;
        return time.schedule(() -> guarded(() -> {
            if (current == goal && !stopped) {
                step.run();
            }
        }));
    }

    private void guarded(Runnable action) {
        mutex.lock();
        try {
            action.run();
        } finally {
            mutex.unlock();
        }
    }
}
