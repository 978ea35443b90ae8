package loquet.internal.core;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * Moves waiting claims and releases away from a server that is frozen or has no leader (the "ping while you wait" rule).
 *
 * <pre>
 * waiting --late pong, or not ready--&gt; in doubt --another connection is ready--&gt; closed, and its acquires make their next attempts
 *    ^                                    |
 *    +--------------recovers--------------+
 * </pre>
 *
 * <p>The router dials for as long as any connection is in doubt. Without an alternative, the requests keep waiting where they are.
 *
 * <p>A release causes doubt only through the early ping. It moves only to another server, and its connection is not closed for that.
 */
final class WaitMonitor {
    private final Scheduler scheduler;
    private final Router router;
    private final Set<Connection> doubted = new LinkedHashSet<>();

    WaitMonitor(Core core, Router router) {
        this.scheduler = core.scheduler;
        this.router = router;
    }

    boolean isEmpty() {
        return doubted.isEmpty();
    }

    boolean lackAlternative() {
        return !doubted.isEmpty() && alternatives().isEmpty();
    }

    /** Pings a connection with waiting claims or releases, or starts to doubt it. Returns the longest time until the next call. */
    double check(Connection connection) {
        if (connection.isClosed()) {
            return Limits.NEVER;
        }
        double untilPing = connection.liveness.pingEarly();
        if (connection.waitingClaims > 0) {
            untilPing = Math.min(untilPing, connection.liveness.keepAlive());
        }
        double untilDoubt = untilDoubt(connection);
        if (untilDoubt > Limits.EPSILON) {
            return Math.min(untilPing, untilDoubt);
        }
        if (doubted.add(connection)) {
            startRace(connection);
        }
        return untilPing;
    }

    /** Decides the races once all input of this iteration is handled, since it may show that a connection has recovered. */
    void review() {
        if (!doubted.isEmpty()) {
            scheduler.post(this::decide);
        }
    }

    private static double untilDoubt(Connection connection) {
        if (connection.waitingClaims > 0) {
            return connection.liveness.untilDoubt();
        }
        return connection.releases > 0 ? connection.liveness.untilEarlyDoubt() : Limits.NEVER;
    }

    private void startRace(Connection connection) {
        for (Connection each : router.connections) {
            if (each.isUsable()) {
                each.liveness.ping();
                each.suspect = each.server == connection.server;
            }
        }
        router.dialer.lookUp(connection.server.endpoint);
        router.servers.avoid(connection.server);
    }

    /** Returns the ready connections that have responded since the race began. */
    private List<Connection> alternatives() {
        return router.connections.stream().filter(each -> each.isUsable() && !each.liveness.isPinging()).toList();
    }

    private void decide() {
        boolean changed = doubted.removeIf(each -> each.isClosed() || untilDoubt(each) > Limits.EPSILON);
        List<Connection> winners = alternatives();
        List<Connection> losers = doubted.stream()
                .filter(loser -> winners.stream().anyMatch(each -> loser.waitingClaims > 0 || each.server != loser.server))
                .toList();
        losers.forEach(doubted::remove);
        for (Connection loser : losers) {
            if (loser.waitingClaims == 0) {
                loser.moveReleases();
                continue;
            }
            if (winners.stream().anyMatch(each -> each.server == loser.server)) {
                loser.retire(); // Only this connection has failed, and not its server.
            }
            loser.fail(loser.ready ? "did not respond to a ping" : Refusals.NOT_READY);
        }
        if (changed || !losers.isEmpty()) {
            router.dispatch();
        }
    }
}
