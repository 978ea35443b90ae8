package loquet.testing;

import java.util.function.LongConsumer;

/** An acquire, first as a waiter and then as a holder. Times are seconds. */
final class Claim {
    final String name;
    final int limit;
    final byte[] value;
    /** Receives the token. */
    final LongConsumer onGrant;
    double lease;
    long token;
    double grantedAt;
    double expiresAt;

    Claim(String name, int limit, double lease, byte[] value, LongConsumer onGrant) {
        this.name = name;
        this.limit = limit;
        this.lease = lease;
        this.value = value;
        this.onGrant = onGrant;
    }
}
