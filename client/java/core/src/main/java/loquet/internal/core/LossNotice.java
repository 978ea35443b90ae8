package loquet.internal.core;

import loquet.internal.wire.Frame;

/** Watches the key of a held lock, and has it renewed on every event (the "notice a loss early" rule). */
final class LossNotice extends Watch {
    private final Lease lease;

    LossNotice(Lease lease, int mode) {
        super(lease.core, lease.key, mode);
        this.lease = lease;
    }

    @Override
    void prepare(Request next) {
        next.isHint = true;
    }

    @Override
    void onEvent(Frame event, boolean isFirst) {
        lease.hint();
    }
}
