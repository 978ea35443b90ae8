package loquet.spring;

import java.time.Duration;
import java.util.concurrent.CompletionException;
import loquet.LoquetClient;
import loquet.LoquetException;

/** Turns a {@code ttl} into a lease that the servers allow. A lock is renewed anyway, so this only changes the takeover after a crash. */
final class Ttls {
    private static final Duration LEASE_MIN = Duration.ofSeconds(1);

    private final LoquetClient client;
    /** The highest possible max_lease, until the servers refuse a lease. */
    private volatile Duration limit = Duration.ofDays(1);

    Ttls(LoquetClient client) {
        this.client = client;
    }

    Duration leaseFor(Duration ttl) {
        Duration longest = limit;
        return ttl.compareTo(LEASE_MIN) < 0 ? LEASE_MIN : ttl.compareTo(longest) > 0 ? longest : ttl;
    }

    /** Asks for max_lease after a refusal, and returns whether the lease exceeded it. */
    boolean learnIfTooLong(String key, Duration lease) {
        try {
            Duration longest = client.maxLeaseAsync(key).join();
            limit = longest;
            return lease.compareTo(longest) > 0;
        } catch (CompletionException e) {
            throw e.getCause() instanceof LoquetException cause ? cause : e;
        }
    }
}
