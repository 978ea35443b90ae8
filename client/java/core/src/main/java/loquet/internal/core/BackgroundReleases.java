package loquet.internal.core;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Set;
import loquet.internal.wire.Op;

/**
 * The releases that no caller waits for, and the abandons (the "finish a release" and "abandon what stays unknown" rules).
 *
 * <p>Each is repeated until a server of its cluster instance responds, or until it is too old to matter. Only a few are in flight, so a
 * backlog neither floods a returning server nor delays renewals. Each instance has its own lane, a queue with a backoff, so that the
 * releases for an instance that is gone do not hold up the others. Its abandons have a second lane, because closing the client drops
 * them.
 */
final class BackgroundReleases {
    private record Route(long instance, boolean isAbandon) {
        static Route of(Grant grant) {
            return new Route(grant.instance(), grant.claim() != null);
        }
    }

    /** The pending abandons. */
    final Set<Grant> abandons = new HashSet<>();

    private final Core core;
    private final Map<Route, Lane> lanes = new HashMap<>();

    BackgroundReleases(Core core) {
        this.core = core;
    }

    void add(Grant grant) {
        Route route = Route.of(grant);
        Lane lane = lanes.get(route);
        if (lane == null) {
            lane = new Lane(route);
            lanes.put(route, lane);
            lane.detach();
        }
        lane.waiting.add(grant);
        lane.wake();
    }

    /**
     * If the claim of this acquire has an unknown attempt, starts an abandon for each of its keys that the acquire was not granted. Nobody
     * may be waiting for the acquire's response.
     */
    void abandonIfUnknown(Request last) {
        if (last.failure != null) {
            last.claim.giveUp(last, last.failure);
        }
        if (!last.claim.isUnknown() || core.router.isClosed()) {
            return;
        }
        List<String> keys = new ArrayList<>(List.of(last.key));
        keys.addAll(last.claim.hasLinks ? last.later : List.of());
        keys.stream().skip(last.grants().size()).forEach(key -> addAbandon(Grant.unseen(last, key, core.scheduler.now)));
    }

    private void addAbandon(Grant grant) {
        if (abandons.size() < Limits.ABANDONS_MAX) {
            abandons.add(grant);
            add(grant);
        }
    }

    /** Ends the abandons of a closed core. Unlike its releases, they are neither reported nor passed on. */
    void dropAbandons() {
        abandons.clear();
        for (Route route : List.copyOf(lanes.keySet())) {
            if (route.isAbandon()) {
                lanes.remove(route).abandon();
            }
        }
    }

    boolean isEmpty() {
        return lanes.isEmpty();
    }

    /** Returns whether a release has yet to end. One that has to queue counts as ended, since it is not worth waiting for. */
    boolean isSending(Grant grant) {
        Lane lane = lanes.get(Route.of(grant));
        if (lane == null) {
            return false;
        }
        boolean hasShortQueue = lane.waiting.size() <= Limits.RELEASES_MAX;
        return lane.sending.contains(grant) || hasShortQueue && lane.waiting.contains(grant);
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
        grants.removeIf(grant -> grant.claim() != null);
        return grants;
    }

    private final class Lane extends Operation<Void> {
        private final Route route;
        private final PriorityQueue<Grant> waiting = new PriorityQueue<>(Comparator.comparingDouble(Grant::goneAt));
        private final Set<Grant> sending = new HashSet<>();
        private final Backoff backoff = new Backoff();
        private double pausedUntil = Limits.LONG_AGO;
        /** Whether the last attempt found only servers of another instance. */
        private boolean outOfReach;

        Lane(Route route) {
            super(BackgroundReleases.this.core, null);
            this.route = route;
        }

        @Override
        boolean delaysClose() {
            return !core.router.isClosed() && !(core.closing && outOfReach);
        }

        @Override
        void begin() {
            await(Limits.NEVER, this::send);
        }

        private void send() {
            if (core.router.isClosed()) {
                return; // What is left stays pending, for the driver to report or pass on.
            }
            while (scheduler.now >= pausedUntil && sending.size() < Limits.RELEASES_MAX && !waiting.isEmpty()) {
                Grant grant = waiting.poll();
                if (scheduler.now >= grant.goneAt()) {
                    abandons.remove(grant);
                } else if (sending.add(grant)) {
                    char op = route.isAbandon() ? Op.ABANDON : Op.RELEASE;
                    IdempotentRequest call = new IdempotentRequest(core, op, grant.token(), grant.key(), Limits.REQUEST_TIMEOUT);
                    call.retry = Request.Retry.ENDLESS;
                    call.overtime = grant.goneAt();
                    call.instance = route.instance();
                    call.claim = grant.claim();
                    call.start(() -> conclude(grant, call));
                }
            }
            if (waiting.isEmpty() && sending.isEmpty()) {
                lanes.remove(route);
                succeed(null);
            } else {
                await(scheduler.now < pausedUntil ? pausedUntil : Limits.NEVER, this::send);
            }
        }

        private void conclude(Grant grant, IdempotentRequest call) {
            sending.remove(grant);
            outOfReach = call.request.failure == Failure.OTHER_INSTANCE;
            if (call.isSettled()) {
                abandons.remove(grant);
                backoff.reset();
            } else if (!route.isAbandon() || abandons.contains(grant)) {
                waiting.add(grant);
                if (scheduler.now >= pausedUntil) { // Attempts that fail together increase the backoff only once.
                    pausedUntil = scheduler.now + backoff.next(core.random);
                }
            }
            wake();
        }
    }
}
