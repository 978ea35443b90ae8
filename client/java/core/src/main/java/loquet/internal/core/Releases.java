package loquet.internal.core;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Set;

/**
 * The releases that no caller waits for (the "release in the background" rule).
 *
 * <p>Each is repeated until a server of its cluster instance responds, or until it is too old to matter. Only a few are in flight, so a
 * backlog neither floods a returning server nor delays renewals. Each instance has its own lane, so that the releases for an instance that
 * is gone do not hold up the others.
 */
final class Releases {
    private final Core core;
    private final Map<Long, Lane> lanes = new HashMap<>();

    Releases(Core core) {
        this.core = core;
    }

    void add(Grant grant) {
        Lane lane = lanes.get(grant.instance());
        if (lane == null) {
            lane = new Lane(grant.instance());
            lanes.put(grant.instance(), lane);
            lane.detach();
        }
        lane.waiting.add(grant);
        lane.wake();
    }

    boolean isEmpty() {
        return lanes.isEmpty();
    }

    /** Returns whether a release has yet to end. One that has to queue counts as ended, since it is not worth waiting for. */
    boolean isSending(Grant grant) {
        Lane lane = lanes.get(grant.instance());
        return lane != null && (lane.sending.contains(grant) || lane.waiting.size() <= Limits.RELEASES && lane.waiting.contains(grant));
    }

    /** Ends the pauses, so that each release gets another attempt before the client closes. */
    void hurry() {
        for (Lane lane : lanes.values()) {
            lane.pausedUntil = Limits.LONG_AGO;
            lane.outOfReach = false;
            lane.wake();
        }
    }

    List<Grant> pending() {
        List<Grant> grants = new ArrayList<>();
        for (Lane lane : lanes.values()) {
            grants.addAll(lane.sending);
            grants.addAll(lane.waiting);
        }
        return grants;
    }

    private final class Lane extends Operation<Void> {
        private final long instance;
        private final PriorityQueue<Grant> waiting = new PriorityQueue<>(Comparator.comparingDouble(Grant::goneAt));
        private final Set<Grant> sending = new HashSet<>();
        private final Backoff backoff = new Backoff();
        private double pausedUntil = Limits.LONG_AGO;
        /** Whether the last attempt found only servers of another instance. */
        private boolean outOfReach;

        Lane(long instance) {
            super(Releases.this.core, null);
            this.instance = instance;
        }

        @Override
        boolean delaysClose() {
            return !core.pool.isClosed() && !(core.closing && outOfReach);
        }

        @Override
        void begin() {
            await(Limits.NEVER, this::send);
        }

        private void send() {
            if (core.pool.isClosed()) {
                return; // What is left stays pending, for the driver to report or pass on.
            }
            while (scheduler.now >= pausedUntil && sending.size() < Limits.RELEASES && !waiting.isEmpty()) {
                Grant grant = waiting.poll();
                if (scheduler.now < grant.goneAt() && sending.add(grant)) {
                    IdempotentCall call = new IdempotentCall(core, 'R', grant.token(), grant.key(), Limits.REQUEST_TIMEOUT);
                    call.retry = Request.Retry.ENDLESS;
                    call.instance = instance;
                    call.start(() -> conclude(grant, call));
                }
            }
            if (waiting.isEmpty() && sending.isEmpty()) {
                lanes.remove(instance);
                succeed(null);
            } else {
                await(scheduler.now < pausedUntil ? pausedUntil : Limits.NEVER, this::send);
            }
        }

        private void conclude(Grant grant, IdempotentCall call) {
            sending.remove(grant);
            outOfReach = call.request.failure == Failure.OTHER_INSTANCE;
            if (call.isSettled()) {
                backoff.reset();
            } else {
                waiting.add(grant);
                if (scheduler.now >= pausedUntil) { // Attempts that fail together increase the backoff only once.
                    pausedUntil = scheduler.now + backoff.next(core.random);
                }
            }
            wake();
        }
    }
}
