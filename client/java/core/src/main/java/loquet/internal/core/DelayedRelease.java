package loquet.internal.core;

/** Starts a release in the background at a given time, unless the client is closed before. */
final class DelayedRelease extends Operation<Void> {
    private final Grant grant;
    private final double time;

    DelayedRelease(Core core, Grant grant, double time) {
        super(core, grant.key());
        this.grant = grant;
        this.time = time;
    }

    @Override
    void begin() {
        if (scheduler.now >= time) {
            core.releases.add(grant);
            succeed(null);
        } else if (core.closing) {
            fail(core.closure);
        } else {
            await(time, this::begin);
        }
    }
}
