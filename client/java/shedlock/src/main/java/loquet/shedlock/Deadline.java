package loquet.shedlock;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** A time on the monotonic clock. */
record Deadline(long nanos) {
    /** Longer durations mean "never", and would overflow. */
    private static final Duration LONGEST = Duration.ofDays(36_500);

    static Deadline after(Duration duration) {
        return new Deadline(System.nanoTime()).plus(duration);
    }

    static Duration shorter(Duration one, Duration other) {
        return one.compareTo(other) < 0 ? one : other;
    }

    static Duration longer(Duration one, Duration other) {
        return one.compareTo(other) > 0 ? one : other;
    }

    Deadline plus(Duration duration) {
        return new Deadline(nanos + shorter(duration, LONGEST).toNanos());
    }

    Deadline orLater(Deadline other) {
        return nanos - other.nanos > 0 ? this : other;
    }

    /** Returns zero once the time has passed. */
    Duration left() {
        return Duration.ofNanos(Math.max(nanos - System.nanoTime(), 0));
    }

    boolean hasPassed() {
        return left().isZero();
    }

    /** Runs a task that does not block at this time, in the JDK's timer thread. Canceling the result frees the timer. */
    CompletableFuture<Void> schedule(Runnable task) {
        CompletableFuture<Void> timer = new CompletableFuture<>();
        timer.thenRun(task);
        return timer.completeOnTimeout(null, left().toNanos(), TimeUnit.NANOSECONDS);
    }

    /** Waits until this time at most, even if the thread is interrupted, and returns whether the future is done. */
    boolean await(CompletableFuture<?> future) {
        boolean interrupted = false;
        try {
            while (true) {
                try {
                    future.get(left().toNanos(), TimeUnit.NANOSECONDS);
                    return true;
                } catch (ExecutionException | TimeoutException e) {
                    return future.isDone();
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
}
