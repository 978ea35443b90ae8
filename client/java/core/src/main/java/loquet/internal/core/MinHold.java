package loquet.internal.core;

/**
 * The time for which a key must stay held (the "keep a minimum hold" rule).
 *
 * @param keepMs its length, or 0 for none
 * @param leaseMs the lease that the application has asked for
 * @param ends when it ends, which is long ago until the application gets the lock
 */
public record MinHold(long keepMs, long leaseMs, double ends) {
    public static final MinHold NONE = of(0, 0);

    public static MinHold of(long keepMs, long leaseMs) {
        return new MinHold(keepMs, leaseMs, Limits.LONG_AGO);
    }

    public long firstLeaseMs() {
        return Math.max(leaseMs, beginAt(0).restMs(0));
    }

    MinHold beginAt(double now) {
        return keepMs == 0 ? NONE : new MinHold(keepMs, leaseMs, now + keepMs / 1000.0);
    }

    public MinHold withLease(long ms) {
        return new MinHold(keepMs, ms, ends);
    }

    /** Returns what is left of the hold, rounded up to whole seconds. */
    long restMs(double now) {
        return now >= ends ? 0 : (long) Math.ceil(Math.min(ends - now, keepMs / 1000.0)) * 1000;
    }
}
