package loquet.internal.core;

import java.util.HexFormat;
import java.util.List;

/**
 * Handles connections to two separate clusters, which would grant the same keys independently (the "one cluster instance" rule).
 *
 * <p>It pings all connections and closes the dead ones. It succeeds once the others all report the same instance, and fails if servers of
 * two instances respond or the deadline passes.
 */
final class InstanceConflict extends Operation<Void> {
    private final double deadline;
    private double began;

    InstanceConflict(Core core, String key, double deadline) {
        super(core, key);
        this.deadline = deadline;
    }

    /** Returns a message if two of the connections have different instance IDs, or else null. */
    static String describeConflict(List<Connection> connections) {
        Connection first = null;
        for (Connection each : connections) {
            if (first == null && each.instance != 0) {
                first = each;
            } else if (each.instance != 0 && each.instance != first.instance) {
                return "the endpoints belong to two different cluster instances: " + describe(first) + ", " + describe(each);
            }
        }
        return null;
    }

    private static String describe(Connection connection) {
        return connection.describe("is in " + HexFormat.of().toHexDigits(connection.instance));
    }

    @Override
    void begin() {
        began = scheduler.now;
        check();
    }

    private void check() {
        List<Connection> connections = List.copyOf(core.router.connections);
        String conflict = describeConflict(connections);
        String live = describeConflict(connections.stream().filter(each -> each.liveness.receivedAt > began).toList());
        if (conflict == null) {
            succeed(null);
        } else if (live != null || scheduler.now >= deadline) {
            fail(Failure.of(Failure.Kind.UNAVAILABLE, live != null ? live : conflict));
        } else {
            for (Connection connection : connections) {
                if (connection.instance != 0 && connection.liveness.receivedAt <= began) {
                    connection.liveness.check(0, Limits.INSTANCE_CHECK_TIMEOUT);
                }
            }
            await(scheduler.now + Limits.RECHECK, this::check);
        }
    }
}
