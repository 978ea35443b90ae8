package loquet;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import loquet.internal.core.Failure;
import loquet.internal.core.Observer;
import loquet.internal.io.Driver;
import loquet.internal.io.Supervisor;

/**
 * The states of a key: first the current one, and then one after each change of its holders.
 *
 * <p>It continues through outages and never goes back in time. It keeps only the latest state, so a slow reader skips states. It is
 * thread-safe, and each state goes to one reader.
 */
public final class Observation implements AutoCloseable {
    private record Source(Driver driver, Observer operation) {
    }

    private final AtomicReference<Source> source = new AtomicReference<>();
    private final AtomicReference<KeyState> latest = new AtomicReference<>();
    private final Semaphore changed = new Semaphore(0);
    private volatile boolean closed;

    private Observation() {
    }

    static Observation start(Supervisor supervisor, String key) {
        Observation observation = new Observation();
        Driver driver = supervisor.driver();
        observation.replace(null, new Source(driver, new Observer(driver.core(), key, observation::offer)));
        return observation;
    }

    /**
     * Waits for the next state.
     *
     * @throws DeniedException if a permission is missing, or TLS failed before the first state
     * @throws InvalidRequestException if the servers do not support watches
     * @throws ServerBusyException if a server has reached its limit on watches
     * @throws ClientClosedException if this observation or the client is closed
     */
    public KeyState next() throws InterruptedException {
        return take(Long.MAX_VALUE);
    }

    /** Like {@link #next}, but returns nothing if there is no new state within the timeout. */
    public Optional<KeyState> poll(Duration timeout) throws InterruptedException {
        return Optional.ofNullable(take(TimeUnit.NANOSECONDS.convert(timeout)));
    }

    /**
     * Passes each state to a listener, in a background thread of its own.
     *
     * <p>The future completes when this observation is closed, and fails if {@link #next} or the listener does. Its completion, including
     * cancellation, closes this observation.
     */
    public CompletableFuture<Void> forEachAsync(Consumer<? super KeyState> listener) {
        requireNonNull(listener);
        CompletableFuture<Void> future = new CompletableFuture<>();
        future.whenComplete((unused, error) -> close());
        source.get().driver.execute(() -> {
            try {
                while (!future.isDone()) {
                    listener.accept(next());
                }
            } catch (Exception | Error e) {
                if (e instanceof ClientClosedException && closed) {
                    future.complete(null);
                } else {
                    future.completeExceptionally(e);
                }
            }
        });
        return future;
    }

    /** Ends the observation, and the calls that are waiting for a state. It is idempotent. */
    @Override
    public void close() {
        closed = true;
        signal();
        Source last = source.get();
        last.driver.run(last.operation::abandon);
    }

    private void replace(Source old, Source next) {
        if (source.compareAndSet(old, next)) {
            next.driver.run(() -> {
                if (!closed) {
                    next.operation.start(this::signal);
                }
            });
        }
    }

    /** A reset that the reader has not seen carries over to the state that replaces it. */
    void offer(KeyState state) {
        latest.updateAndGet(skipped -> skipped == null || !skipped.reset() ? state
                : new KeyState(state.holders(), state.leader(), state.instance(), state.revision(), true));
        signal();
    }

    /** Wakes one reader. It takes no lock, because the selector thread calls it. */
    private void signal() {
        if (changed.availablePermits() == 0) {
            changed.release();
        }
    }

    /** Returns null after the timeout. */
    private KeyState take(long timeoutNanos) throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        long began = System.nanoTime();
        do {
            Source from = source.get();
            boolean hasEnded = from.operation.isDone();
            KeyState state = closed ? null : latest.getAndSet(null);
            if (state != null) {
                return state;
            }
            if (!closed && hasEnded && from.operation.failure().kind() == Failure.Kind.STOPPED) {
                Driver driver = from.driver.supervisor().driver();
                replace(from, new Source(driver, from.operation.resumeIn(driver.core())));
            } else if (closed || hasEnded) {
                signal(); // Other readers must end too.
                throw closed ? new ClientClosedException("the observation is closed", null) : from.operation.failure().toException();
            }
        } while (changed.tryAcquire(Math.max(timeoutNanos, 0) - (System.nanoTime() - began), TimeUnit.NANOSECONDS));
        return null;
    }
}
