package loquet.testing;

import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import loquet.HolderDetails;
import loquet.KeyState;
import loquet.KeyStatus;
import loquet.LockOptions;
import loquet.LoquetClient;
import loquet.LoquetException;
import loquet.LoquetLock;
import loquet.RealServer;
import loquet.Support;
import loquet.TokenCheck;
import org.junit.jupiter.api.Test;

/** Runs the same random steps against the test double and a real server, and compares everything that a client can see. */
class DifferentialIT {
    private static final List<String> KEYS = List.of("a", "b");
    private static final int STEPS = 400;

    /** One server with its client. The lists have the same length on both sides as long as the servers agree. */
    private static final class Side {
        final LoquetClient client;
        final List<LoquetLock> locks = new ArrayList<>();
        final List<CompletableFuture<LoquetLock>> waits = new ArrayList<>();
        final Map<String, KeyState> observed = new ConcurrentHashMap<>();

        Side(LoquetClient client) {
            this.client = client;
            KEYS.forEach(key -> client.election(key).observe().forEachAsync(state -> observed.put(key, state)));
        }

        String step(Random random) throws Exception {
            String outcome;
            try {
                outcome = act(random);
            } catch (LoquetException e) {
                outcome = e.getClass().getSimpleName();
            }
            // Wait until every call is either queued or finished, and every holder is known.
            eventually("the calls have settled", () -> {
                waits.stream().filter(CompletableFuture::isDone).toList().forEach(this::collect);
                KeyStatus first = client.status(KEYS.get(0), 0);
                KeyStatus second = client.status(KEYS.get(1), 0);
                return first.waiters() + second.waiters() == waits.size() && first.holders() + second.holders() == locks.size();
            });
            locks.sort(Comparator.comparing(LoquetLock::key).thenComparing(LoquetLock::token));
            return outcome;
        }

        private void collect(CompletableFuture<LoquetLock> wait) {
            waits.remove(wait);
            if (!wait.isCompletedExceptionally()) { // Otherwise it was canceled, or its pool did not agree.
                locks.add(wait.join());
            }
        }

        /** The first key has sizes and the second lists, among acquires without a pool. A few lists differ from the others. */
        private static LockOptions anyLimitOrPool(Random random, String key) {
            int size = random.nextInt(1, 7);
            if (random.nextInt(key.equals(KEYS.get(0)) ? 2 : 6) == 0) {
                return LockOptions.defaults().withLimit(List.of(1, 2, 3, LockOptions.SHARED).get(random.nextInt(4)));
            }
            LockOptions counted = LockOptions.defaults().withCount(random.nextBoolean() ? 1 : size / 2 + 1);
            List<String> items = List.of((random.nextInt(6) == 0 ? "abxdef" : "abcdef").split("")).subList(0, size);
            return key.equals(KEYS.get(0)) ? counted.withPool(size) : counted.withPool(items);
        }

        private String act(Random random) throws Exception {
            String key = KEYS.get(random.nextInt(KEYS.size()));
            Duration lease = Duration.ofSeconds(List.of(200, 400, 1000, 4000).get(random.nextInt(4)));
            LockOptions options = anyLimitOrPool(random, key)
                    .withValue("v".repeat(random.nextInt(3))).withLease(Duration.ofSeconds(200)).withAutoRenew(false);
            int action = random.nextInt(8);
            if (action == 0) {
                locks.add(client.lock(key, options.withLease(lease)));
            } else if (action == 1) {
                waits.add(client.lockAsync(key, options.withWait(Duration.ofHours(1))));
            } else if (action == 2 && !waits.isEmpty()) {
                waits.get(random.nextInt(waits.size())).cancel(true);
            } else if (action == 3 && !locks.isEmpty()) {
                locks.get(random.nextInt(locks.size())).renew(lease);
            } else if (action == 4) {
                client.adopt(key, Long.MAX_VALUE, options);
            } else if (action == 5) {
                client.lockAll(KEYS, LockOptions.defaults().withLimit(random.nextInt(1, 4))).release();
            } else if (action > 5 && !locks.isEmpty()) {
                locks.remove(random.nextInt(locks.size())).release();
            }
            return "action " + action;
        }

        List<Object> view(String key) throws Exception {
            KeyState state = client.election(key).leader();
            eventually("the observer has caught up", () -> observed.containsKey(key) && observed.get(key).holders() == state.holders()
                    && observed.get(key).leader().equals(state.leader()));
            List<Object> view = new ArrayList<>(List.of(state.holders(), state.leader()));
            for (int index = 0; index <= state.holders(); index++) {
                HolderDetails details = client.details(key, index);
                KeyStatus status = details.status();
                view.add(List.of(details.slots(), details.items()));
                view.add(List.of(status.holders(), status.waiters(), status.holder().map(holder -> List.of(holder.name(), holder.identity(),
                        holder.limit(), Math.round(holder.remaining().toSeconds() / 200.0)))));
            }
            for (LoquetLock lock : locks) {
                TokenCheck check = client.check(key, lock.token());
                view.add(List.of(lock.slots(), lock.items(), check.held(), check.slot(),
                        Math.round(check.remaining().toSeconds() / 180.0)));
            }
            return view;
        }
    }

    @Test
    void theDoubleBehavesLikeARealServer() throws Exception {
        long seed = Support.random().nextLong();
        Random forReal = new Random(seed);
        Random forFake = new Random(seed);
        Set<String> outcomes = new HashSet<>();
        try (RealServer realServer = new RealServer(); FakeServer fakeServer = FakeServer.start();
                LoquetClient fakeClient = fakeServer.builder().name("tester").build()) {
            Side real = new Side(realServer.client("tester"));
            Side fake = new Side(fakeClient);
            for (int step = 0; step < STEPS; step++) {
                String outcome = real.step(forReal);
                assertEquals(outcome, fake.step(forFake), "step " + step);
                for (String key : KEYS) {
                    assertEquals(real.view(key), fake.view(key), "step " + step + ": " + outcome);
                }
                outcomes.add(outcome);
            }
        }
        assertTrue(outcomes.containsAll(List.of("LockHeldException", "InvalidRequestException", "LockLostException")), outcomes::toString);
    }
}
