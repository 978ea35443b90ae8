package loquet.internal.core;

/** Waits for the background releases of a core that serves only the calls after the client was closed. */
public final class Drain extends Operation<Void> {
    private final boolean closes;
    private double deadline;

    private Drain(Core core, boolean closes) {
        super(core, null);
        this.closes = closes;
    }

    /** Returns an operation that waits as long as closing the client does. */
    public static Drain briefly(Core core) {
        return new Drain(core, false);
    }

    /** Returns an operation that closes the core once it has nothing left to do. */
    public static Drain andClose(Core core) {
        return new Drain(core, true);
    }

    @Override
    void begin() {
        deadline = scheduler.now + Limits.CLOSE_TIMEOUT;
        if (core.closing) {
            succeed(null);
        } else if (closes) {
            await(scheduler.now + Limits.LINGER, this::closeIfIdle);
        } else {
            awaitReleases();
        }
    }

    private void awaitReleases() {
        if (core.releases.isEmpty() || scheduler.now >= deadline) {
            succeed(null);
        } else {
            await(scheduler.now + Limits.RECHECK, this::awaitReleases);
        }
    }

    private void closeIfIdle() {
        if (core.operations.size() > 1) {
            begin();
        } else {
            succeed(null);
            core.abort(Close.WHY);
        }
    }
}
