package loquet.spring;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import loquet.InvalidRequestException;
import loquet.LockOptions;
import loquet.LoquetException;
import loquet.LoquetLock;
import loquet.UnavailableException;
import loquet.UnknownOutcomeException;

/**
 * Asks the servers for a key on behalf of one call, until its timeout.
 *
 * <p>After an outage or an unknown outcome, a new acquire is safe: if the failed one was granted, nobody uses that lock, and it is
 * abandoned or expires.
 */
final class Request {
    /** The timeout of {@code tryLock()}, which waits only for a server. */
    static final long UNTIMED = -1;
    static final long FOREVER = Long.MAX_VALUE;

    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    /** A shorter wait could end before a healthy server has granted a free key, so an attempt without a wait precedes it. */
    private static final long SHORT_NANOS = TimeUnit.SECONDS.toNanos(1);
    /** How long a call may overrun its timeout to get a response. */
    private static final long OVERRUN_NANOS = TimeUnit.SECONDS.toNanos(2);
    /** How long {@code tryLock()} repeats its attempt. That covers the election after a node failure. */
    private static final long UNTIMED_NANOS = TimeUnit.SECONDS.toNanos(5);

    private final AbstractLoquetLockRegistry registry;
    private final String key;
    private final Duration ttl;
    private final long startNanos = System.nanoTime();
    private final long timeoutNanos;

    /** A null {@code ttl} selects the lease of the registry. */
    Request(AbstractLoquetLockRegistry registry, String key, long timeoutNanos, Duration ttl) {
        this.registry = registry;
        this.key = key;
        this.timeoutNanos = timeoutNanos;
        this.ttl = ttl;
    }

    long nanosLeft() {
        return timeoutNanos - nanosPassed();
    }

    private long nanosPassed() {
        return System.nanoTime() - startNanos;
    }

    /** Returns nothing only if a server has said that the key is held. */
    Optional<LoquetLock> send() throws InterruptedException {
        while (true) {
            Duration lease = ttl == null ? null : registry.ttls.leaseFor(ttl);
            LockOptions options = lease == null ? registry.options : registry.options.withLease(lease);
            try {
                return timeoutNanos == UNTIMED ? askUntilAnswered(options) : acquire(options);
            } catch (InvalidRequestException e) {
                if (!exceedsMaxLease(lease)) {
                    throw e;
                }
            }
        }
    }

    /** An outage during the question counts as true, so that the acquire waits for its end. */
    private boolean exceedsMaxLease(Duration lease) {
        try {
            return lease != null && registry.ttls.learnIfTooLong(key, lease);
        } catch (UnavailableException e) {
            if (nanosLeft() <= 0) {
                throw e;
            }
            return true;
        }
    }

    private Optional<LoquetLock> acquire(LockOptions options) throws InterruptedException {
        boolean isFirst = nanosLeft() < SHORT_NANOS;
        while (true) {
            long left = nanosLeft();
            boolean waits = left > 0 && !isFirst;
            isFirst = false;
            try {
                Optional<LoquetLock> grant = waits ? await(options, left) : ask(options, left + OVERRUN_NANOS);
                if (grant.isPresent() || nanosLeft() <= 0) {
                    return grant;
                }
            } catch (UnavailableException | UnknownOutcomeException e) {
                // With healthy servers too, a wait can end before it is sent or just before its grant arrives, so ask once more.
                if (!waits && nanosLeft() <= 0) {
                    throw e;
                }
                TimeUnit.NANOSECONDS.sleep(Math.min(nanosLeft(), RETRY_NANOS));
            }
        }
    }

    /** A timeout of more than a day cancels an unlimited wait, since a series of shorter waits would lose its position in the queue. */
    private Optional<LoquetLock> await(LockOptions options, long nanos) throws InterruptedException {
        if (nanos <= TimeUnit.DAYS.toNanos(1)) {
            return registry.client.tryLock(key, options.withWait(Duration.ofNanos(nanos)));
        }
        LockOptions unlimited = options.withUnlimitedWait();
        return timeoutNanos == FOREVER ? registry.client.tryLock(key, unlimited) : ask(unlimited, nanos);
    }

    private Optional<LoquetLock> askUntilAnswered(LockOptions options) throws InterruptedException {
        while (true) {
            try {
                return ask(options, UNTIMED_NANOS + OVERRUN_NANOS - nanosPassed());
            } catch (UnavailableException | UnknownOutcomeException e) {
                if (nanosPassed() >= UNTIMED_NANOS) {
                    throw e;
                }
                TimeUnit.NANOSECONDS.sleep(RETRY_NANOS);
            }
        }
    }

    /** Acquires, but cancels after {@code nanos}. Even without a wait, the blocking form could take 5 s. */
    private Optional<LoquetLock> ask(LockOptions options, long nanos) throws InterruptedException {
        CompletableFuture<Optional<LoquetLock>> attempt = registry.client.tryLockAsync(key, options);
        try {
            return attempt.get(nanos, TimeUnit.NANOSECONDS);
        } catch (ExecutionException | TimeoutException e) {
            if (attempt.cancel(false)) {
                throw new UnknownOutcomeException("no server responded in time for '" + key + "'", key);
            }
        } catch (InterruptedException e) {
            if (attempt.cancel(false)) {
                throw e;
            }
            Thread.currentThread().interrupt(); // The outcome came first.
        }
        try {
            return attempt.join();
        } catch (CompletionException e) {
            throw e.getCause() instanceof LoquetException cause ? cause : e;
        }
    }
}
