package loquet.internal.core;

import java.util.List;

/** What an application holds: one lease, or a set of them. */
public sealed interface Holding permits Lease, LeaseSet {
    /** Returns the time until which it is certainly held, which is in the past once it is lost or released. Any thread may call this. */
    double validUntil();

    /** Returns why it is not held, or null if it is. Reports the loss if it has expired. */
    Failure check();

    /** Returns a new operation that releases it. Any thread may call this. */
    Operation<Void> release();

    /** Returns a copy that another core can release. It is not renewed, and not lost if only the closing of this core has ended it. */
    Holding copyTo(Core other);

    /** Returns its leases. Any thread may call this once it was acquired. */
    List<Lease> leases();
}
