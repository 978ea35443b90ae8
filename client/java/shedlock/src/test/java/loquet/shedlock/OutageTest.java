package loquet.shedlock;

import static java.time.Duration.ZERO;
import static java.time.Duration.ofHours;
import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTimeout;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import loquet.Event;
import loquet.LoquetClient;
import loquet.testing.FakeServer;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.KeepAliveLockProvider;
import net.javacrumbs.shedlock.support.LockException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests jobs in outages and deployments. */
class OutageTest {
    private final Fixture test = new Fixture(ofHours(1));

    @AfterEach
    void stop() {
        test.close();
    }

    @Test
    void aJobThatFallsDueInAnOutageRunsAfterItAndDoesNotDelayTheNextRun() throws Exception {
        test.server.setAvailable(false);
        CompletableFuture<SimpleLock> lock = CompletableFuture.supplyAsync(() -> test.lock(ofMinutes(5), ofMinutes(1)));
        eventually("attempts for over a second", () -> lock.isDone() || test.count(Event.Kind.ACQUIRE_FAILED) >= 6);
        test.server.setAvailable(true);
        lock.get().unlock();
        test.assertLease(ofSeconds(30), ofSeconds(59));
    }

    @Test
    void aJobWaitsNoLongerThanItsLockAtLeastFor() {
        test.server.setAvailable(false);
        assertTimeout(ofSeconds(10), () -> assertThrows(LockException.class, () -> test.lock(ofMinutes(5), Duration.ofMillis(300))));
    }

    @Test
    void aGrantAfterLockAtLeastForIsReleasedAndTheRunIsSkipped() throws Exception {
        // The hook runs before the provider gets the grant.
        try (LoquetClient slow = test.server.builder().onEvent(event -> {
            if (event.kind() == Event.Kind.ACQUIRED) {
                Deadline.after(ofSeconds(1)).await(new CompletableFuture<>());
            }
        }).build()) {
            assertThrows(LockException.class, () -> new LoquetLockProvider(slow).lock(Fixture.job(ofMinutes(5), ofSeconds(1))));
            eventually("the release", () -> !test.isLocked());
        }
    }

    @Test
    void aJobDoesNotWaitForAnInstanceThatCameFirst() {
        test.server.hold(Fixture.KEY);
        test.server.failNextAcquire(FakeServer.Fault.UNKNOWN);
        assertTrue(test.provider.lock(Fixture.job(ofMinutes(1), ZERO)).isEmpty());
    }

    @Test
    void aLostResponseDoesNotSkipTheRun() {
        test.server.failNextAcquire(FakeServer.Fault.LOST_RESPONSE);
        test.lock(ofMinutes(1), ZERO).unlock();
        assertFalse(test.isLocked());
    }

    @Test
    void aNegativeWaitIsRefused() {
        assertThrows(IllegalArgumentException.class, () -> new LoquetLockProvider(test.client, "", ofSeconds(-1)));
    }

    @Test
    void keepAliveAndLockAtLeastForOutlastAFailedRenewal() throws Exception {
        KeepAliveTimer timer = new KeepAliveTimer();
        try (Fixture other = new Fixture(ofHours(1))) {
            SimpleLock kept = new KeepAliveLockProvider(test.provider, timer).lock(Fixture.job(ofMinutes(5), ZERO)).orElseThrow();
            SimpleLock ending = other.lock(ofHours(1), ofMinutes(2));
            List.of(test, other).forEach(each -> each.server.setAvailable(false));
            timer.extendNow(); // An exception would end the schedule.
            ending.unlock();
            eventually("the failures", () -> test.count(Event.Kind.RENEW_FAILED) > 0 && other.count(Event.Kind.RENEW_FAILED) > 0);
            List.of(test, other).forEach(each -> each.server.setAvailable(true));
            eventually("the renewals", () -> test.count(Event.Kind.RENEWED) == 1 && other.count(Event.Kind.RENEWED) == 1);
            other.assertLease(ofMinutes(1), ofSeconds(116));
            timer.extendNow();
            eventually("the next extension", () -> test.count(Event.Kind.RENEWED) == 2);
            kept.unlock();
            assertFalse(test.isLocked());
        } finally {
            timer.shutdownNow();
        }
    }

    @Test
    void closingTheClientWaitsUntilLockAtLeastForHasReplacedTheLease() throws Exception {
        SimpleLock lock = test.lock(ofHours(1), ofMinutes(1));
        test.server.setAvailable(false);
        Thread job = new Thread(lock::unlock);
        job.start();
        eventually("the unlock", () -> job.getState() == Thread.State.TIMED_WAITING);
        CompletableFuture.delayedExecutor(500, TimeUnit.MILLISECONDS).execute(() -> test.server.setAvailable(true));
        test.client.close(ofSeconds(20));
        test.assertLease(ofSeconds(30), ofSeconds(60));
        job.join();
    }

    @Test
    void closingWaitsForAJobButReleasesNothing() throws Exception {
        SimpleLock lock = test.lock(ofHours(1), ZERO);
        assertFalse(test.provider.awaitIdle(Duration.ofMillis(20)));
        assertTrue(test.isLocked());
        CompletableFuture.runAsync(lock::unlock, CompletableFuture.delayedExecutor(100, TimeUnit.MILLISECONDS));
        test.provider.close();
        assertFalse(test.isLocked());
        assertEquals(List.of(), test.warnings);
    }
}
