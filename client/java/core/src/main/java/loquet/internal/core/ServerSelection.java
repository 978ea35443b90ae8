package loquet.internal.core;

import java.net.InetAddress;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.stream.Collectors;

/** The known server addresses. */
final class ServerSelection {
    /** The servers in the order in which they are tried, starting at a random one. */
    final List<Server> rotation = new ArrayList<>();
    /** When the last lookup of each host name ended. Numeric endpoints have no entry. */
    final Map<Endpoint, Double> resolvedAt = new HashMap<>();
    /** The dials that have failed since a server was last ready, except extra ones. */
    long failedDials;

    private final SplittableRandom random;

    ServerSelection(List<Endpoint> endpoints, SplittableRandom random) {
        this.random = random;
        for (Endpoint endpoint : endpoints) {
            rotation.add(new Server(endpoint, endpoint.literal()));
            if (endpoint.literal() == null) {
                resolvedAt.put(endpoint, Limits.LONG_AGO);
            }
        }
        Collections.rotate(rotation, random.nextInt(rotation.size()));
    }

    Server preferred() {
        return rotation.get(0);
    }

    boolean hasSeveral() {
        return rotation.size() > 1;
    }

    void prefer(Server server) {
        Collections.rotate(rotation, -Math.max(rotation.indexOf(server), 0));
    }

    /** Moves on to the next server if {@code server} is the preferred one. */
    void avoid(Server server) {
        if (server == preferred()) {
            Collections.rotate(rotation, -1);
        }
    }

    /** Returns the latest time since which every address has failed and every name has been resolved again. */
    double roundBegan() {
        double began = resolvedAt.values().stream().min(Double::compare).orElse(Limits.NEVER);
        for (Server server : rotation) {
            began = Math.min(began, server.failedAt);
        }
        return began;
    }

    /**
     * Returns whether a request for which every address has failed gets further dials, and if so keeps the backoff short. An address may
     * stand for several nodes, so one failure does not show that all are down.
     */
    boolean extendRound() {
        if (failedDials > Limits.REDIALS_MAX || rotation.stream().allMatch(server -> server.address == null)) {
            return false;
        }
        rotation.forEach(server -> server.backoff.reset());
        return true;
    }

    /**
     * Returns whether every endpoint has denied this client since the given time, or shortly before it.
     *
     * <p>An endpoint counts if one of its addresses has done so and the others are unreachable, as is common for localhost. The result
     * is false if some server merely has no leader, because that server is worth waiting for.
     */
    boolean allDeny(double since) {
        Set<Endpoint> denying = new HashSet<>();
        for (Server server : rotation) {
            if (server.failure == null || !server.isDenied() && server.failure.reached()) {
                return false;
            }
            if (server.isDenied() && since < server.notBefore) {
                denying.add(server.endpoint);
            }
        }
        return rotation.stream().allMatch(server -> denying.contains(server.endpoint));
    }

    /** Explains why no request could be sent. */
    Failure explain() {
        String text = rotation.stream()
                .filter(Server::wasTried)
                .map(Server::explain)
                .sorted(Comparator.comparing(failure -> !failure.reached()))
                .map(Failure::text)
                .distinct()
                .collect(Collectors.joining("; "));
        Failure.Kind kind = allDeny(Limits.LONG_AGO)
                ? rotation.stream().filter(Server::isDenied).findFirst().orElseThrow().failure.kind()
                : Failure.Kind.UNAVAILABLE;
        return Failure.of(kind, text.isEmpty() ? "timed out before any server responded" : text);
    }

    /**
     * Replaces the addresses of a host name, and keeps the state of those that have not changed. If the name was resolved before and has
     * gained addresses, returns the first of those, and otherwise null.
     */
    Server replace(Endpoint endpoint, List<InetAddress> addresses) {
        List<Server> old = rotation.stream().filter(server -> server.endpoint.equals(endpoint)).toList();
        int at = rotation.indexOf(old.get(0));
        int added = 0;
        for (InetAddress address : addresses) {
            if (old.stream().noneMatch(server -> address.equals(server.address))) {
                added++;
                rotation.add(at + random.nextInt(added), new Server(endpoint, address));
            }
        }
        Server moved = added > 0 && old.get(0).address != null ? rotation.get(at) : null;
        rotation.removeIf(server -> old.contains(server) && (server.address == null || !addresses.contains(server.address)));
        return moved;
    }
}
