package loquet.internal.bridge;

import java.time.Duration;
import java.util.Optional;
import loquet.LockOptions;
import loquet.LoquetLock;

/** What the ShedLock adapter needs beyond the public API. The package is exported only to that module, and may change in any release. */
public abstract class Bridge {
    /** The outcome of a begin. {@code obstacle} says why the servers cannot keep a record, in which case the job counts as due. */
    public record Begin(boolean isDue, Optional<String> obstacle) {
    }

    private static volatile Bridge instance;

    /** Only {@link LockOptions} calls this, while it is initialized. */
    public static void install(Bridge bridge) {
        instance = bridge;
    }

    public static Bridge get() {
        LockOptions.defaults(); // This initializes the class.
        return instance;
    }

    /** Returns options for one key whose holder name ends with a space and the label. Any later {@code with} method drops the label. */
    public abstract LockOptions withLabel(LockOptions options, String label);

    /**
     * Records a run of the lock's key, unless another was launched less than {@code gap} away. It resends the begin for {@code timeout},
     * and then throws like any request. The record may exist after an exception.
     */
    public abstract Begin beginRun(LoquetLock lock, long launchedMs, Duration gap, Duration timeout) throws InterruptedException;
}
