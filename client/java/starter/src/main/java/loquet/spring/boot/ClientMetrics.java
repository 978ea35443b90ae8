package loquet.spring.boot;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.binder.MeterBinder;
import java.time.Duration;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import loquet.DeniedException;
import loquet.Event;
import loquet.LockHeldException;
import loquet.LockLostException;
import loquet.LoquetException;
import loquet.ServerBusyException;
import loquet.UnavailableException;
import loquet.UnknownOutcomeException;

/** Turns the client's events into meters. No tag holds a key, because the number of keys is unbounded. */
final class ClientMetrics implements MeterBinder, LoquetEventListener {
    private enum Outcome {
        OK, HELD, BUSY, UNAVAILABLE, UNKNOWN, LOST, DENIED, OTHER;

        private static final Map<Class<?>, Outcome> BY_ERROR = Map.of(LockHeldException.class, HELD, ServerBusyException.class, BUSY,
                UnavailableException.class, UNAVAILABLE, UnknownOutcomeException.class, UNKNOWN, LockLostException.class, LOST,
                DeniedException.class, DENIED);

        static Outcome of(LoquetException error) {
            return BY_ERROR.entrySet().stream().filter(entry -> entry.getKey().isInstance(error)).map(Map.Entry::getValue)
                    .findAny().orElse(OTHER);
        }
    }

    /** A timer for each outcome. All exist from the start, because a rate misses the first event of a series that is new. */
    private record Timers(Map<Outcome, Timer> byOutcome) {
        static Timers register(MeterRegistry registry, String name, String description, Outcome... failures) {
            Map<Outcome, Timer> timers = new EnumMap<>(Outcome.class);
            for (List<Outcome> outcomes : List.of(List.of(Outcome.OK, Outcome.OTHER), List.of(failures))) {
                outcomes.forEach(outcome -> timers.put(outcome, Timer.builder(name).description(description)
                        .tag("outcome", outcome.name().toLowerCase(Locale.ROOT)).register(registry)));
            }
            return new Timers(timers);
        }

        void record(Event event) {
            byOutcome.getOrDefault(event.error().map(Outcome::of).orElse(Outcome.OK), byOutcome.get(Outcome.OTHER))
                    .record(event.duration().orElse(Duration.ZERO));
        }
    }

    private record Meters(Timers acquires, Timers renewals, Timers holds, Counter losses, Counter disconnects) {
    }

    private final HeldLocks held;
    private final Set<String> servers = ConcurrentHashMap.newKeySet();
    private final List<Meters> bound = new CopyOnWriteArrayList<>();

    ClientMetrics(HeldLocks held) {
        this.held = held;
    }

    @Override
    public void bindTo(MeterRegistry registry) {
        Gauge.builder("loquet.client.locks", held, HeldLocks::count).description("Locks that the application holds").register(registry);
        Gauge.builder("loquet.client.servers", servers, Set::size).description("Servers that the client can use").register(registry);
        bound.add(new Meters(
                Timers.register(registry, "loquet.client.acquires", "Acquires, including their wait",
                        Outcome.HELD, Outcome.BUSY, Outcome.UNAVAILABLE, Outcome.UNKNOWN, Outcome.DENIED),
                Timers.register(registry, "loquet.client.renewals", "Renewals of leases",
                        Outcome.UNAVAILABLE, Outcome.UNKNOWN, Outcome.LOST),
                Timers.register(registry, "loquet.client.holds", "Time from a grant to its release, by the outcome of the release",
                        Outcome.UNAVAILABLE, Outcome.UNKNOWN, Outcome.LOST),
                Counter.builder("loquet.client.losses").description("Locks that were lost").register(registry),
                Counter.builder("loquet.client.disconnects").description("Times that a server became unusable").register(registry)));
    }

    @Override
    public void onEvent(Event event) {
        switch (event.kind()) {
            case CONNECTED -> event.server().ifPresent(servers::add);
            case DISCONNECTED -> {
                event.server().ifPresent(servers::remove);
                bound.forEach(meters -> meters.disconnects.increment());
            }
            case ACQUIRED, ACQUIRE_FAILED -> bound.forEach(meters -> meters.acquires.record(event));
            case RENEWED, RENEW_FAILED -> bound.forEach(meters -> meters.renewals.record(event));
            case RELEASED -> bound.forEach(meters -> meters.holds.record(event));
            case LOST -> bound.forEach(meters -> meters.losses.increment());
        }
    }
}
