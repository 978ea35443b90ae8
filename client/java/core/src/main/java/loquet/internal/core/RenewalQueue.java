package loquet.internal.core;

import java.util.Comparator;
import java.util.PriorityQueue;

/**
 * Starts the automatic renewals that are due, a bounded number at a time and the earliest expiry first.
 *
 * <p>After a failover, all leases may be due at once. Sent together, their renewals would queue for longer than their timeout, and the
 * client would leave one healthy server after another.
 */
final class RenewalQueue {
    private record Entry(double until, Lease lease) {
    }

    /** Why the last automatic renewal failed, or null. It explains the loss of a lease that never got its turn. */
    String lastError;

    private final Scheduler scheduler;
    private final PriorityQueue<Entry> due = new PriorityQueue<>(Comparator.comparingDouble(Entry::until));
    private final Timer timer = new Timer(this::startDue);
    private int running;

    RenewalQueue(Scheduler scheduler) {
        this.scheduler = scheduler;
    }

    /** Calls {@link Lease#takeTurn} now or later. */
    void add(Lease lease) {
        due.add(new Entry(lease.until, lease));
        startDue();
    }

    void ended(Failure failure) {
        running--;
        if (failure == null || failure.kind() == Failure.Kind.UNAVAILABLE || failure.kind() == Failure.Kind.UNKNOWN) {
            lastError = failure == null ? null : failure.text();
        }
        if (!due.isEmpty()) {
            scheduler.post(timer.action);
        }
    }

    private void startDue() {
        while (!due.isEmpty() && running < (scheduler.now >= urgentAt() ? 2 * Limits.RENEWALS_MAX : Limits.RENEWALS_MAX)) {
            running++;
            if (!due.poll().lease.takeTurn()) {
                running--;
            }
        }
        scheduler.set(timer, due.isEmpty() || scheduler.now >= urgentAt() ? Limits.NEVER : urgentAt());
    }

    /** A lease that is about to expire may exceed the bound, because the running renewals may be stuck on a frozen server. */
    private double urgentAt() {
        return due.element().until - Limits.REQUEST_TIMEOUT;
    }
}
