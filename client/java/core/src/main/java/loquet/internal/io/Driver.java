package loquet.internal.io;

import java.io.IOException;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import loquet.Event;
import loquet.internal.core.Core;
import loquet.internal.core.Endpoint;
import loquet.internal.core.Limits;
import loquet.internal.core.Operation;

/**
 * Runs a core on real sockets.
 *
 * <p>One mutex guards the core and the network, and whoever holds it runs an iteration. A caller starts its operation and writes the
 * request itself. The selector thread reads responses and runs timers. Nothing blocks under the mutex and no application code runs there,
 * so nothing can delay a renewal. No monitor is held while waiting, so virtual threads are not pinned.
 */
public final class Driver implements Executor {
    /** The drivers that are running. Only the test double looks them up. */
    private static final Set<Driver> RUNNING = ConcurrentHashMap.newKeySet();
    /** How soon to try again when no worker thread could be started. */
    private static final double WORKER_RETRY = 0.1;

    private final ReentrantLock mutex = new ReentrantLock();
    private final Workers workers = new Workers();
    /** The callers to wake once the mutex is free. */
    private final Queue<Thread> finished = new ConcurrentLinkedQueue<>();
    private final List<Endpoint> endpoints;
    private final Reporter reporter;
    private final Core core;
    private final Network network;
    private final Thread selectorThread;
    /** When the selector thread will wake by itself. */
    private double sleepsUntil = Limits.NEVER;
    private volatile boolean stopped;

    private Driver(List<Endpoint> endpoints, String name, Credentials credentials, Consumer<? super Event> hook) throws IOException {
        this.endpoints = List.copyOf(endpoints);
        reporter = new Reporter(hook, this);
        Core.Config config = new Core.Config(this.endpoints, name, credentials != null, reporter::submit);
        core = new Core(config, ThreadLocalRandom.current().nextLong());
        network = new Network(this, core, credentials);
        selectorThread = workers.newThread("loquet-selector", this::loop);
    }

    /** Returns a running driver. {@code credentials} and {@code hook} may be null. */
    public static Driver start(List<Endpoint> endpoints, String name, Credentials credentials, Consumer<? super Event> hook)
            throws IOException {
        Driver driver = new Driver(endpoints, name, credentials, hook);
        RUNNING.add(driver);
        driver.selectorThread.start();
        return driver;
    }

    /** Returns the running drivers that have this endpoint. */
    public static List<Driver> using(String endpoint) {
        return RUNNING.stream().filter(driver -> driver.endpoints.stream().anyMatch(each -> each.toString().equals(endpoint))).toList();
    }

    /** Returns the core, for constructing operations and for use inside {@link #run}. */
    public Core core() {
        return core;
    }

    public Reporter reporter() {
        return reporter;
    }

    /** Runs a task in a worker thread. */
    @Override
    public void execute(Runnable task) {
        workers.add(task);
        if (!mutex.isHeldByCurrentThread()) {
            handOff();
        }
    }

    /** Runs an iteration in the calling thread, starting with {@code action}. */
    public void run(Runnable action) {
        boolean wakes = true;
        mutex.lock();
        try {
            core.advance(Clock.now());
            action.run();
            settle();
            wakes = network.takeInterestChange() | core.due() < sleepsUntil;
            sleepsUntil = Math.min(sleepsUntil, core.due());
        } catch (RuntimeException | Error e) {
            abort(e);
            throw e;
        } finally {
            mutex.unlock();
            if (wakes) {
                network.wakeUp();
            }
            handOff();
        }
    }

    /** Like {@link #run}, but first handles the input that has arrived, which a stall of this process may have left unread. */
    public void runCaughtUp(Runnable action) {
        run(() -> {
            network.readAll();
            core.runReady();
            action.run();
        });
    }

    /** Runs an operation to its end. If the thread is interrupted first, the operation is abandoned. */
    public void await(Operation<?> operation) throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        startForCaller(operation);
        while (!operation.isDone()) {
            LockSupport.park(this);
            if (Thread.interrupted()) {
                run(operation::abandon);
                throw new InterruptedException();
            }
        }
    }

    /** Runs an operation to its end, and preserves the thread's interrupt status. */
    public void awaitUninterruptibly(Operation<?> operation) {
        boolean interrupted = false;
        startForCaller(operation);
        while (!operation.isDone()) {
            LockSupport.park(this);
            interrupted |= Thread.interrupted();
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    /** Starts an operation, and runs {@code onDone} in a worker thread when it has finished. */
    public void submit(Operation<?> operation, Runnable onDone) {
        run(() -> operation.start(() -> workers.add(onDone)));
    }

    /** Ends the selector thread. The core must be closed. */
    public void stop() {
        stopped = true;
        network.wakeUp();
    }

    private void startForCaller(Operation<?> operation) {
        Thread caller = Thread.currentThread();
        run(() -> operation.start(() -> finished.add(caller)));
    }

    private void loop() {
        try {
            double until = Limits.NEVER;
            while (!stopped) {
                network.select(until - Clock.now());
                until = iterate();
                if (!handOff()) {
                    until = Math.min(until, Clock.now() + WORKER_RETRY);
                }
            }
        } catch (IOException | RuntimeException | Error e) {
            abort(e);
        } finally {
            RUNNING.remove(this);
            run(network::close);
            workers.close();
        }
    }

    /** Returns when the next iteration is due. */
    private double iterate() throws IOException {
        lockAheadOfQueue();
        try {
            double now = Clock.now();
            core.advance(now);
            if (now >= core.due()) {
                network.select(0); // The process may have been stalled since the last look. Read before judging any timeout.
            }
            network.serviceSelected();
            core.runTimers();
            settle();
            network.takeInterestChange();
            sleepsUntil = core.due();
            return sleepsUntil;
        } finally {
            mutex.unlock();
        }
    }

    /**
     * Takes the mutex without depending on its queue. The thread at the head may be a virtual thread that gets no carrier for a long time,
     * and those behind it are not woken meanwhile. Each new attempt takes a free mutex at once.
     */
    private void lockAheadOfQueue() {
        boolean isLocked = false;
        while (!isLocked) {
            try {
                isLocked = mutex.tryLock(1, TimeUnit.MILLISECONDS);
            } catch (InterruptedException ignored) {
                // Only closing the client ends this thread.
            }
        }
    }

    private void settle() {
        do {
            core.runReady();
            network.sync();
        } while (core.hasReady());
    }

    /** Wakes callers and starts tasks. Returns false if some task could not be started. */
    private boolean handOff() {
        for (Thread caller = finished.poll(); caller != null; caller = finished.poll()) {
            LockSupport.unpark(caller);
        }
        return workers.startQueued();
    }

    /** Closes the client after an unexpected error, such as running out of memory, since the core's state may be inconsistent. */
    private void abort(Throwable cause) {
        mutex.lock();
        try {
            stopped = true;
            reporter.submitDefect(cause);
            core.abort("the client failed: " + cause);
            core.runReady();
        } finally {
            mutex.unlock();
        }
    }
}
