package loquet.shedlock;

import java.time.Duration;

/** Chooses the lease for a duration. Servers round a lease up to 7 significant bits, unless it is a whole number of seconds up to 255. */
final class Leases {
    static final Duration SHORTEST = Duration.ofSeconds(1);
    /** Servers never round whole seconds up to this. */
    static final Duration EXACT_MAX = Duration.ofSeconds(255);

    private static final int SIGNIFICANT_BITS = 7;
    /** A renewal that is planned for the moment when an exact lease fits may be this late and still use that lease. */
    private static final long LATENESS_MS = 250;

    private Leases() {
    }

    /** Returns a lease that lasts at least this long. */
    static Duration covering(Duration duration) {
        return Deadline.longer(Duration.ofSeconds(duration.minusNanos(1).toSeconds() + 1), SHORTEST);
    }

    /** Returns a lease that servers do not round, and that exceeds the duration by less than a second. It may be 1/64 shorter. */
    static Duration within(Duration duration) {
        if (duration.compareTo(EXACT_MAX) <= 0) {
            return covering(duration);
        }
        long ms = duration.toMillis() + LATENESS_MS;
        long step = Long.highestOneBit(ms) >> (SIGNIFICANT_BITS - 1);
        return Deadline.longer(Duration.ofMillis(ms - ms % step), EXACT_MAX);
    }
}
