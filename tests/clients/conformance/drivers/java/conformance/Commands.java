package conformance;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.logging.Level;
import java.util.logging.Logger;
import java.util.stream.Collectors;
import loquet.ClientBuilder;
import loquet.Election;
import loquet.HolderDetails;
import loquet.KeyState;
import loquet.KeyStatus;
import loquet.LockHandle;
import loquet.LockOptions;
import loquet.LockSet;
import loquet.LoquetClient;
import loquet.LoquetLock;
import loquet.Observation;
import loquet.TokenCheck;

/** Maps each command to the client's public API. */
final class Commands {
    /** Keeps the logger, and thus its filter, from being collected. */
    private static final Logger LOGGER = Logger.getLogger("loquet");

    private final Map<String, LoquetClient> clients = new ConcurrentHashMap<>();
    private final Map<String, LockHandle> locks = new ConcurrentHashMap<>();
    private final Map<String, List<LoquetLock>> manyLocks = new ConcurrentHashMap<>();
    private final Jobs jobs = new Jobs();

    /** Returns the fields of "ok", or null for "none". */
    Map<String, ?> run(Line line) throws InterruptedException, ExecutionException {
        LoquetClient client = clients.get(line.fields().getOrDefault("client", ""));
        String key = line.text("key");
        return switch (line.word()) {
            case "acquire" -> keep(line, client.lock(key, options(line)));
            case "try" -> client.tryLock(key, options(line)).map(lock -> keep(line, lock)).orElse(null);
            case "adopt" -> keep(line, client.adopt(key, line.token(), options(line)));
            case "acquire_all" -> acquireAll(client, line);
            case "campaign" -> keep(line, election(client, line).campaign(line.value()));
            case "scheduled" -> jobs.call(client, line) ? Map.of() : null;
            case "lead" -> lead(client, line);
            case "leader" -> describe(client.election(key).leader());
            case "observe" -> observe(client, line);
            case "who" -> describe(client.details(key, 0));
            case "check_token" -> describe(client.check(key, line.token()));
            case "check" -> check(locks.get(line.text("lock")));
            case "pairs" -> pairs(client, line);
            case "hold" -> hold(client, line);
            case "held" -> Map.of("count", manyLocks.get(line.text("lock")).stream().filter(LockHandle::isHeld).count());
            default -> {
                runWithoutResult(client, line);
                yield Map.of();
            }
        };
    }

    private void runWithoutResult(LoquetClient client, Line line) {
        switch (line.word()) {
            case "open" -> clients.put(line.text("client"), open(line));
            case "end" -> jobs.end(line.text("call"));
            case "close" -> client.close();
            case "release" -> locks.get(line.text("lock")).release();
            case "renew" -> ((LoquetLock) locks.get(line.text("lock"))).renew(line.time("lease"));
            default -> throw new IllegalArgumentException("unknown command " + line.word());
        }
    }

    private static LoquetClient open(Line line) {
        ClientBuilder builder = LoquetClient.builder();
        Optional.ofNullable(line.text("endpoints")).ifPresent(builder::endpoints);
        Optional.ofNullable(line.text("name")).ifPresent(builder::name);
        Optional.ofNullable(line.text("cert")).map(Path::of).ifPresent(builder::certFile);
        Optional.ofNullable(line.text("key")).map(Path::of).ifPresent(builder::keyFile);
        Optional.ofNullable(line.text("ca")).map(Path::of).ifPresent(builder::caFile);
        Optional.ofNullable(line.text("tls")).map("1"::equals).ifPresent(builder::tls);
        if ("1".equals(line.text("log"))) {
            LOGGER.setFilter(message -> {
                if (message.getLevel().intValue() >= Level.WARNING.intValue()) {
                    Line.write("*", "warning", Map.of("client", line.text("client"), "text", message.getMessage()));
                }
                return false;
            });
        }
        return builder.build();
    }

    private static boolean isKept(Line line) {
        return !"0".equals(line.text("keep"));
    }

    private static LockOptions options(Line line) {
        LockOptions options = LockOptions.defaults().withWait(line.time("wait")).withLease(line.time("lease")).withAutoRenew(isKept(line))
                .withValue(line.value()).withMaxHold(maxHold(line))
                .withKeepAtLeast(Duration.ofMillis(Long.parseLong(line.fields().getOrDefault("keep_at_least", "0"))));
        if (line.text("pool") != null) {
            options = options.withPool(Integer.parseInt(line.text("pool")));
        }
        if (line.text("items") != null) {
            options = options.withPool(List.of(line.text("items").split("\n", -1)));
        }
        if (line.text("count") != null) {
            options = options.withCount(Integer.parseInt(line.text("count")));
        }
        return line.text("limit") == null ? options : options.withLimit(Integer.parseInt(line.text("limit")));
    }

    private static Election election(LoquetClient client, Line line) {
        return client.election(line.text("key"), line.time("lease")).withMaxHold(maxHold(line));
    }

    private static Duration maxHold(Line line) {
        return Duration.ofMillis(Long.parseLong(line.fields().getOrDefault("max_hold", "0")));
    }

    private void register(Line line, LockHandle lock) {
        locks.put(line.text("lock"), lock);
        if (isKept(line)) {
            lock.onLost(loss -> Line.write("*", "lost", Map.of("lock", line.text("lock"), "text", loss.getMessage())));
        }
    }

