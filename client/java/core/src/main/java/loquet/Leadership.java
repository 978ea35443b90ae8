package loquet;

import loquet.internal.core.Lease;

/** One term as the leader of an {@link Election}. It is an exclusive lock that is renewed automatically. */
public final class Leadership extends LoquetLock {
    Leadership(Acquisition<?, ?> acquisition, Lease lease) {
        super(acquisition, lease);
    }

    /** Ends the term, so that the next candidate is elected. This is the same as {@link #release}. */
    public void resign() {
        release();
    }
}
