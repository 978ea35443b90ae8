package loquet.internal.core;

import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/** The requests that are waiting for a connection, and therefore certainly unsent. */
final class RequestQueue {
    // Each kind of request needs a different kind of connection, so each has a queue of its own, called a lane.
    final Set<Request> idempotent = new LinkedHashSet<>();
    final Set<Request> attempts = new LinkedHashSet<>();
    final Set<Request> watches = new LinkedHashSet<>();
    final Set<Request> waits = new LinkedHashSet<>();
    final List<Set<Request>> lanes = List.of(idempotent, attempts, watches, waits);

    /** Every request, with the deadline that it had when it was added. */
    private final Map<Request, Double> deadlines = new LinkedHashMap<>();
    private final TreeMap<Double, Integer> deadlineCounts = new TreeMap<>();
    /** The earliest since the queue was empty. */
    private double wantedBy = Limits.NEVER;

    Set<Request> lane(Request request) {
        if (request.isAcquire()) {
            return request.waits ? waits : attempts;
        }
        return request.isWatch() ? watches : idempotent;
    }

    void add(Request request) {
        if (!request.isWatch()) { // A watch is repeated without a limit.
            wantedBy = Math.min(wantedBy, request.wantedBy);
        }
        lane(request).add(request);
        deadlines.put(request, request.deadline);
        deadlineCounts.merge(request.deadline, 1, Integer::sum);
    }

    void remove(Request request) {
        Double deadline = deadlines.remove(request);
        if (deadline != null) {
            lane(request).remove(request);
            deadlineCounts.computeIfPresent(deadline, (time, count) -> count == 1 ? null : count - 1);
        }
        if (isEmpty()) {
            wantedBy = Limits.NEVER;
        }
    }

    boolean isEmpty() {
        return deadlines.isEmpty();
    }

    boolean hasOnlyWaits() {
        return deadlines.size() == waits.size();
    }

    /** Returns the key of the oldest request that has one, or null. */
    String oldestKey() {
        return deadlines.keySet().stream().map(request -> request.key).filter(key -> !key.isEmpty()).findFirst().orElse(null);
    }

    List<Request> snapshot() {
        return List.copyOf(deadlines.keySet());
    }

    /** Returns when it is too late for the most urgent request to get a connection. That request may have left. */
    double wantedBy(double now) {
        return wantedBy > now ? wantedBy : earliestDeadline();
    }

    double earliestDeadline() {
        return isEmpty() ? Limits.NEVER : deadlineCounts.firstKey();
    }
}
