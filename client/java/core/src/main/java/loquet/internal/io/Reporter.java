package loquet.internal.io;

import java.lang.System.Logger.Level;
import java.util.HashMap;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import loquet.Event;
import loquet.internal.core.Limits;
import loquet.internal.core.Report;
import loquet.internal.wire.Text;

/** Passes events to the application's hook and to the logger "loquet", never in the selector thread. It is thread-safe. */
public final class Reporter {
    static final String STOPPED = "the client has ended all its calls and locks after an unexpected error";

    /** Each kind of message is logged at most BURST times in PERIOD seconds. */
    private static final int BURST = 10;
    private static final double PERIOD = 60;
    /** How long closing waits for the log. A blocked hook must not block it. */
    private static final double FLUSH = 0.5;
    private static final ThreadLocal<Boolean> IN_HOOK = new ThreadLocal<>();

    private record Period(double began, int count) {
    }

    private final Log logger = new Log();
    private final Consumer<? super Event> hook;
    private final Executor workers;
    private final Queue<Report> backlog = new ConcurrentLinkedQueue<>();
    private final AtomicInteger backlogSize = new AtomicInteger();
    private final AtomicBoolean draining = new AtomicBoolean();
    private final Map<String, Period> periods = new HashMap<>();
    private volatile boolean wasDisconnected;

    Reporter(Consumer<? super Event> hook, Executor workers) {
        this.hook = hook;
        this.workers = workers;
    }

    public boolean hasHook() {
        return hook != null;
    }

    /** Calls the hook in this thread. The hook is not told about the locks that it acquires itself, which would recurse without end. */
    public void callHook(Report report) {
        if (hook == null || IN_HOOK.get() != null) {
            return;
        }
        IN_HOOK.set(true);
        try {
            hook.accept(report.toEvent());
        } catch (Exception e) { // Other languages can throw checked exceptions from any lambda.
            log(Level.WARNING, "the event hook failed for ", report.kind().toString(), e);
        } finally {
            IN_HOOK.remove();
        }
    }

    /** Logs {@code prefix + detail} in this thread. The prefix is the kind of message for the rate limit. {@code error} may be null. */
    public void log(Level level, String prefix, String detail, Throwable error) {
        int count = logger.isLoggable(level) ? count(prefix) : Integer.MAX_VALUE;
        if (count <= BURST) {
            String suffix = count == BURST ? " (further messages of this kind are suppressed for up to a minute)" : "";
            logger.write(level, prefix + detail + suffix, error);
        }
    }

    /** Logs a warning that may be the only trace of a missed run, in this thread. */
    public void warnWithoutLimit(String message) {
        if (logger.isLoggable(Level.WARNING)) {
            logger.write(Level.WARNING, message, null);
        }
    }

    /** Waits briefly, and never beyond {@code limit}, until the submitted events are logged, because the JVM may end next. */
    void flush(double limit) {
        double deadline = Math.min(Clock.now() + FLUSH, limit);
        boolean interrupted = false;
        while (hasUndelivered() && IN_HOOK.get() == null && Clock.now() < deadline) {
            LockSupport.parkNanos(this, 1_000_000);
            interrupted |= Thread.interrupted();
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private boolean hasUndelivered() {
        return !backlog.isEmpty() || draining.get();
    }

    /** Has a worker thread deliver an event of the core. Events keep their order. */
    void submit(Report report) {
        wasDisconnected |= report.kind() == Event.Kind.DISCONNECTED;
        boolean isRoutine = report.kind() == Event.Kind.RENEWED || report.kind() == Event.Kind.CONNECTED && !wasDisconnected;
        if (hook == null && isRoutine) {
            return;
        }
        backlog.add(report);
        if (backlogSize.incrementAndGet() > Limits.EVENTS_MAX) {
            takeOldest();
        }
        drainSoon();
    }

    void submitWarning(String prefix, String detail) {
        workers.execute(() -> log(Level.WARNING, prefix, detail, null));
    }

    void submitDefect(Throwable error) {
        workers.execute(() -> log(Level.ERROR, STOPPED, "", error));
    }

    private Report takeOldest() {
        Report report = backlog.poll();
        if (report != null) {
            backlogSize.decrementAndGet();
        }
        return report;
    }

    private void drainSoon() {
        if (!backlog.isEmpty() && draining.compareAndSet(false, true)) {
            workers.execute(this::drain);
        }
    }

    private void drain() {
        try {
            for (Report report = takeOldest(); report != null; report = takeOldest()) {
                log(report);
                callHook(report);
            }
        } finally {
            draining.set(false);
            drainSoon();
        }
    }

    private void log(Report report) {
        switch (report.kind()) {
            case CONNECTED -> log(wasDisconnected ? Level.INFO : Level.DEBUG, "connected to ", report.server().toString(), null);
            case DISCONNECTED -> log(Level.INFO, "disconnected: ", report.failure().text(), null);
            case RENEW_FAILED -> log(Level.WARNING, "cannot renew ", Text.quoted(report.key()) + ": " + report.failure().text(), null);
            case LOST -> log(Level.ERROR, "", report.failure().text(), null);
            case ACQUIRED, ACQUIRE_FAILED, RENEWED, RELEASED -> { }
        }
    }

    private synchronized int count(String prefix) {
        double now = Clock.now();
        return periods.compute(prefix, (unused, period) -> period == null || now >= period.began + PERIOD
                ? new Period(now, 1) : new Period(period.began, Math.min(period.count, BURST) + 1)).count;
    }
}
