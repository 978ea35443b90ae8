package loquet.testing;

import java.util.function.Consumer;
import loquet.internal.wire.Protocol;

/** An acquire, first as a waiter and then as a holder. Times are seconds. */
final class Attempt {
    final String name;
    final int limit;
    final byte[] value;
    /** Receives this attempt once it has its token and slot. */
    final Consumer<Attempt> onGrant;
    /** Null unless the acquire is a Q. */
    Claims.Id claim;
    long number;
    /** The digest of its pool, or 0. */
    long pool;
    int slot = Protocol.NO_SLOT;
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
}
