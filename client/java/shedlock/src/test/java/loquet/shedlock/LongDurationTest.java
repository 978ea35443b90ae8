package loquet.shedlock;

import static java.time.Duration.ZERO;
import static java.time.Duration.ofDays;
import static java.time.Duration.ofHours;
import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static loquet.Support.assertContains;
import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import loquet.Event;
import loquet.LoquetClient;
import loquet.testing.FakeServer;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;
import org.junit.jupiter.api.Test;

/** Tests durations above max_lease. */
class LongDurationTest {
    @Test
    void hoursAndDaysGetMaxLeaseAndOneWarning() {
        try (Fixture test = new Fixture(ofHours(1))) {
            test.lock(ofHours(1), ZERO).unlock();
            assertEquals(List.of(), test.warnings);
            for (Duration atMost : List.of(ofMinutes(61), ofDays(2), ofSeconds(Integer.MAX_VALUE * 10L))) {
                SimpleLock lock = test.lock(atMost, ZERO);
                test.assertLease(ofMinutes(59), ofHours(1));
                lock.unlock();
                assertFalse(test.isLocked());
            }
            assertEquals(1, test.warnings.size(), test.warnings::toString);
            List.of("max_lease", "outage", "restart").forEach(word -> assertContains(word, test.warnings.get(0)));
            assertEquals(0, test.count(Event.Kind.ACQUIRE_FAILED));
        }
    }

    @Test
    void aRaisedMaxLeaseIsUsedInFull() {
        try (Fixture test = new Fixture(ofHours(6))) {
            SimpleLock lock = test.lock(ofHours(5), ZERO);
            test.assertLease(ofMinutes(299), ofHours(5));
            assertEquals(List.of(), test.warnings);
            lock.extend(ofDays(3), ZERO).orElseThrow();
            test.assertLease(ofMinutes(359), ofHours(6));
        }
    }

    @Test
    void anExtensionFindsALowMaxLease() {
        try (Fixture test = new Fixture(ofMinutes(5))) {
            test.lock(ofMinutes(1), ZERO).extend(ofMinutes(30), ZERO).orElseThrow();
            test.assertLease(ofMinutes(4), ofMinutes(5));
            assertEquals(1, test.warnings.size(), test.warnings::toString);
        }
    }

    @Test
    void aHungJobIsRenewedUntilLockAtMostForAndNoLonger() throws Exception {
        try (Fixture test = new Fixture(ofSeconds(2))) {
            long start = System.nanoTime();
            SimpleLock lock = test.lock(ofSeconds(3), ZERO);
            eventually("the end of the lock", () -> !test.isLocked());
            assertTrue(System.nanoTime() - start >= ofSeconds(3).toNanos());
            assertTrue(test.count(Event.Kind.RENEWED) <= 2, "the last lease starts after one second");
            assertTrue(lock.extend(ofSeconds(3), ZERO).isEmpty());
            assertTrue(test.provider.awaitIdle(ofMinutes(1)));
            lock.unlock();
            assertContains("ended after its lockAtMostFor", test.warnings.get(1));
        }
    }

    @Test
    void lockAtLeastForIsRenewedUntilItEnds() throws Exception {
        try (Fixture test = new Fixture(ofSeconds(2))) {
            long start = System.nanoTime();
            test.lock(ofDays(1), ofSeconds(3)).unlock();
            eventually("the end of the lock", () -> !test.isLocked());
            assertTrue(System.nanoTime() - start >= ofSeconds(3).toNanos());
            assertEquals(List.of(0L, 1L), List.of(test.count(Event.Kind.LOST), test.count(Event.Kind.RELEASED)));
        }
    }

    @Test
    void aRecordSkipsTheJobWithoutAWarningUntilItIsForgotten() throws Exception {
        try (Fixture test = new Fixture(ofHours(1))) {
            test.lock(ofHours(23), ofHours(23)).unlock();
            test.server.expire(Fixture.KEY);
            assertTrue(test.provider.lock(Fixture.job(ofHours(23), ofHours(23))).isEmpty());
            eventually("the release", () -> !test.isLocked());
            assertTrue(test.provider.awaitIdle(ZERO));
            assertTrue(test.server.forget(Fixture.KEY));
            test.lock(ofDays(99_999), ofDays(99_999)).unlock();
            assertEquals(List.of(), test.warnings);
        }
    }

    @Test
    void aProviderRecordsAtMostAHundredNames() throws Exception {
        try (Fixture test = new Fixture(ofHours(1))) {
            for (int i = 0; i <= 102; i++) {
                int number = i % 102; // The first name comes again at the end.
                String name = "reminder-" + number;
                String key = "shedlock/" + name;
                test.provider.lock(new LockConfiguration(Instant.now(), name, ofHours(2), ofHours(2))).orElseThrow().unlock();
                assertEquals(number < 100, test.client.status(key, 0).holder().orElseThrow().name().endsWith("(ShedLock)"), name);
                test.server.expire(key);
                assertEquals(number < 100, test.server.forget(key), name);
            }
            assertEquals(1, test.warnings.stream().filter(text -> text.contains("at most 100 lock names")).count());
        }
    }

    @Test
    void aLockAtLeastForWithinMaxLeaseNeedsNoRecord() {
        try (Fixture test = new Fixture(ofHours(6))) {
            test.lock(ofHours(23), ofHours(6)).unlock();
            assertFalse(test.server.forget(Fixture.KEY));
        }
    }

    @Test
    void anUnansweredBeginFailsTheCallAndIsNotRetriedUnderANewToken() throws Exception {
        try (FakeServer server = FakeServer.start(); LoquetClient client = server.builder().onEvent(event -> {
            if (event.kind() == Event.Kind.ACQUIRED) {
                server.setAvailable(false);
            }
        }).build()) {
            LoquetLockProvider provider = new LoquetLockProvider(client, "shedlock/", ZERO);
            LockException failure = assertThrows(LockException.class, () -> provider.lock(Fixture.job(ofHours(23), ofHours(23))));
            assertContains("cannot record the run", failure.getMessage());
            server.setAvailable(true);
            eventually("the release", () -> server.holders(Fixture.KEY).isEmpty());
        }
    }

    @Test
    void anExitKeepsLockAtLeastForUpToMaxLeaseAndIsNoLoss() {
        try (Fixture test = new Fixture(ofHours(1))) {
            test.lock(ofHours(23), ofHours(23)).unlock();
            test.provider.close();
            test.client.close();
            test.assertLease(ofMinutes(59), ofHours(1));
            assertEquals(0, test.count(Event.Kind.LOST));
        }
    }
}
