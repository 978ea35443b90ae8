package loquet.internal.core;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import loquet.internal.wire.Frame;

/** The requests that a connection has sent, indexed by the number and key that a response repeats. */
final class PendingRequests {
    private record Slot(long number, String key) {
        // The generated methods are slow until they are compiled, and these are on the path of every request.
        @Override
        public boolean equals(Object other) {
            return other instanceof Slot slot && number == slot.number && key.equals(slot.key);
        }

        @Override
        public int hashCode() {
            return 31 * Long.hashCode(number) + key.hashCode();
        }
    }

    private final Map<Slot, List<Request>> slots = new HashMap<>();
    /** Those with links, by their owner. */
    private final Map<Long, Request> linked = new HashMap<>();

    void add(Request request) {
        slots.computeIfAbsent(new Slot(request.number, request.key), slot -> new ArrayList<>(1)).add(request);
        if (request.chain != null) {
            linked.put(request.number, request);
        }
    }

    void remove(Request request) {
        slots.computeIfPresent(new Slot(request.number, request.key), (slot, requests) -> {
            requests.remove(request);
            return requests.isEmpty() ? null : requests;
        });
        if (request.chain != null) {
            linked.remove(request.number);
        }
    }

    /** Returns the oldest request that the response can belong to, or null. */
    Request match(Frame response) {
        for (Request request : slots.getOrDefault(new Slot(response.number(), response.key()), List.of())) {
            if (request.accepts(response)) {
                return request;
            }
        }
        Request request = linked.get(response.number());
        return request != null && request.chain.accepts(response) ? request : null;
    }

    List<Request> snapshot() {
        return slots.values().stream().flatMap(List::stream).toList();
    }

    void clear() {
        slots.clear();
        linked.clear();
    }
}
