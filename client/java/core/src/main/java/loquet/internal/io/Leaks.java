package loquet.internal.io;

import java.lang.ref.PhantomReference;
import java.lang.ref.Reference;
import java.lang.ref.ReferenceQueue;
import java.util.stream.Collectors;
import loquet.internal.core.Holding;
import loquet.internal.core.Lease;
import loquet.internal.wire.Text;

/** Warns about renewed locks that the application can no longer release, because the garbage collector has freed their handles. */
public final class Leaks {
    private static final class Tracker extends PhantomReference<Object> {
        private final Holding holding;

        Tracker(Object handle, Holding holding, ReferenceQueue<Object> queue) {
            super(handle, queue);
            this.holding = holding;
        }
    }

    private final ReferenceQueue<Object> collected = new ReferenceQueue<>();
    private final Reporter reporter;

    Leaks(Reporter reporter) {
        this.reporter = reporter;
    }

    /** Any thread may call this. The lease keeps the tracker, so both are collected without a trace once the lock has ended. */
    public void track(Object handle, Holding holding) {
        holding.leases().get(0).attach(new Tracker(handle, holding, collected));
    }

    /** Needs the driver's mutex. While a lock is renewed, the driver iterates at least once a second. */
    void poll() {
        for (Reference<?> each = collected.poll(); each != null; each = collected.poll()) {
            if (each instanceof Tracker tracker && tracker.holding.leases().get(0).isRenewing()) {
                String keys = tracker.holding.leases().stream().map(Lease::key).map(Text::quoted).collect(Collectors.joining(", "));
                reporter.submitWarning("a lock has leaked: it was dropped without a release, and is still renewed (see withMaxHold): ",
                        keys);
            }
        }
    }
}
