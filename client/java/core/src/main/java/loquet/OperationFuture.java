package loquet;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import loquet.internal.core.Operation;
import loquet.internal.io.Driver;

/**
 * The future of an operation. It completes in a worker thread.
 *
 * <p>If anybody else completes it, as cancel and orTimeout do, the operation is abandoned. That happens before the dependent stages run,
 * since they may block.
 */
final class OperationFuture<T> extends AbandonableFuture<T> {
    private final Driver driver;
    private final Operation<?> operation;
    /** Decides a race between delivering the outcome and abandoning the operation. */
    private final AtomicBoolean claimed = new AtomicBoolean();

    private OperationFuture(Driver driver, Operation<?> operation) {
        this.driver = driver;
        this.operation = operation;
    }

    /** Starts an operation whose result is the future's. */
    static <T> CompletableFuture<T> start(Driver driver, Operation<T> operation) {
        return start(driver, operation, () -> outcome(operation), () -> { });
    }

    /** Starts an operation. {@code outcome} returns the future's value or throws, and {@code onUndelivered} runs if nobody gets it. */
    static <T> CompletableFuture<T> start(Driver driver, Operation<?> operation, Supplier<T> outcome, Runnable onUndelivered) {
        OperationFuture<T> future = new OperationFuture<>(driver, operation);
        driver.submit(operation, () -> future.deliver(outcome, onUndelivered));
        return future;
    }

    /** Returns the result of a finished operation, or throws its failure. */
    static <T> T outcome(Operation<T> operation) {
        if (operation.failure() != null) {
            throw operation.failure().toException();
        }
        return operation.result();
    }

    @Override
    void abandon() {
        if (claimed.compareAndSet(false, true)) {
            driver.run(operation::abandon);
        }
    }

    private void deliver(Supplier<T> outcome, Runnable onUndelivered) {
        if (!claimed.compareAndSet(false, true)) {
            return;
        }
        try {
            if (!succeed(outcome.get())) {
                driver.run(operation::abandon);
                onUndelivered.run();
            }
        } catch (RuntimeException | Error e) {
            driver.run(operation::abandon);
            fail(e);
        }
    }
}
