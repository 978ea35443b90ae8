package loquet;

import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import loquet.internal.core.Drain;
import loquet.internal.core.Failure;
import loquet.internal.core.Holding;
import loquet.internal.core.Operation;
import loquet.internal.io.Driver;

/**
 * Releases a lock through a driver that is running. If the driver that acquired it has stopped, because the client was closed or ran out of
 * memory, a copy of the lock moves to another one. It is thread-safe.
 */
final class Custody {
    /** A lock, or a copy of it, and the driver whose core it belongs to. */
    record Place(Driver driver, Holding holding, boolean isCopy) {
    }

    /** Moves are rare and brief, so all locks share one mutex. */
    private static final ReentrantLock MOVING = new ReentrantLock();

    private volatile Place place;

    Custody(Driver driver, Holding holding) {
        place = new Place(driver, holding, false);
    }

    Place place() {
        return place;
    }

    /** Returns the place of the lock, after moving it if its driver is closing. */
    Place livePlace() {
        Place at = place;
        return at.driver.core().isClosing() ? move(at) : at;
    }

    /** Releases the lock. Returns the failure, or null. */
    Failure release() {
        for (Place at = place;; at = move(at)) {
            Operation<Void> release = at.holding.release();
            at.driver.awaitUninterruptibly(release);
            Failure failure = release.failure();
            if (failure != Failure.MUST_MOVE) {
                if (at.isCopy && failure != null && failure.isLoss()) { // No later close() waits for the release of a lost lock.
                    at.driver.awaitUninterruptibly(Drain.briefly(at.driver.core()));
                }
                return failure;
            }
        }
    }

    /** Releases the lock, and then passes the failure or null to {@code onDone} in a worker thread. */
    void releaseAsync(Consumer<Failure> onDone, Consumer<Throwable> onError) {
        Place at = place;
        Operation<Void> release = at.holding.release();
        at.driver.submit(release, () -> {
            try {
                if (release.failure() == Failure.MUST_MOVE) {
                    move(at);
                    releaseAsync(onDone, onError);
                } else {
                    onDone.accept(release.failure());
                }
            } catch (RuntimeException | Error e) {
                onError.accept(e);
            }
        });
    }

    private Place move(Place from) {
        MOVING.lock();
        try {
            if (place == from) {
                Driver next = from.driver.supervisor().driverForRelease();
                AtomicReference<Holding> copy = new AtomicReference<>();
                from.driver.run(() -> copy.set(from.holding.copyTo(next.core())));
                place = new Place(next, copy.get(), true);
            }
            return place;
        } finally {
            MOVING.unlock();
        }
    }
}
