package loquet.testing;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import loquet.internal.wire.Protocol;

/** What the sessions of a fake server share. It performs no I/O, and the server's mutex guards it. */
final class Service {
    final Table table = new Table(key -> announce(key, Protocol.WATCH_CHANGES));
    final Claims claims = new Claims(table);
    final Runs runs = new Runs();
    final List<Session> sessions = new ArrayList<>();
    /** The outcomes of the next acquires. */
    final Queue<FakeServer.Fault> faults = new ArrayDeque<>();
    /** The claims whose calls must end unknown. Their later attempts are refused as busy, which ends a call at once. */
    final Set<Claims.Id> failing = new HashSet<>();
    /** The lists of all pools, by digest. Unlike a real server, this one never forgets any. */
    final Map<Long, String> lists = new HashMap<>();
    final long instance = ThreadLocalRandom.current().nextLong(1, Long.MAX_VALUE);
    final long maxLeaseMs;
    long revision = 1;
    boolean available = true;

    Service(long maxLeaseMs) {
        this.maxLeaseMs = maxLeaseMs;
    }

    /** Sends an event to the watches of a key that have this mode. */
    void announce(String key, int mode) {
        revision++;
        sessions.forEach(session -> session.announce(key, mode));
    }

    void advance(double now) {
        table.advance(now);
        claims.expireRecords();
        sessions.forEach(Session::expireWaits);
    }
}