    private Map<String, ?> keep(Line line, LoquetLock lock) {
        register(line, lock);
        Map<String, Object> fields = new HashMap<>(Map.of("token", Long.toUnsignedString(lock.token())));
        lock.slot().ifPresent(slot -> fields.put("slot", slot));
        lock.item().ifPresent(item -> fields.put("item", item));
        fields.putAll(describe(lock.slots(), lock.items()));
        return fields;
    }

    private static Map<String, String> describe(List<Integer> slots, List<String> items) {
        return Map.of("slots", slots.stream().map(String::valueOf).collect(Collectors.joining(",")), "items", String.join("\n", items));
    }

    private Map<String, ?> acquireAll(LoquetClient client, Line line) throws InterruptedException {
        List<String> keys = line.text("keys").isEmpty() ? List.of() : List.of(line.text("keys").split("\n", -1));
        LockSet set = client.lockAll(keys, options(line));
        register(line, set);
        return Map.of("tokens", keys.stream().map(key -> Long.toUnsignedString(set.token(key))).collect(Collectors.joining(",")));
    }

    private static Map<String, ?> lead(LoquetClient client, Line line) throws InterruptedException, ExecutionException {
        election(client, line).run(line.value(), leadership -> {
            Line.write("*", "elected", Map.of("call", line.number(), "token", Long.toUnsignedString(leadership.token())));
            try {
                Thread.sleep(Long.MAX_VALUE);
            } finally {
                Line.write("*", "deposed", Map.of("call", line.number()));
            }
        });
        return Map.of();
    }

    private static Map<String, ?> observe(LoquetClient client, Line line) throws InterruptedException {
        try (Observation observation = client.election(line.text("key")).observe()) {
            while (true) {
                KeyState state = observation.next();
                Map<String, Object> fields = describe(state);
                fields.putAll(Map.of("call", line.number(), "reset", state.reset() ? 1 : 0));
                Line.write("*", "event", fields);
            }
        }
    }

    private static Map<String, Object> describe(KeyState state) {
        Map<String, Object> fields = new HashMap<>(Map.of("holders", state.holders(),
                "instance", Long.toUnsignedString(state.instance()), "revision", Long.toUnsignedString(state.revision())));
        state.leader().ifPresent(leader -> fields.putAll(Map.of("name", leader.name(), "value", HexFormat.of().formatHex(leader.value()))));
        return fields;
    }

    private static Map<String, Object> describe(HolderDetails details) {
        KeyStatus status = details.status();
        Map<String, Object> fields = new HashMap<>(Map.of("holders", status.holders(), "waiters", status.waiters()));
        status.holder().ifPresent(holder -> fields.putAll(Map.of("limit", holder.limit(), "name", holder.name())));
        fields.putAll(describe(details.slots(), details.items()));
        details.reservation().ifPresent(reason -> fields.put("reservation", reason));
        return fields;
    }

    private static Map<String, Object> describe(TokenCheck check) {
        Map<String, Object> fields = new HashMap<>(Map.of("held", check.held() ? 1 : 0, "left", check.remaining().toMillis()));
        check.slot().ifPresent(slot -> fields.put("slot", slot));
        return fields;
    }

    private static Map<String, ?> check(LockHandle lock) {
        Duration left = lock.remaining();
        lock.check();
        return Map.of("left", left.toMillis());
    }

    private static Map<String, ?> pairs(LoquetClient client, Line line) throws InterruptedException, ExecutionException {
        long end = System.nanoTime() + line.time("time").toNanos();
        List<Callable<Long>> callers = new ArrayList<>();
        for (int i = 0; i < Integer.parseInt(line.text("callers")); i++) {
            String key = line.text("key") + i;
            callers.add(() -> {
                long count = 0;
                while (System.nanoTime() - end < 0) {
                    client.lock(key).release();
                    count++;
                }
                return count;
            });
        }
        return Map.of("pairs", runAll(callers).stream().mapToLong(Long::longValue).sum());
    }

    private Map<String, ?> hold(LoquetClient client, Line line) throws InterruptedException, ExecutionException {
        int count = Integer.parseInt(line.text("count"));
        LockOptions options = LockOptions.defaults().withLease(line.time("lease"));
        AtomicInteger next = new AtomicInteger();
        Callable<List<LoquetLock>> caller = () -> {
            List<LoquetLock> taken = new ArrayList<>();
            for (int i = next.getAndIncrement(); i < count; i = next.getAndIncrement()) {
                taken.add(client.lock(line.text("key") + i, options));
            }
            return taken;
        };
        List<List<LoquetLock>> taken = runAll(Collections.nCopies(Integer.parseInt(line.text("callers")), caller));
        manyLocks.put(line.text("lock"), taken.stream().flatMap(List::stream).toList());
        return Map.of();
    }

    private static <T> List<T> runAll(List<Callable<T>> callers) throws InterruptedException, ExecutionException {
        ExecutorService threads = Executors.newCachedThreadPool();
        try {
            List<T> results = new ArrayList<>();
            for (Future<T> result : threads.invokeAll(callers)) {
                results.add(result.get());
            }
            return results;
        } finally {
            threads.shutdown();
        }
    }
}
