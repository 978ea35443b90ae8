package loquet.internal.core;

import loquet.internal.core.Failure.Kind;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.Text;

/** The texts for the reasons of F and the codes of E. Most are meant to follow the server's name. */
final class Refusals {
    static final String NOT_READY = "has no leader, or is stopping";
    static final String LEVEL_TOO_LOW = "the cluster's feature level is too low: upgrade all servers, then raise the level";

    private Refusals() {
    }

    /** Returns the failure for an F that is not a limit on acquires. {@code identity} names this client. */
    static Failure failure(Request request, int reason, String identity) {
        Connection connection = request.connection;
        String right = request.op == 'W' || request.op == 'Y' || request.op == 'O' ? "see" : "lock";
        if (request.isAttempt() && reason == Protocol.F_SUPERSEDED) { // Another attempt of the claim may hold the key.
            return Failure.reported(Kind.UNKNOWN, connection.describe("reports that the attempt was superseded"));
        }
        if (request.op == 'J' && reason == Protocol.F_NEEDS_LIST) {
            return Failure.NEEDS_LIST;
        }
        return switch (reason) {
            case Protocol.F_DENIED -> Failure.of(Kind.DENIED, identity + " lacks the right '" + right + "' on " + Text.quoted(request.key));
            case Protocol.F_RANGE -> Failure.of(Kind.INVALID, connection.describe(request.op == 'O' ? "does not support this kind of watch"
                    : "does not allow a lease of " + Text.seconds(request.leaseMs) + " (see max_lease)"));
            case Protocol.F_LEVEL -> Failure.of(Kind.INVALID, LEVEL_TOO_LOW);
            case Protocol.F_OTHER_POOL -> otherPool(request.key, "");
            case Protocol.F_MAX_WATCHES -> Failure.of(Kind.BUSY, connection.describe("has reached its limit on watches (max_watches)"));
            default -> Failure.reported(Kind.UNAVAILABLE, connection.describe(outage(reason)));
        };
    }

    /** {@code detail} is the text of M, or empty. */
    static Failure otherPool(String key, String detail) {
        return Failure.of(Kind.POOL_MISMATCH, "pool mismatch: other clients of " + Text.quoted(key) + " use a different list of items "
                + "or a different size; the order of the items counts" + (detail.isEmpty() ? "" : ": " + Text.printable(detail)));
    }

    /** Returns the limit that an F reports instead of B, or null if the reason is not a limit on acquires. */
    static String limit(int reason) {
        return switch (reason) {
            case 7 -> "this client's identity has reached its lock quota (lock_quota)";
            case 8 -> "the server has reached its limit on keys (max_keys)";
            case 9 -> "the key has reached its limit on waiters (max_waiters_per_key)";
            case 10 -> "the server has reached its limit on waiters (max_waiters)";
            case 11 -> "the server has reached its limit on memory (max_state_bytes)";
            case 12 -> "the connection has reached its limit on pending requests (max_requests)";
            default -> null;
        };
    }

    static String outage(int reason) {
        return switch (reason) {
            case Protocol.F_NO_LEADER -> "has no leader";
            case Protocol.F_STOPPING -> "is stopping";
            case Protocol.F_QUARANTINE ->
                "reports that the cluster is in quarantine: locks granted before its restore or restart may still be held";
            case Protocol.F_SILENT -> "removed this client from the queue because it was silent";
            default -> "refused the request (reason " + reason + ")";
        };
    }

    /** Returns why a server closes a connection in good order, or null if the code is not such a reason. */
    static String closing(int code) {
        return switch (code) {
            case Protocol.E_STOPPING -> "is stopping";
            case Protocol.E_NO_LEADER -> "has no leader";
            case Protocol.E_CERTIFICATE -> "no longer accepts the certificate of this connection";
            case Protocol.E_CONNECTION_QUOTA ->
                "closed the connection: this client's identity has reached its connection quota (connection_quota)";
            default -> null;
        };
    }
}
