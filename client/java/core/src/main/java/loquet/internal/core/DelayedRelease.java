package loquet.internal.core;

/** Starts a release in the background at a given time, or shortens the lease if the client is closed before. */
final class DelayedRelease extends Operation<Void> {
    private final Lease lease;
    private final double time;

    DelayedRelease(Lease lease, double time) {
        super(lease.core, lease.key);
        this.lease = lease;
        this.time = time;
    }

    @Override
    void begin() {
        if (scheduler.now >= time) {
            core.releases.add(lease.grant());
            succeed(null);
        } else if (core.closing) {
            fail(core.closure);
        } else {
            await(time, this::begin);
        }
    }

    @Override
    void cleanUp() {
        if (failure() != null) {
            Shortening.startIfNeeded(lease);
        }
    }
}
