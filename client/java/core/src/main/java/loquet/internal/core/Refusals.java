package loquet.internal.core;

import loquet.internal.core.Failure.Kind;
import loquet.internal.wire.ErrorCode;
import loquet.internal.wire.Op;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.Reason;
import loquet.internal.wire.Text;

/** The texts for the reasons of FAILED and the codes of ERROR. Most are meant to follow the server's name. */
final class Refusals {
    static final String NOT_READY = "has no leader, or is stopping";
    static final String SINGLE_SERVER =
            "is a single server, which shares no locks with the other endpoints: list only one server, or only the nodes of one cluster";

    private Refusals() {
    }

    /** Returns the failure for a FAILED response that is not a limit on acquires. {@code identity} names this client. */
    static Failure failure(Request request, int reason, String identity) {
        Connection connection = request.connection;
        String right = request.op == Op.DETAILS || request.op == Op.WATCH ? "see" : "lock";
        if (request.isAcquire() && reason == Reason.SUPERSEDED) { // Another attempt of the claim may hold the key.
            return Failure.reported(Kind.UNKNOWN, connection.describe("reports that the attempt was superseded"));
        }
        if (request.op == Op.POOL && reason == Reason.NEEDS_LIST) {
            return Failure.NEEDS_LIST;
        }
        return switch (reason) {
            case Reason.NO_RIGHT -> Failure.of(Kind.DENIED, identity + " lacks the right '" + right + "' on " + Text.quoted(request.key));
            case Reason.RANGE -> Failure.of(Kind.INVALID, connection.describe(request.op == Op.WATCH ? "does not support this kind of watch"
                    : "does not allow a lease of " + Text.seconds(request.leaseMs) + ": max_lease, which also limits keepAtLeast,"
                            + " is 1 h unless changed. Ask for less, or raise it on every node with loquetd --max-lease"));
            case Reason.LEVEL -> levelTooLow(connection, request.level());
            case Reason.OTHER_POOL -> otherPool(request.key, "");
            case Reason.MAX_WATCHES -> Failure.of(Kind.BUSY, connection.describe(
                    "has reached its limit on watches (max_watches, max_watches_per_connection, lock_quota or max_state_bytes)"));
            default -> Failure.reported(Kind.UNAVAILABLE, connection.describe(outage(reason)));
        };
    }

    static Failure levelTooLow(Connection connection, int level) {
        return Failure.of(Kind.INVALID, connection.describe("is below feature level " + level
                + (level == Protocol.LEVEL_RUNS ? ", which scheduled runs need" : "")
                + ": upgrade all servers, then run 'loquet cluster raise'"));
    }

    /** {@code detail} is the text of MISMATCH, or empty. */
    static Failure otherPool(String key, String detail) {
        return Failure.of(Kind.POOL_MISMATCH, "pool mismatch: other clients of " + Text.quoted(key) + " use a different list of items "
                + "or a different size; the order of the items counts" + (detail.isEmpty() ? "" : ": " + Text.printable(detail)));
    }

    /** Returns the limit that FAILED reports instead of BUSY, or null if the reason is not a limit on acquires. */
    static String limit(int reason) {
        return switch (reason) {
            case Reason.LOCK_QUOTA -> "this client's identity has reached its lock quota (lock_quota)";
            case Reason.MAX_KEYS -> "the server has reached its limit on keys (max_keys)";
            case Reason.MAX_WAITERS_PER_KEY -> "the key has reached its limit on waiters (max_waiters_per_key)";
            case Reason.MAX_WAITERS -> "the server has reached its limit on waiters (max_waiters)";
            case Reason.MAX_STATE_BYTES -> "the server has reached its limit on memory (max_state_bytes)";
            case Reason.MAX_REQUESTS -> "the connection has reached its limit on pending requests (max_requests)";
            default -> null;
        };
    }

    static String outage(int reason) {
        return switch (reason) {
            case Reason.NO_LEADER -> "has no leader";
            case Reason.STOPPING -> "is stopping";
            case Reason.QUARANTINE ->
                "reports that the cluster is in quarantine: locks granted before its restore or restart may still be held";
            case Reason.SILENT -> "removed this client from the queue because it was silent";
            default -> "refused the request (reason " + reason + ")";
        };
    }

    /** Returns why a server closes a connection in good order, or null if the code is not such a reason. */
    static String closing(int code) {
        return switch (code) {
            case ErrorCode.STOPPING -> "is stopping";
            case ErrorCode.NO_LEADER -> "has no leader";
            case ErrorCode.CERTIFICATE -> "no longer accepts the certificate of this connection";
            case ErrorCode.CONNECTION_QUOTA ->
                "closed the connection: this client's identity has reached its connection quota (connection_quota)";
            default -> null;
        };
    }
}
