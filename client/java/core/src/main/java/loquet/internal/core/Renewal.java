package loquet.internal.core;

import loquet.Event;
import loquet.internal.wire.Text;

/** One renewal of a lease, either automatic or requested by the application. */
public final class Renewal extends Operation<Void> {
    /** An automatic renewal times out this long before the lock expires, so that the loss can name the cause. */
    private static final double BEFORE_EXPIRY = 0.01;

    private final Lease lease;
    private final boolean automatic;
    private final long wantedMs;
    private long leaseMs;
    private double began;
    private Extension extension;

    private Renewal(Lease lease, long wantedMs, boolean automatic) {
        super(lease.core, lease.key);
        this.lease = lease;
        this.wantedMs = wantedMs;
        this.automatic = automatic;
    }

    /** Returns a renewal for the given length, which may shorten the lease. 0 keeps the current length. */
    public static Renewal requested(Lease lease, long leaseMs) {
        return new Renewal(lease, leaseMs, false);
    }

    static Renewal automatic(Lease lease) {
        return new Renewal(lease, 0, true);
    }

    /** Returns the failure of a renewal that an earlier, unanswered one may still override. */
    static Failure overridable(String key) {
        return Failure.of(Failure.Kind.UNKNOWN,
                Text.quoted(key) + " was renewed, but an unanswered renewal may still arrive and shorten the lease");
    }

    boolean isAutomatic() {
        return automatic;
    }

    @Override
    void begin() {
        began = scheduler.now;
        if (lease.renewal != null) { // Wait for it, since canceling it would leave an unanswered renewal in flight.
            lease.successors.add(this);
            await(began + Limits.REQUEST_TIMEOUT, this::takeTurn);
        } else {
            lease.renewal = this;
            send();
        }
    }

    private void takeTurn() {
        if (lease.renewal == this) {
            send();
        } else if (lease.renewal.automatic) {
            fail(Failure.of(Failure.Kind.UNAVAILABLE,
                    Text.quoted(key) + " was not renewed: its automatic renewal still awaits a response"));
        } else {
            await(Limits.NEVER, this::send);
        }
    }

    private void send() {
        Failure loss = lease.checkEnded();
        if (loss != null) {
            fail(loss);
            return;
        }
        leaseMs = lease.nextLeaseMs(wantedMs);
        if (automatic) {
            double deadline = Math.max(lease.until - BEFORE_EXPIRY, (scheduler.now + lease.until) / 2);
            extension = new Extension(lease, leaseMs, Math.min(Limits.REQUEST_TIMEOUT, deadline - scheduler.now));
            extension.call.retry = Request.Retry.ENDLESS;
            extension.call.deadline = deadline;
            extension.call.overtime = deadline;
        } else {
            extension = new Extension(lease, leaseMs, Limits.REQUEST_TIMEOUT);
            extension.call.mustShorten = true;
        }
        call(extension, this::conclude);
    }

    private void conclude() {
        Failure failure = extension.failure();
        if (failure == null && wantedMs > 0) {
            lease.minHold = lease.minHold.withLease(wantedMs);
        }
        if (failure == null && !automatic) {
            failure = lease.checkEnded();
            if (failure == null && lease.unansweredMs < leaseMs) {
                failure = overridable(key);
            }
        }
        if (failure == null) {
            succeed(null);
        } else {
            if (automatic) {
                planRetry(failure);
            }
            fail(failure);
        }
    }

    private void planRetry(Failure failure) {
        if (scheduler.now < lease.until - 2 * BEFORE_EXPIRY || lease.lastError == null) {
            lease.lastError = failure.text();
        }
        lease.renewAt = began + Math.min(lease.leaseMs / 10_000.0, Limits.RENEW_RETRY_MAX);
    }

    @Override
    void cleanUp() {
        if (automatic) {
            core.renewals.ended(failure());
        }
        if (lease.renewal != this) {
            lease.successors.remove(this);
            return;
        }
        lease.renewal = lease.successors.poll();
        if (lease.renewal != null) {
            lease.renewal.wake();
        }
        if (lease.isMonitored() && !core.closing) {
            lease.report(failure() == null ? Event.Kind.RENEWED : Event.Kind.RENEW_FAILED, scheduler.now - began, failure());
            scheduler.post(lease::review);
        }
    }
}
