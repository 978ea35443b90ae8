package loquet;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import loquet.internal.core.Observe;
import loquet.internal.io.Driver;

/**
 * The states of a key: first the current one, and then one after each change of its holders.
 *
 * <p>It continues through outages and never goes back in time. It keeps only the latest state, so a slow reader skips states. It is
 * thread-safe, and each state goes to one reader.
 */
public final class Observation implements AutoCloseable {
    private final Driver driver;
    private final Observe operation;
    private final AtomicReference<KeyState> latest = new AtomicReference<>();
    private final Semaphore changed = new Semaphore(0);
    private volatile boolean closed;

    private Observation(Driver driver, String key) {
        this.driver = driver;
        operation = new Observe(driver.core(), key, this::offer);
    }

    static Observation start(Driver driver, String key) {
        Observation observation = new Observation(driver, key);
        driver.run(() -> observation.operation.start(observation::signal));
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
        driver.execute(() -> {
            try {
                while (!future.isDone()) {
                    listener.accept(next());
                }
            } catch (InterruptedException | RuntimeException | Error e) {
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
        driver.run(operation::abandon);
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
            boolean hasEnded = operation.isDone();
            KeyState state = closed ? null : latest.getAndSet(null);
            if (state != null) {
                return state;
            }
            if (closed || hasEnded) {
                signal(); // Other readers must end too.
                throw closed ? new ClientClosedException("the observation is closed", null) : operation.failure().toException();
            }
        } while (changed.tryAcquire(Math.max(timeoutNanos, 0) - (System.nanoTime() - began), TimeUnit.NANOSECONDS));
        return null;
    }
}
