package loquet.internal.core;

/** Closes the client, after a brief wait for pending cancels, abandons and releases. Unreleased locks are lost and left to expire. */
public final class Close extends Operation<Void> {
    static final String WHY = "the client was closed";

    /** How long to wait, in seconds. */
    private final double patience;
    private double deadline;

    public Close(Core core) {
        this(core, Limits.CLOSE_TIMEOUT);
    }

    public Close(Core core, double patience) {
        super(core, null);
        this.patience = patience;
    }

    @Override
    void begin() {
        core.closure = Failure.CLOSED;
        core.releases.hurry();
        core.beginClosing(WHY);
        deadline = scheduler.now + patience;
        await(Limits.NEVER, this::drain);
        wake(); // The operations that were just ended may still start releases.
    }

    private void drain() {
        if (scheduler.now < deadline && core.operations.stream().anyMatch(Operation::delaysClose)) {
            await(Math.min(scheduler.now + Limits.RECHECK, deadline), this::drain);
        } else {
            core.abort(WHY);
        }
    }
}
