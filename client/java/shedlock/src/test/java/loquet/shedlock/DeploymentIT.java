package loquet.shedlock;

import static java.time.Duration.ofHours;
import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static loquet.Support.assertContains;
import static loquet.Support.awaitCounts;
import static loquet.Support.eventually;
import static loquet.shedlock.Fixture.KEY;
import static loquet.shedlock.Fixture.job;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import loquet.LockOptions;
import loquet.LoquetClient;
import loquet.RealServer;
import loquet.ScheduleOptions;
import loquet.ServerBusyException;
import loquet.UnfinishedException;
import net.javacrumbs.shedlock.core.SimpleLock;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests a lockAtLeastFor above max_lease against a real server. */
class DeploymentIT {
    private static final ScheduleOptions ANY = ScheduleOptions.defaults().withAt("any");

    private static boolean runs(LoquetClient client, Duration least) {
        return new LoquetLockProvider(client).lock(job(least, least)).map(lock -> {
            lock.unlock();
            return true;
        }).orElse(false);
    }

    @Test
    void theRecordOutlastsTheApplicationAndEndsWithLockAtLeastFor() throws Exception {
        try (RealServer server = new RealServer("--max-lease", "1s")) {
            LoquetClient old = server.client("old");
            LoquetClient next = server.client("next");
            long start = System.nanoTime();
            assertTrue(runs(old, ofHours(23)));
            old.close();
            awaitCounts(next, KEY, 0, 0);
            assertFalse(runs(next, ofHours(23)));
            awaitCounts(next, KEY, 0, 0);
            eventually("the next run", () -> runs(next, ofMillis(2500)));
            assertTrue(System.nanoTime() - start >= ofMillis(2490).toNanos());
        }
    }

    @Test
    void aFullTableLeavesTheJobWithItsHoldAndWarnings() throws Exception {
        try (RealServer server = new RealServer(); Fixture log = new Fixture(ofHours(1))) {
            LoquetClient client = server.client("app");
            assertThrows(ServerBusyException.class, () -> {
                for (int i = 0; i <= 4096; i++) {
                    client.scheduled("filler/" + i, ofHours(1), ANY, run -> { });
                }
            });
            assertTrue(runs(client, ofHours(23)));
            assertFalse(runs(client, ofHours(23)));
            assertContains("no room", log.warnings.get(0));
            assertContains("Raise max_lease", log.warnings.get(1));
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 3, 400})
    void onlyARecordedJobIsMarked(int length) throws Exception {
        try (RealServer server = new RealServer()) {
            LoquetClient client = server.client("é".repeat(length));
            client.lock("before");
            SimpleLock lock = new LoquetLockProvider(client).lock(job(ofHours(23), ofHours(23))).orElseThrow();
            long token = LoquetLockProvider.currentToken();
            new LoquetLockProvider(client, "short/").lock(job(ofHours(23), ofSeconds(60))).orElseThrow();
            String usual = client.who("before").orElseThrow().name();
            assertEquals(usual, client.who("short/job").orElseThrow().name());
            assertTrue(client.who(KEY).orElseThrow().name().endsWith(" (ShedLock)"));
            client.adopt(KEY, token, LockOptions.defaults()).release();
            String refusal = assertThrows(UnfinishedException.class, () -> client.scheduled(KEY, ofHours(24), ANY, run -> { }))
                    .getMessage();
            assertContains(" (ShedLock) lost its lock", refusal);
            lock.unlock();
        }
    }
}
