package loquet.internal.core;

import java.net.InetAddress;
import java.util.SplittableRandom;

/** One address of an endpoint, with its last failure and its backoff. */
final class Server {
    final Endpoint endpoint;
    /** Null until the host name is resolved. */
    final InetAddress address;
    final Backoff backoff = new Backoff();
    Failure failure;
    double failedAt = Limits.LONG_AGO;
    double notBefore = Limits.LONG_AGO;
    /** By the running clock. */
    double dialedAt = Limits.LONG_AGO;
    /** When a dial to it last began or made progress, by the running clock. */
    double redialFrom = Limits.LONG_AGO;
    /** How long its latest response took. A waiting acquire only lowers this. */
    double responseTime;
    /** The number of dials in progress. For an unresolved name, it is 1 during the lookup. */
    int dials;
    /** Whether the last event about this server was CONNECTED. */
    boolean announced;

    Server(Endpoint endpoint, InetAddress address) {
        this.endpoint = endpoint;
        this.address = address;
    }

    boolean wasTried() {
        return failure != null || dials > 0;
    }

    Failure explain() {
        if (failure != null) {
            return failure;
        }
        return address == null ? unresolved("the DNS lookup timed out")
                : Failure.of(Failure.Kind.UNAVAILABLE, endpoint + " did not respond in time");
    }

    Failure unresolved(String problem) {
        return Failure.of(Failure.Kind.UNAVAILABLE, "cannot resolve host '" + endpoint.host() + "': " + problem);
    }

    /** Returns whether TLS has failed, or the server sends no INFO, or is a single server among several endpoints. */
    boolean isDenied() {
        return failure != null && (failure.kind() == Failure.Kind.TLS || failure.kind() == Failure.Kind.INVALID);
    }

    void fail(Failure cause, double now, SplittableRandom random) {
        failure = cause;
        if (isDenied()) {
            notBefore = now + Limits.BACKOFF_MAX * random.nextDouble(1, 1.2);
        } else if (now >= notBefore) { // Connections that fail together increase the backoff only once.
            notBefore = now + backoff.next(random);
        }
    }

    void clearFailure() {
        failure = null;
        failedAt = Limits.LONG_AGO;
        notBefore = Limits.LONG_AGO;
    }
}
