package loquet.internal.io;

import java.io.IOException;
import java.util.List;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import loquet.Event;
import loquet.UnavailableException;
import loquet.internal.core.Close;
import loquet.internal.core.Drain;
import loquet.internal.core.Endpoint;
import loquet.internal.core.Grant;
import loquet.internal.wire.Text;

/**
 * Provides the driver of one client. It is thread-safe.
 *
 * <p>A driver that has stopped never runs again. After an unexpected error, such as a full heap, its core may be inconsistent, so a new
 * driver takes over. After the client is closed, releases get a driver of their own, which stops when it is idle.
 */
public final class Supervisor {
    /** What all drivers of a client share. {@code credentials} and {@code hook} may be null. */
    public record Settings(List<Endpoint> endpoints, String name, Credentials credentials, Consumer<? super Event> hook) {
    }

    final Settings settings;
    final ClassLoader loader = Thread.currentThread().getContextClassLoader();

    private final ReentrantLock mutex = new ReentrantLock();
    private volatile Driver current;
    private volatile boolean closed;
    private Driver afterClose;

    private Supervisor(Settings settings) {
        this.settings = settings;
    }

    public static Supervisor start(Settings settings) {
        Supervisor supervisor = new Supervisor(settings);
        supervisor.current = supervisor.startDriver();
        return supervisor;
    }

    /** Returns the driver for a new call. Once the client is closed, that driver refuses it. */
    public Driver driver() {
        Driver driver = current;
        if (!driver.isStopped()) {
            return driver;
        }
        mutex.lock();
        try {
            if (current.isStopped() && !closed) {
                current = startDriver();
            }
            return current;
        } finally {
            mutex.unlock();
        }
    }

    /** Returns a driver that accepts releases, even if the client is closed. */
    public Driver driverForRelease() {
        mutex.lock();
        try {
            if (!closed) {
                return driver();
            }
            if (afterClose == null || afterClose.isStopped()) {
                Driver driver = startDriver();
                driver.run(() -> Drain.andClose(driver.core()).start(driver::stop));
                afterClose = driver;
            }
            return afterClose;
        } finally {
            mutex.unlock();
        }
    }

    /** Closes the client, after a brief wait for its pending releases. */
    public void close(double patience) {
        double deadline = Clock.now() + patience;
        boolean wasClosed;
        mutex.lock();
        try {
            wasClosed = closed;
            closed = true;
        } finally {
            mutex.unlock();
        }
        Driver driver = current;
        driver.awaitUninterruptibly(new Close(driver.core(), patience));
        List<Grant> left = driver.pendingReleases();
        driver.stop();
        driver.reporter().flush(deadline);
        if (!wasClosed && !left.isEmpty()) { // In the caller's thread, because the process may be about to exit.
            String others = left.size() > 1 ? " and " + (left.size() - 1) + " more" : "";
            driver.reporter().log(System.Logger.Level.WARNING, "the client was closed before a server confirmed a release, "
                    + "so a key may stay locked until its lease expires: ", Text.quoted(left.get(0).key()) + others, null);
        }
    }

    /** Continues the background releases of a driver that has stopped after an unexpected error. */
    void inherit(List<Grant> releases) {
        if (!releases.isEmpty()) {
            Driver driver = driverForRelease();
            driver.run(() -> driver.core().releaseInBackground(releases));
        }
    }

    private Driver startDriver() {
        try {
            Driver driver = Driver.start(this);
            if (current != null) {
                driver.run(driver.core()::skipFirstContact);
            }
            return driver;
        } catch (IOException e) {
            throw new UnavailableException("cannot start the client: " + e.getMessage(), null);
        }
    }
}
