package loquet;

import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import loquet.internal.core.Core;
import loquet.internal.core.Failure;
import loquet.internal.core.Holding;
import loquet.internal.core.Operation;
import loquet.internal.core.Report;
import loquet.internal.io.Clock;
import loquet.internal.io.Driver;
import loquet.internal.io.Supervisor;

/**
 * One call that yields a lock, in any of its blocking or asynchronous forms.
 *
 * @param <T> what the operation yields
 * @param <H> the handle for it
 */
final class Acquisition<T extends Holding, H extends LockHandle> {
    final Driver driver;
    /** Completes during an iteration, so all its dependent stages must be asynchronous. */
    final CompletableFuture<Failure> loss = new CompletableFuture<>();

    private final Operation<T> operation;
    private final BiFunction<Acquisition<?, ?>, T, H> newHandle;
    private final double began;
    private H handle;

    /** {@code newOperation} receives the listener for a loss. */
    Acquisition(Supervisor supervisor, BiFunction<Core, Consumer<Failure>, Operation<T>> newOperation,
            BiFunction<Acquisition<?, ?>, T, H> newHandle) {
        this.driver = supervisor.driver();
        this.operation = newOperation.apply(driver.core(), loss::complete);
        this.newHandle = newHandle;
        began = driver.reporter().hasHook() ? Clock.now() : 0;
    }

    H await() throws InterruptedException {
        driver.await(operation);
        return outcome();
    }

    Optional<H> awaitUnlessHeld() throws InterruptedException {
        driver.await(operation);
        return outcomeUnlessHeld();
    }

    CompletableFuture<H> start() {
        return OperationFuture.start(driver, operation, this::outcome, this::reportUndelivered);
    }

    CompletableFuture<Optional<H>> startUnlessHeld() {
        return OperationFuture.start(driver, operation, this::outcomeUnlessHeld, this::reportUndelivered);
    }

    private H outcome() {
        return outcomeUnlessHeld().orElseThrow(() -> operation.failure().toException());
    }

    private Optional<H> outcomeUnlessHeld() {
        Failure failure = operation.failure();
        if (failure == null) {
            handle = newHandle.apply(this, operation.result());
            try {
                driver.leaks().track(handle, operation.result());
                handle.reportAcquire(began);
            } catch (Error e) { // The hook's exceptions are only logged, but an error keeps the lock from its caller.
                driver.run(operation::abandon);
                throw e;
            }
            return Optional.of(handle);
        }
        if (driver.reporter().hasHook()) {
            driver.reporter().callHook(new Report(Event.Kind.ACQUIRE_FAILED, failure.key(), 0, null, Clock.now() - began, failure));
        }
        if (failure.kind() != Failure.Kind.HELD) {
            throw failure.toException();
        }
        return Optional.empty();
    }

    private void reportUndelivered() {
        if (handle != null) {
            handle.reportRelease(null);
        }
    }
}
