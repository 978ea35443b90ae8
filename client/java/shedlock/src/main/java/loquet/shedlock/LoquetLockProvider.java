package loquet.shedlock;

import static java.util.Objects.requireNonNull;

import java.util.Optional;
import loquet.LockOptions;
import loquet.LoquetClient;
import loquet.LoquetException;
import loquet.LoquetLock;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;

/**
 * Keeps ShedLock's locks in Loquet. It is thread-safe, and does not close its client.
 *
 * <p>{@code lockAtMostFor} is the lease, which is renewed only by {@link SimpleLock#extend}. Both durations count from the grant, and
 * depend on no wall clock.
 */
public final class LoquetLockProvider implements ExtensibleLockProvider {
    private static final LockOptions OPTIONS = LockOptions.defaults().withAutoRenew(false);

    private final LoquetClient client;
    private final String prefix;

    /** Creates a provider whose keys are {@code shedlock/} followed by the name of the lock. */
    public LoquetLockProvider(LoquetClient client) {
        this(client, "shedlock/");
    }

    /** Creates a provider whose keys are the prefix followed by the name of the lock. */
    public LoquetLockProvider(LoquetClient client, String prefix) {
        this.client = requireNonNull(client, "client");
        this.prefix = requireNonNull(prefix, "prefix");
    }

    /**
     * Returns the fencing token of the job that this thread is running, or of the last one to lock if jobs are nested. An extension keeps
     * the token. A job that has lost its lock still gets its token, so that the protected resource can reject it.
     *
     * @throws IllegalStateException if this thread has no lock from a {@code LoquetLockProvider}
     */
    public static long currentToken() {
        return ThreadTokens.innermost(name -> true)
                .orElseThrow(() -> new IllegalStateException("this thread has no lock from a LoquetLockProvider"));
    }

    /**
     * Like {@link #currentToken()}, but for the lock with this name. Use it in jobs that call each other: ShedLock reenters a lock without
     * telling the provider, so the innermost job may not be the one that locked last.
     *
     * @throws IllegalStateException if this thread has no such lock from a {@code LoquetLockProvider}
     */
    public static long currentToken(String name) {
        return ThreadTokens.innermost(name::equals)
                .orElseThrow(() -> new IllegalStateException("this thread has no lock '" + name + "' from a LoquetLockProvider"));
    }

    /**
     * Makes one attempt, and returns nothing only if the key is held.
     *
     * @throws LockException after any other failure, such as an outage or a lease above {@code max_lease}. Its cause is a
     *     {@link LoquetException}, or an {@link InterruptedException}, in which case the thread stays interrupted
     */
    @Override
    public Optional<SimpleLock> lock(LockConfiguration configuration) {
        try {
            return client.tryLock(prefix + configuration.getName(), OPTIONS.withLease(JobLock.leaseFor(configuration)))
                    .map(lock -> startJob(lock, configuration));
        } catch (LoquetException e) {
            throw JobLock.failure("acquire", configuration, e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new LockException("interrupted while acquiring a lock", e);
        }
    }

    private static SimpleLock startJob(LoquetLock lock, LockConfiguration configuration) {
        lock.deferLoss(); // A job may use all of its lockAtMostFor.
        return new JobLock(lock, ThreadTokens.add(configuration.getName(), lock.token()), configuration);
    }
}
