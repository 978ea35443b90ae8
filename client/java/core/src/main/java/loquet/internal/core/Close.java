package loquet.internal.core;

/** Closes the client, after a brief wait for pending cancels, abandons and releases. Unreleased locks are lost and left to expire. */
public final class Close extends Operation<Void> {
    static final String WHY = "the client was closed";

    private double deadline;

    public Close(Core core) {
        super(core, null);
    }

    @Override
    void begin() {
        core.closure = Failure.CLOSED;
        core.releases.hurry();
        core.beginClosing(WHY);
        deadline = scheduler.now + Limits.CLOSE;
        await(Limits.NEVER, this::drain);
        wake(); // The operations that were just ended may still start releases.
    }

    private void drain() {
        if (scheduler.now < deadline && core.operations.stream().anyMatch(Operation::delaysClose)) {
            await(scheduler.now + Limits.RECHECK, this::drain);
        } else {
            core.abort(WHY);
        }
    }
}
