package loquet.internal.core;

import java.util.ArrayDeque;
import java.util.TreeSet;

/**
 * Time, timers, and the actions that are ready to run.
 *
 * <p>There are two clocks. Deadlines and leases use {@code now}, which is real time. Timeouts that blame a server use {@code running},
 * which stops while this process is stalled, as in a garbage collection. A stall shows as an iteration that starts later than {@code due}.
 */
final class Scheduler {
    double now;
    double running;
    /** The total time for which this process is known to have been stalled. */
    double stalled;
    /** When the driver must run the timers next. */
    double due = Limits.NEVER;

    private final ArrayDeque<Runnable> ready = new ArrayDeque<>();
    private final TreeSet<Timer> timers = new TreeSet<>((a, b) -> {
        int byTime = Double.compare(a.when, b.when);
        return byTime != 0 ? byTime : Long.compare(a.order, b.order);
    });
    private long nextOrder;

    void advance(double time) {
        if (time > now) {
            if (time > due + Limits.STALL_MIN) {
                stalled += time - due;
                due = time;
            }
            now = time;
            running = time - stalled;
        }
    }

    /** Sets or moves a timer. {@link Limits#NEVER} cancels it. */
    void set(Timer timer, double when) {
        if (timer.isSet()) {
            timers.remove(timer);
        }
        timer.when = when;
        if (timer.isSet()) {
            timer.order = nextOrder++;
            timers.add(timer);
            due = Math.min(due, Math.max(now, Math.min(when, now + Limits.TIMER_DELAY_MAX)));
        }
    }

    void cancel(Timer timer) {
        set(timer, Limits.NEVER);
    }

    /** Runs an action later in this iteration, so that it cannot reenter its caller. */
    void post(Runnable action) {
        ready.add(action);
    }

    boolean hasReady() {
        return !ready.isEmpty();
    }

    void runReady() {
        for (Runnable action = ready.poll(); action != null; action = ready.poll()) {
            action.run();
        }
    }

    /** Runs the ready actions and then the timers, so that a response always beats its timeout. */
    void runTimers() {
        runReady();
        while (!timers.isEmpty() && timers.first().when <= now) {
            Timer timer = timers.first();
            cancel(timer);
            timer.action.run();
            runReady();
        }
        due = timers.isEmpty() ? Limits.NEVER : Math.min(timers.first().when, now + Limits.TIMER_DELAY_MAX);
    }
}
