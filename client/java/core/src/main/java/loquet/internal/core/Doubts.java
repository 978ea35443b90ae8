package loquet.internal.core;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * Moves waiting claims away from a server that is frozen or has no leader (the "ping while you wait" rule). A release moves by itself
 * when the early ping is overdue.
 *
 * <pre>
 * waiting --late pong, or not ready--&gt; in doubt --another connection is ready--&gt; closed, and its acquires make their next attempts
 *    ^                                    |
 *    +--------------recovers--------------+
 * </pre>
 *
 * <p>The pool dials for as long as any connection is in doubt. Without an alternative, the attempts keep waiting where they are.
 */
final class Doubts {
    private final Scheduler scheduler;
    private final Pool pool;
    private final Set<Connection> doubted = new LinkedHashSet<>();

    Doubts(Core core, Pool pool) {
        this.scheduler = core.scheduler;
        this.pool = pool;
    }

    boolean isEmpty() {
        return doubted.isEmpty();
    }

    boolean lackAlternative() {
        return !doubted.isEmpty() && alternatives().isEmpty();
    }

    /** Pings a connection with waiting claims or releases, or starts to doubt it. Returns the longest time until the next call. */
    double check(Connection connection) {
        return connection.isClosed() ? Limits.NEVER : Math.min(checkEarly(connection), checkClaims(connection));
    }

    private double checkEarly(Connection connection) {
        double untilPing = connection.liveness.pingEarly();
        double untilDoubt = connection.liveness.untilEarlyDoubt();
        if (untilDoubt > Limits.EPSILON) {
            return Math.min(untilPing, untilDoubt);
        }
        connection.wakeReleases();
        return Limits.NEVER;
    }

    private double checkClaims(Connection connection) {
        if (connection.waitingClaims == 0) {
            return Limits.NEVER;
        }
        double untilPing = connection.liveness.keepAlive();
        double untilDoubt = connection.liveness.untilDoubt();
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

    private void startRace(Connection connection) {
        for (Connection each : pool.connections) {
            if (each.isUsable()) {
                each.liveness.ping();
                each.suspect = each.server == connection.server;
            }
        }
        pool.dialer.lookUp(connection.server.endpoint);
        pool.servers.avoid(connection.server);
    }

    /** Returns the ready connections that have responded since the race began. */
    private List<Connection> alternatives() {
        return pool.connections.stream().filter(each -> each.isUsable() && !each.liveness.isPinging()).toList();
    }

    private void decide() {
        boolean changed = doubted.removeIf(each -> each.isClosed() || each.waitingClaims == 0
                || each.liveness.untilDoubt() > Limits.EPSILON);
        List<Connection> winners = alternatives();
        if (!winners.isEmpty() && !doubted.isEmpty()) {
            List<Connection> losers = List.copyOf(doubted);
            doubted.clear();
            changed = true;
            for (Connection loser : losers) {
                if (winners.stream().anyMatch(each -> each.server == loser.server)) {
                    loser.retire(); // Only this connection has failed, and not its server.
                }
                loser.fail(loser.ready ? "did not respond to a ping" : Refusals.NOT_READY);
            }
        }
        if (changed) {
            pool.dispatch();
        }
    }
}
