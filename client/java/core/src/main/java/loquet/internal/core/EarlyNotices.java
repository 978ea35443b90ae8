package loquet.internal.core;

import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Decides which leases are watched for early notice. Their number is limited, so that observers find room and a failover has few watches to
 * resume. The other leases rely on their renewals, and wait for a watch in order.
 */
final class EarlyNotices {
    /** Counts how often room was made for an observer. */
    long evictions;

    private final Core core;
    private final Map<Lease, EarlyNotice> active = new LinkedHashMap<>();
    private final Set<Lease> waiting = new LinkedHashSet<>();
    private final Timer timer = new Timer(this::fill);
    private int lowered;
    private double loweredUntil = Limits.LONG_AGO;

    EarlyNotices(Core core) {
        this.core = core;
    }

    void add(Lease lease) {
        waiting.add(lease);
        fill();
    }

    void remove(Lease lease) {
        waiting.remove(lease);
        EarlyNotice notice = active.remove(lease);
        if (notice != null) {
            notice.abandon();
        }
        fillSoon();
    }

    /** Reports that a watch has ended. If a server had no room for it, no further one is started for a while. */
    void ended(Lease lease, Failure failure) {
        if (active.remove(lease) != null) {
            if (failure.kind() == Failure.Kind.BUSY) {
                waiting.add(lease);
                lowerLimit(active.size());
            }
            fillSoon();
        }
    }

    /** Ends half of the watches, because a server had no room for an observer. Returns false if there are none. */
    boolean makeRoom() {
        if (active.isEmpty()) {
            return false;
        }
        evictions++;
        lowerLimit(active.size() / 2);
        for (Lease lease : List.copyOf(active.keySet()).subList(lowered, active.size())) {
            active.remove(lease).abandon();
            waiting.add(lease);
        }
        fillSoon();
        return true;
    }

    private void lowerLimit(int limit) {
        lowered = Math.min(limit, limit());
        loweredUntil = core.scheduler.now + Limits.EARLY_NOTICES_LOWERED;
    }

    private int limit() {
        return core.scheduler.now < loweredUntil ? lowered : Limits.EARLY_NOTICES_MAX;
    }

    /** Waits for a moment, since the leases that are next may be about to be released too. */
    private void fillSoon() {
        core.scheduler.set(timer, waiting.isEmpty() ? Limits.NEVER : Math.min(timer.when, core.scheduler.now + Limits.SWEEP_INTERVAL));
    }

    private void fill() {
        while (!waiting.isEmpty() && active.size() < limit() && !core.closing) {
            Iterator<Lease> oldest = waiting.iterator();
            Lease lease = oldest.next();
            oldest.remove();
            EarlyNotice notice = new EarlyNotice(lease);
            active.put(lease, notice);
            notice.detach();
        }
        if (!waiting.isEmpty() && core.scheduler.now < loweredUntil && loweredUntil < timer.when) {
            core.scheduler.set(timer, loweredUntil);
        }
    }
}
