package loquet.internal.core;

import loquet.internal.wire.Frame;
import loquet.internal.wire.Op;

/**
 * Pings the server of one connection, and tracks how long it has been silent. Times are by the running clock of {@link Scheduler} unless
 * noted.
 *
 * <p>A connection is in doubt once a pong is overdue or its server stays unready; {@link WaitMonitor} then looks for another one. The early
 * ping follows a waiting claim or a release after which nothing has arrived, and is overdue sooner than other pings.
 */
final class Liveness {
    /** Any nonce but those of the handshake would do. */
    private static final long NONCE = 1;

    /** In real time. */
    double receivedAt = Limits.LONG_AGO;
    /** In real time, because the server counts a stall of this process as silence. */
    double wroteAt;
    /** The duration of the last ping or probe. */
    double roundTrip;
    /** When data last arrived, or the connection last went from idle to busy. */
    double silentSince;
    /** Since when the server has been reporting that it is not ready. */
    double unreadySince = Limits.NEVER;

    private final Connection connection;
    private final Router router;
    private final Scheduler scheduler;
    /** When the oldest unanswered ping was sent. */
    private double pingedAt = Limits.NEVER;
    private double probeRoundTrip;
    /** When the early ping is due, unless data arrives first, and whether that time has been handled. */
    private double earlyPingAt = Limits.NEVER;
    private boolean pingedEarly;

    Liveness(Core core, Connection connection) {
        this.connection = connection;
        router = core.router;
        scheduler = core.scheduler;
        silentSince = scheduler.running;
    }

    /** Records that the probe was sent, which is the first ping. */
    void probed() {
        pingedAt = scheduler.running;
    }

    /** Records that data has arrived. Any data counts as the response to a ping. */
    void received() {
        if (isPinging()) {
            roundTrip = scheduler.running - pingedAt;
            pingedAt = Limits.NEVER;
        }
        if (receivedAt == Limits.LONG_AGO) {
            probeRoundTrip = roundTrip;
        }
        silentSince = scheduler.running;
        receivedAt = scheduler.now;
        earlyPingAt = Limits.NEVER;
        pingedEarly = false;
    }

    /** Records that a waiting claim or a release was written. Further ones do not postpone the early ping. One address gets none. */
    void planEarlyPing() {
        if (router.servers.hasSeveral()) {
            earlyPingAt = Math.min(earlyPingAt, scheduler.running + Limits.EARLY_PING_AFTER);
        }
    }

    /** Sends the early ping if it is due. Returns the time until then, or infinity. */
    double pingEarly() {
        if (!pingedEarly && earlyPingAt - scheduler.running <= Limits.EPSILON) {
            pingedEarly = true;
            ping();
        }
        return pingedEarly ? Limits.NEVER : earlyPingAt - scheduler.running;
    }

    /** Returns the time until the early ping is overdue. It is negative from then on, and infinite without such a ping. */
    double untilEarlyDoubt() {
        double patience = Math.max(Limits.EARLY_DOUBT_AFTER, Limits.DOUBT_ROUND_TRIPS * roundTrip); // The link may have become slow.
        return pingedEarly ? pongDueAt(patience) - scheduler.running : Limits.NEVER;
    }

    /** Returns whether the server is not ready or is late with a pong, and so is not merely slow. */
    boolean isFailing() {
        return !connection.ready || scheduler.running >= pongDueAt(Limits.RESPONSE_TIMEOUT_MIN) - Limits.EPSILON;
    }

    boolean isPinging() {
        return pingedAt < Limits.NEVER;
    }

    void ping() {
        if (!isPinging()) {
            writePing();
        }
    }

    /** Keeps a hedge off a silent connection until it responds to a ping. It may have died with the one that the hedge leaves. */
    void suspectIfSilent() {
        if (connection.isUsable() && scheduler.now - receivedAt >= Limits.RESPONSE_TIMEOUT_MIN - Limits.EPSILON) {
            ping();
            connection.suspect = true;
        }
    }

    /** Pings the server after {@code silence} without data, and fails the connection if no pong arrives within {@code timeout}. */
    void check(double silence, double timeout) {
        if (scheduler.running >= pingedAt + timeout) {
            connection.failForSilence();
        } else if (scheduler.running >= silentSince + silence) {
            ping();
        }
    }

    /** Sends the ping that a waiting claim needs, if it is due. Returns the time until the next one. */
    double keepAlive() {
        if (untilKeepAlive() <= Limits.EPSILON) {
            writePing();
        }
        return untilKeepAlive();
    }

    /** Returns the time until the connection is in doubt, unless the server recovers. It is negative from then on. */
    double untilDoubt() {
        return Math.min(untilEarlyDoubt(), Math.min(pongDueAt(Limits.DOUBT_AFTER), unreadySince + Limits.DOUBT_AFTER) - scheduler.running);
    }

    private double pongDueAt(double patience) {
        return pingedAt + Math.max(patience, Limits.DOUBT_ROUND_TRIPS * probeRoundTrip);
    }

    private double untilKeepAlive() {
        // Other requests show the server that this client is alive, but must not hide that the server is silent.
        double silence = isPinging() ? 0 : scheduler.running - silentSince;
        return Limits.WAIT_PING_AFTER - Math.max(scheduler.now - wroteAt, silence);
    }

    private void writePing() {
        pingedAt = Math.min(pingedAt, scheduler.running);
        connection.write(Frame.of(Op.PING, "", NONCE));
        router.sweepSoon();
    }
}
