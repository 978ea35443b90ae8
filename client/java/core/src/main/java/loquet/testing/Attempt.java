package loquet.testing;

import java.util.List;
import java.util.function.Consumer;
import loquet.internal.wire.Protocol;

/** An acquire, first as a waiter and then as a holder. Times are seconds. */
final class Attempt {
    final String name;
    final int limit;
    final byte[] value;
    /** Receives this attempt once it has its token and slots. */
    final Consumer<Attempt> onGrant;
    /** Null for a {@link FakeServer.Hold}, which never waits. */
    Claims.Id claim;
    long number;
    FakePool pool = FakePool.NONE;
    List<Integer> slots = List.of();
    /** Runs if a later attempt or an abandon removes this one from the queue. */
    Runnable onSuperseded;
    /** Orders the queue. */
    long arrival;
    double lease;
    long token;
    double grantedAt;
    double expiresAt;
    /** A renewed grant is immune to its claim. */
    boolean renewed;

    Attempt(String name, int limit, double lease, byte[] value, Consumer<Attempt> onGrant) {
        this.name = name;
        this.limit = limit;
        this.lease = lease;
        this.value = value;
        this.onGrant = onGrant;
    }

    /** Returns the number of slots, from 0, that the requests behind this waiter must leave to it. */
    int reach() {
        return pool.size() == 0 ? Protocol.LIMIT_MAX : pool.size();
    }
}
