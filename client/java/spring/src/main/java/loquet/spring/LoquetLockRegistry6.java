package loquet.spring;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.concurrent.locks.Lock;
import loquet.LockOptions;
import loquet.LoquetClient;
import org.springframework.integration.support.locks.ExpirableLockRegistry;
import org.springframework.integration.support.locks.RenewableLockRegistry;

/** The lock registry for Spring Integration 6. {@link AbstractLoquetLockRegistry} describes its locks. */
@SuppressWarnings("rawtypes") // The interfaces of version 6 are the raw types of those of version 7.
public class LoquetLockRegistry6 extends AbstractLoquetLockRegistry implements ExpirableLockRegistry, RenewableLockRegistry {
    /** Creates a registry with the prefix {@code spring/} and a lease of 30 s. */
    public LoquetLockRegistry6(LoquetClient client) {
        this(client, DEFAULT_PREFIX, DEFAULT_LEASE);
    }

    /** Creates a registry whose keys start with {@code prefix}. If this process dies, its locks expire within {@code lease}. */
    public LoquetLockRegistry6(LoquetClient client, String prefix, Duration lease) {
        super(requireNonNull(client, "client"), requireNonNull(prefix, "prefix"), LockOptions.defaults().withLease(lease));
    }

    @Override
    public Lock obtain(Object lockKey) {
        return new RegistryLock(this, keyFor(lockKey));
    }
}
