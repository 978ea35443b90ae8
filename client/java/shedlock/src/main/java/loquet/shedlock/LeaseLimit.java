package loquet.shedlock;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import loquet.LoquetClient;
import net.javacrumbs.shedlock.core.LockConfiguration;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** What a provider knows of the servers' max_lease. It asks only when a duration seems to exceed it, or a lease was refused. */
final class LeaseLimit {
    private static final Logger LOGGER = LoggerFactory.getLogger("loquet.shedlock");
    /** After this time, the provider notices that the option was raised. */
    private static final Duration TRUSTED_FOR = Duration.ofMinutes(10);

    private record Answer(Duration limit, Deadline trustedUntil) {
    }

    private final LoquetClient client;
    private final AtomicBoolean warned = new AtomicBoolean();
    private volatile Answer answer = new Answer(Duration.ofHours(1), Deadline.after(Duration.ZERO)); // the servers' default

    LeaseLimit(LoquetClient client) {
        this.client = client;
    }

    Duration get() {
        return answer.limit;
    }

    boolean isExceededBy(Duration duration) {
        return duration.compareTo(get()) > 0;
    }

    /** Returns whether to ask the servers before shortening a lease of this length. */
    boolean isInDoubtFor(Duration duration) {
        return isExceededBy(duration) && answer.trustedUntil.hasPassed();
    }

    CompletableFuture<Void> refresh(String key) {
        return client.maxLeaseAsync(key).thenAccept(limit -> answer = new Answer(limit, Deadline.after(TRUSTED_FOR)));
    }

    void warnOnceIfExceededBy(LockConfiguration configuration) {
        if (isExceededBy(configuration.getLockAtMostFor()) && !warned.getAndSet(true)) {
            LOGGER.warn("the lockAtMostFor of '{}' is {}, but the servers' max_lease is {}. Such locks are renewed while this process runs,"
                    + " so an outage longer than max_lease or a restart of the application can let the job run again early."
                    + " Raise max_lease to prevent that.", configuration.getName(), configuration.getLockAtMostFor(), get());
        }
    }
}
