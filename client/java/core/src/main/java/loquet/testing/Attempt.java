package loquet.testing;

import java.util.function.LongConsumer;

/** An acquire, first as a waiter and then as a holder. Times are seconds. */
final class Attempt {
    final String name;
    final int limit;
    final byte[] value;
    /** Receives the token. */
    final LongConsumer onGrant;
    /** Null unless the acquire is a Q. */
    Claims.Id claim;
    long number;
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

    Attempt(String name, int limit, double lease, byte[] value, LongConsumer onGrant) {
        this.name = name;
        this.limit = limit;
        this.lease = lease;
        this.value = value;
        this.onGrant = onGrant;
    }
}
