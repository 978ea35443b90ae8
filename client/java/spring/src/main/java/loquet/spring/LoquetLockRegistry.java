package loquet.spring;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import loquet.LockOptions;
import loquet.LoquetClient;
import org.springframework.integration.support.locks.DistributedLock;
import org.springframework.integration.support.locks.ExpirableLockRegistry;
import org.springframework.integration.support.locks.RenewableLockRegistry;

/**
 * The lock registry for Spring Integration 7. {@link AbstractLoquetLockRegistry} describes its locks. The {@code ttl} of a
 * {@link DistributedLock} is its lease, which is renewed like any other, and is adjusted to between a second and {@code max_lease}.
 */
public class LoquetLockRegistry extends AbstractLoquetLockRegistry
        implements ExpirableLockRegistry<DistributedLock>, RenewableLockRegistry<DistributedLock> {
    private static final class LockWithTtl extends RegistryLock implements DistributedLock {
        LockWithTtl(LoquetLockRegistry registry, String key) {
            super(registry, key);
        }
    }

    /** Creates a registry with the prefix {@code spring/} and a lease of 30 s. */
    public LoquetLockRegistry(LoquetClient client) {
        this(client, DEFAULT_PREFIX, DEFAULT_LEASE);
    }

    /** Creates a registry whose keys start with {@code prefix}. If this process dies, its locks expire within {@code lease}. */
    public LoquetLockRegistry(LoquetClient client, String prefix, Duration lease) {
        super(requireNonNull(client, "client"), requireNonNull(prefix, "prefix"), LockOptions.defaults().withLease(lease));
    }

    @Override
    public DistributedLock obtain(Object lockKey) {
        return new LockWithTtl(this, keyFor(lockKey));
    }
}
