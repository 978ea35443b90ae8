package loquet.internal.core;

import java.util.ArrayList;
import java.util.List;

/**
 * Dials a silent address again, because it may stand for several nodes (the "race connections" rule).
 *
 * <p>Once every address is being dialed or has failed, the race continues with redials: further dials to the silent addresses, in turn. An
 * overloaded server is silent too, so redials are few and spaced, and are closed as soon as any dial succeeds.
 */
final class Redials {
    private final Scheduler scheduler;
    private final Router router;
    private final boolean usesTls;
    private double lostAt = Limits.LONG_AGO;

    Redials(Core core, Router router) {
        scheduler = core.scheduler;
        usesTls = core.config.tls();
        this.router = router;
    }

    /** Reports the loss of a ready server. */
    void noteLoss() {
        lostAt = scheduler.now;
    }

    /** Starts a redial if one is due. Returns the time at which to call this method again. */
    double start() {
        Server next = null;
        double from = Limits.LONG_AGO;
        for (Server server : router.servers.rotation) {
            if (!server.wasTried()) {
                return Limits.NEVER;
            }
            if (server.dials > 0 && server.address != null && scheduler.now >= server.notBefore) {
                from = Math.max(from, server.redialFrom);
                next = next == null || server.redialFrom < next.redialFrom ? server : next;
            }
        }
        if (next == null) {
            return Limits.NEVER;
        }
        double elapsed = scheduler.running - from;
        double left = Math.max(stagger(next, scheduler.now - elapsed), Limits.REDIAL_STAGGER_MIN) - elapsed;
        if (left > Limits.EPSILON) {
            return scheduler.now + left;
        }
        if (dials().stream().filter(each -> each.isRedial).count() >= Limits.REDIALS_MAX) {
            return Limits.NEVER;
        }
        if (dials().stream().noneMatch(each -> each.isComputing)) { // Another handshake would only slow down a JVM that is short of CPU.
            router.dialer.connect(next).isRedial = true;
        }
        return scheduler.now + Limits.REDIAL_STAGGER_MIN;
    }

    /** Returns how long the latest dial runs alone after its last step. */
    private double stagger(Server next, double stepAt) {
        double left = router.queue.wantedBy(scheduler.now) - stepAt;
        // A node's clients all lose it at once, and then queue for TLS handshakes, where redials only add load.
        if (usesTls && stepAt < lostAt + Limits.HANDSHAKE_TIMEOUT) {
            return Math.min(left / 2, Limits.RECONNECT_STAGGER_MAX);
        }
        boolean isOutage = router.servers.failedDials > Limits.REDIALS_MAX && next.failure != null;
        return Math.min(left / Limits.REDIALS_MAX, usesTls || isOutage ? Limits.REDIAL_STAGGER_MAX : Limits.STAGGER_MAX);
    }

    /** Closes the redials, and the dials that a redial has overtaken, because {@code winner} has found a ready server. */
    void end(Connection winner) {
        winner.server.redialFrom = scheduler.running;
        for (Connection other : dials()) {
            if (other.isRedial || winner.isRedial && other.server == winner.server) {
                other.close();
            }
        }
    }

    /** Returns whether the connection is a redial, and the first dial to its address may yet succeed. */
    boolean isExtra(Connection connection) {
        return connection.isRedial && dials().stream().anyMatch(each -> each.server == connection.server && !each.isRedial);
    }

    private List<Connection> dials() {
        List<Connection> dials = new ArrayList<>(router.connections);
        dials.removeIf(each -> each.established);
        return dials;
    }
}
