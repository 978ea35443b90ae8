package loquet.internal.core;

/**
 * Work that takes several iterations, written as a chain of steps.
 *
 * <p>Each step ends in one of three ways: it finishes the operation, awaits a time, or calls a child operation. A step that awaits may be
 * resumed early at any time, so it must check its condition again. An operation that finishes abandons its child.
 *
 * <p>Any thread may construct an operation, call {@link #isDone}, and then read its outcome.
 *
 * @param <T> the result
 */
public abstract class Operation<T> {
    final Core core;
    final Scheduler scheduler;
    /** The key concerned, or null. */
    final String key;

    private final Timer timer = new Timer(this::resume);
    private Runnable step;
    private Runnable waiter;
    private Operation<?> child;
    private T result;
    private Failure failure;
    private boolean finishing;
    private volatile boolean done;

    Operation(Core core, String key) {
        this.core = core;
        this.scheduler = core.scheduler;
        this.key = key;
    }

    /** Starts the operation. {@code onDone} runs in the iteration in which it finishes, but never inside this call. */
    public final void start(Runnable onDone) {
        waiter = onDone;
        core.operations.add(this);
        begin();
    }

    /** Reports that nobody will use the outcome. The operation stops and undoes its effects, even if it has succeeded. */
    public void abandon() {
        fail(Failure.ABANDONED);
    }

    public final boolean isDone() {
        return done;
    }

    public final T result() {
        return result;
    }

    /** Returns null unless the operation has failed. */
    public final Failure failure() {
        return failure;
    }

    abstract void begin();

    /** Runs once when the operation finishes, after its child was abandoned. */
    void cleanUp() {
    }

    /** Returns whether closing the client waits briefly for this operation. Closing ends the other operations at once. */
    boolean delaysClose() {
        return false;
    }

    /** Starts an operation that nobody waits for. */
    final void detach() {
        start(null);
    }

    /** Runs {@code next} at the given time, or earlier after {@link #wake}. */
    final void await(double until, Runnable next) {
        step = next;
        scheduler.set(timer, until);
    }

    final void wake() {
        scheduler.post(timer.action);
    }

    /** Starts a child operation, and runs {@code next} once it has finished. */
    final void call(Operation<?> operation, Runnable next) {
        await(Limits.NEVER, null);
        child = operation;
        operation.start(() -> {
            if (!finishing) {
                child = null;
                next.run();
            }
        });
    }

    final void succeed(T value) {
        finish(value, null);
    }

    final void fail(Failure cause) {
        finish(null, cause.key() == null ? cause.about(key) : cause);
    }

    private void resume() {
        if (!finishing && step != null) {
            step.run();
        }
    }

    private void finish(T value, Failure cause) {
        if (finishing) {
            return;
        }
        finishing = true;
        result = value;
        failure = cause;
        scheduler.cancel(timer);
        core.operations.remove(this);
        try {
            if (child != null) {
                child.abandon();
            }
            cleanUp();
        } catch (RuntimeException e) {
            // The error that made the core fail may have interrupted any step. All calls and locks must end nevertheless.
            if (!core.failed) {
                throw e;
            }
            core.config.warnings().accept("a cleanup failed after an unexpected error: ", e.toString());
        }
        done = true;
        if (waiter != null) {
            scheduler.post(waiter);
            waiter = null; // A lease may refer to this operation, and must not keep the application's handle reachable.
        }
    }
}
