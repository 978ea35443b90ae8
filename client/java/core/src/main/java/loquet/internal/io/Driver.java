package loquet.internal.io;

import java.io.IOException;
import java.lang.ref.Reference;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import loquet.internal.core.Core;
import loquet.internal.core.Grant;
import loquet.internal.core.Limits;
import loquet.internal.core.Operation;

/**
 * Runs a core on real sockets.
 *
 * <p>One mutex guards the core and the network, and whoever holds it runs an iteration. A caller starts its operation and writes the
 * request itself. The selector thread reads responses and runs timers. Nothing blocks under the mutex and no application code runs there,
 * so nothing can delay a renewal. No monitor is held while waiting, so virtual threads are not pinned.
 *
 * <p>Passing a response from one thread to another can take a good part of a round trip. So after waking the only caller, the selector
 * thread rests for a moment. A caller that returns meanwhile is the <i>poller</i> for a moment, and reads its own response.
 *
 * <p>A write costs more than the rest of a call. While several callers are waking up, their next requests are about to follow, and there is
 * a <i>crowd</i>. A caller then leaves its write to the poller, and wakes it. A blocking call also leaves it the start of its operation,
 * and so does not queue for the mutex. Nobody waits for more requests: each iteration of the poller sends all that there are.
 */
public final class Driver implements Executor {
    /** The drivers that are running. Only the test double looks them up. */
    private static final Set<Driver> RUNNING = ConcurrentHashMap.newKeySet();
    /** How soon to try again when the process is out of threads or memory. */
    private static final double RETRY = 0.1;
    /** The free memory that closing the client needs after an error. */
    private static final int HEADROOM_BYTES = 1 << 20;
    /** How long the selector thread rests, and a caller polls. It bounds the delay of a timer or event, so it is far below a stall. */
    private static final double MOMENT = 0.005;
    /** Waking the poller costs as much as a write, so it pays only if this many further requests are about to follow. */
    private static final int CROWD = 2;

    /** The number of finished operations whose caller or future has yet to continue. */
    final AtomicInteger waking = new AtomicInteger();

    private final Mutex mutex = new Mutex();
    private final Workers workers;
    /** The callers to wake once the mutex is free. */
    private final Queue<Thread> finished = new ConcurrentLinkedQueue<>();
    private final Starts starts = new Starts();
    private final Supervisor supervisor;
    private final Reporter reporter;
    private final Leaks leaks;
    private final Core core;
    private final Network network;
    private final Thread selectorThread;
    /** The only thread that may wait on the selector, or null. */
    private final AtomicReference<Thread> poller = new AtomicReference<>();
    /** The number of operations that a caller or a future is waiting for. */
    private final AtomicInteger awaited = new AtomicInteger();
    /** When the poller will wake by itself. */
    private double sleepsUntil = Limits.NEVER;
    private volatile boolean stopped;
    /** The unexpected error that stopped the driver, or null. */
    private volatile Throwable defect;

    private Driver(Supervisor supervisor) throws IOException {
        Supervisor.Settings settings = supervisor.settings;
        this.supervisor = supervisor;
        workers = new Workers(supervisor.loader);
        reporter = new Reporter(settings.hook(), this);
        leaks = new Leaks(reporter);
        Core.Config config = new Core.Config(settings.endpoints(), settings.name(), settings.credentials() != null, reporter::submit,
                reporter::submitWarning);
        core = new Core(config, ThreadLocalRandom.current().nextLong(), Entropy.open());
        network = new Network(this, core, settings.credentials());
        selectorThread = workers.newThread("loquet-selector", this::loop);
    }

    /** Returns a running driver. */
    static Driver start(Supervisor supervisor) throws IOException {
        Driver driver = new Driver(supervisor);
        driver.selectorThread.start();
        RUNNING.add(driver);
        return driver;
    }

    /** Returns the running drivers that have this endpoint. */
    public static List<Driver> using(String endpoint) {
        return RUNNING.stream()
                .filter(driver -> driver.supervisor.settings.endpoints().stream().anyMatch(each -> each.toString().equals(endpoint)))
                .toList();
    }

    /** Returns the core, for constructing operations and for use inside {@link #run}. */
    public Core core() {
        return core;
    }

    public Reporter reporter() {
        return reporter;
    }

    public Leaks leaks() {
        return leaks;
    }

