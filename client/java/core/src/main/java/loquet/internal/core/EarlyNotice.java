package loquet.internal.core;

import loquet.internal.wire.Frame;
import loquet.internal.wire.Protocol;

/** Watches the key of a held lock, and has it renewed on every event (the "notice a loss early" rule). */
final class EarlyNotice extends Watch {
    private final Lease lease;

    EarlyNotice(Lease lease) {
        super(lease.core, lease.key, lease.exclusive ? Protocol.WATCH_CHANGES : Protocol.WATCH_FORCED);
        this.lease = lease;
    }

    @Override
    void prepare(Request next) {
        next.isEarlyNotice = true;
    }

    @Override
    void onEvent(Frame event, boolean isFirst) {
        lease.hint();
    }

    @Override
    void cleanUp() {
        super.cleanUp();
        core.notices.ended(lease, failure());
    }
}