    public Supervisor supervisor() {
        return supervisor;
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
        boolean wakes = false;
        lock();
        try {
            core.advance(Clock.now());
            action.run();
            core.runReady();
            boolean leavesOutput = isCrowded();
            if (!leavesOutput) {
                settle();
            }
            wakes = network.takeInterestChange() | core.due() < sleepsUntil | leavesOutput;
            sleepsUntil = Math.min(sleepsUntil, core.due());
        } catch (RuntimeException | Error e) {
            abort(e);
            throw e;
        } finally {
            mutex.unlock();
            if (wakes && poller.get() != Thread.currentThread()) {
                network.wakeUp();
            }
            ensurePoller();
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
        boolean interrupted = false;
        while (!operation.isDone() && !interrupted) {
            LockSupport.park(this);
            interrupted = Thread.interrupted();
        }
        waking.decrementAndGet();
        if (interrupted) {
            run(() -> {
                starts.run(core); // Only an operation that has started can be abandoned.
                operation.abandon();
            });
            throw new InterruptedException();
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
        waking.decrementAndGet();
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    /** Starts an operation, and runs {@code onDone} in a worker thread when it has finished. */
    public void submit(Operation<?> operation, Runnable onDone) {
        run(prepare(operation, () -> workers.add(() -> {
            waking.decrementAndGet();
            onDone.run();
        })));
    }

    /** Ends the selector thread. The core must be closed. */
    void stop() {
        stopped = true;
        network.wakeUp();
    }

    public boolean isStopped() {
        return stopped;
    }

    List<Grant> pendingReleases() {
        List<Grant> grants = new ArrayList<>();
        run(() -> grants.addAll(core.pendingReleases()));
        return grants;
    }

    /** Counts an operation as awaited, and returns the action that starts it. */
    private Runnable prepare(Operation<?> operation, Runnable onDone) {
        awaited.incrementAndGet();
        return () -> {
            if (!operation.isDone()) { // If an earlier try has thrown, the failure of the core may have ended it.
                operation.start(() -> {
                    awaited.decrementAndGet();
                    waking.incrementAndGet();
                    onDone.run();
                });
            }
        };
    }

    /** Returns whether this thread should leave its work to the poller. Unless an operation is awaited, the poller may be resting. */
    private boolean isCrowded() {
        return waking.get() >= CROWD && awaited.get() > 0 && !stopped && poller.get() != Thread.currentThread();
    }

    private void startForCaller(Operation<?> operation) {
        Thread caller = Thread.currentThread();
        Runnable start = prepare(operation, () -> {
            if (caller != Thread.currentThread()) {
                finished.add(caller);
            }
        });
        // A virtual thread would block its carrier in the selector.
        if (Workers.isVirtual(caller) || !poller.compareAndSet(null, caller)) {
            startOrLeave(start);
            return;
        }
        try {
            run(start);
            pollFor(operation);
        } finally {
            resignAsPoller();
        }
    }

    private void startOrLeave(Runnable start) {
        if (!isCrowded() || !starts.offer(start)) {
            run(start);
        } else if (stopped) { // The selector thread's last iteration may be over.
            run(() -> starts.run(core));
        } else {
            network.wakeUp();
            ensurePoller();
        }
    }

    private void resignAsPoller() {
        poller.set(null);
        ensurePoller();
    }

    /** Ends the selector thread's rest if somebody is waiting for a response that nobody would read. */
    private void ensurePoller() {
        if (awaited.get() > 0 && poller.get() == null) {
            LockSupport.unpark(selectorThread);
        }
    }

    private void pollFor(Operation<?> operation) {
        double now = Clock.now();
        double end = now + MOMENT;
        try {
            while (!operation.isDone() && now < end && !Thread.currentThread().isInterrupted()) {
                network.select(end - now);
                lock();
                iterateAndUnlock();
                handOff();
                now = Clock.now();
            }
        } catch (IOException | RuntimeException | Error e) {
            abort(e);
        }
    }

    private void loop() {
        try {
            while (!poller.compareAndSet(null, selectorThread) || pollUntilIdle()) {
                Thread.interrupted(); // A stray interrupt would make every wait return at once.
                LockSupport.parkNanos(this, (long) (MOMENT * 1e9));
            }
        } catch (IOException | RuntimeException | Error e) {
            abort(e);
        }
        while (!shutDown()) { // This thread remains the poller, so nobody else will use the closed selector.
            LockSupport.parkNanos(this, (long) (RETRY * 1e9));
        }
    }

    /**
     * Frees the driver's resources. After an unexpected error, it first ends all locks and calls, since the core may be inconsistent.
     * Returns false if that must wait for memory or a thread: giving up would leave callers blocked and losses unreported.
     */
    private boolean shutDown() {
        try {
            if (defect != null) {
                failCore();
            }
            RUNNING.remove(this);
            run(network::close);
            workers.close();
            return handOff();
        } catch (OutOfMemoryError | InternalError e) { // The JDK wraps the former in the latter while it links a lambda.
            return false;
        }
    }

    private void failCore() {
        Reference.reachabilityFence(new byte[HEADROOM_BYTES]); // Running out halfway could lose a notification.
        try {
            run(() -> core.fail(Reporter.STOPPED + ": " + defect));
            supervisor.inherit(pendingReleases());
        } catch (RuntimeException e) {
            defect.addSuppressed(e);
        }
        reporter.submitDefect(defect);
        defect = null;
    }

    /** Polls until the only caller has its result. Returns false if the driver has stopped. */
    private boolean pollUntilIdle() throws IOException {
        double until = 0;
        while (!stopped) {
            Thread.interrupted(); // A stray interrupt would make every wait return at once.
            network.select(until - Clock.now());
            lock();
            until = iterateAndUnlock();
            boolean rests = !finished.isEmpty() && awaited.get() == 0;
            if (rests) {
                resignAsPoller(); // This comes first, so that the caller finds the role free.
            }
            if (!handOff()) {
                until = Math.min(until, Clock.now() + RETRY);
            }
            if (rests) {
                return true;
            }
        }
        return false;
    }

    /** Runs the poller's iteration and releases the mutex. Returns when the next iteration is due. */
    private double iterateAndUnlock() throws IOException {
        try {
            double now = Clock.now();
            core.advance(now);
            if (now >= core.due()) {
                network.select(0); // The process may have been stalled since the last look. Read before judging any timeout.
                leaks.poll();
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

    private void lock() {
        if (poller.get() == Thread.currentThread()) {
            mutex.lockAhead();
        } else {
            mutex.lock();
        }
    }

    private void settle() {
        starts.run(core);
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

    /** Has the selector thread close the client. It does no more, because this thread may be out of memory or stack. */
    private void abort(Throwable cause) {
        if (!stopped) {
            defect = cause;
        }
        stop();
    }
}
