package loquet.shedlock;

import static java.time.Duration.ZERO;
import static java.time.Duration.ofMillis;
import static java.time.Duration.ofMinutes;
import static java.time.Duration.ofSeconds;
import static loquet.Support.eventually;
import static loquet.shedlock.LoquetLockProvider.currentToken;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import loquet.Event;
import loquet.LoquetClient;
import loquet.ServerBusyException;
import loquet.UnavailableException;
import loquet.UnknownOutcomeException;
import loquet.testing.FakeServer;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockExtender;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.KeepAliveLockProvider;
import net.javacrumbs.shedlock.support.LockException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests what ShedLock's own suite does not: failures, tokens, and the leases that remain if the process dies. */
class ProviderTest {
    private final FakeServer server = FakeServer.start();
    private final List<Event> events = new CopyOnWriteArrayList<>();
    private final LoquetClient client = server.builder().onEvent(events::add).build();
    private final LoquetLockProvider provider = new LoquetLockProvider(client, "app/", ZERO);

    @AfterEach
    void stop() {
        client.close();
        server.close();
    }

    private static LockConfiguration configuration(String name, Duration atMost, Duration atLeast) {
        return new LockConfiguration(Instant.now(), name, atMost, atLeast);
    }

    private SimpleLock lock(Duration atMost, Duration atLeast) {
        return provider.lock(configuration("job", atMost, atLeast)).orElseThrow();
    }

    private void run(String name, Runnable job) {
        new DefaultLockingTaskExecutor(provider).executeWithLock(job, configuration(name, ofMinutes(5), ZERO));
    }

    private boolean isLocked() {
        return !server.holders("app/job").isEmpty();
    }

    private long tokenOf(String name) {
        return server.holders("app/" + name).get(0).token();
    }

    private void assertLease(Duration above, Duration atMost) {
        Duration left = client.statusAsync("app/job", 0).join().holder().orElseThrow().remaining();
        assertTrue(left.compareTo(above) > 0 && left.compareTo(atMost) <= 0, "the lease ends in " + left);
    }

    private long count(Event.Kind kind) {
        return events.stream().filter(event -> event.kind() == kind).count();
    }

    private Throwable causeOfFailure() {
        return assertThrows(LockException.class, () -> lock(ofMinutes(1), ZERO)).getCause();
    }

    @Test
    void onlyAHeldKeySkipsTheJob() {
        FakeServer.Hold other = server.hold("app/job");
        assertTrue(provider.lock(configuration("job", ofMinutes(1), ZERO)).isEmpty());
        other.close();
        server.failNextAcquire(FakeServer.Fault.BUSY);
        assertInstanceOf(ServerBusyException.class, causeOfFailure());
        server.failNextAcquire(FakeServer.Fault.UNKNOWN);
        assertInstanceOf(UnknownOutcomeException.class, causeOfFailure());
        server.setAvailable(false);
        assertInstanceOf(UnavailableException.class, causeOfFailure());
    }

    @Test
    void aLostResponseDoesNotSkipTheNextRun() {
        server.failNextAcquire(FakeServer.Fault.LOST_RESPONSE);
        assertInstanceOf(UnknownOutcomeException.class, causeOfFailure());
        assertTrue(provider.lock(configuration("job", ofMinutes(1), ZERO)).isPresent());
    }

    @Test
    void anInterruptIsAnErrorButDoesNotPreventAnUnlock() {
        SimpleLock lock = lock(ofMinutes(1), ZERO);
        Thread.currentThread().interrupt();
        lock.unlock();
        assertInstanceOf(InterruptedException.class, causeOfFailure());
        assertTrue(Thread.interrupted());
        assertFalse(isLocked());
    }

    @Test
    void anExtensionLengthensOrShortensTheLeaseAndKeepsTheToken() {
        run("job", () -> {
            long token = currentToken();
            LockExtender.extendActiveLock(ofMinutes(30), ofMinutes(20));
            assertLease(ofMinutes(29), ofMinutes(30));
            LockExtender.extendActiveLock(ofMinutes(2), ZERO);
            assertLease(ofMinutes(1), ofMinutes(2));
            assertEquals(List.of(token, token), List.of(currentToken(), tokenOf("job")));
        });
        assertFalse(isLocked());
    }

    @Test
    void anExtensionInAnOutageIsAnErrorAndCanBeRepeated() {
        SimpleLock lock = lock(ofMinutes(1), ZERO);
        server.setAvailable(false);
        assertThrows(LockException.class, () -> lock.extend(ofMinutes(10), ZERO));
        server.setAvailable(true);
        SimpleLock extended = lock.extend(ofMinutes(10), ZERO).orElseThrow();
        assertLease(ofMinutes(9), ofMinutes(10));
        client.close();
        extended.unlock();
        assertFalse(isLocked());
    }

    @Test
    void lockAtLeastForBecomesTheLease() {
        lock(ofMinutes(30), ofMinutes(2)).unlock();
        assertLease(ofMinutes(1), ofMinutes(2));
        client.close();
        assertTrue(isLocked());
    }

    @Test
    void lockAtLeastForMayEqualLockAtMostForAndIsNoLoss() throws Exception {
        long start = System.nanoTime();
        lock(ofSeconds(3), ofSeconds(3)).unlock();
        eventually("the end of the lock", () -> !isLocked());
        assertTrue(System.nanoTime() - start >= ofSeconds(3).toNanos());
        assertEquals(List.of(0L, 1L), List.of(count(Event.Kind.LOST), count(Event.Kind.RELEASED)));
        assertTrue(events.stream().allMatch(event -> event.error().isEmpty()), events::toString);
    }

    @Test
    void aLockCanBeExtendedUntilLockAtMostForEnds() throws Exception {
        long start = System.nanoTime();
        SimpleLock lock = lock(ofSeconds(3), ZERO);
        Thread.sleep(2450); // The conservative expiry is at 2.4 s.
        Optional<SimpleLock> extended = lock.extend(ofMinutes(10), ZERO);
        assumeTrue(System.nanoTime() - start < ofSeconds(3).toNanos(), "lockAtMostFor has already ended: the machine is too slow");
        assertTrue(extended.isPresent());
        assertLease(ofMinutes(9), ofMinutes(10));
        assertEquals(0, count(Event.Kind.LOST));
    }

    @Test
    void aJobThatOutlivesLockAtMostForIsReportedAndCannotExtend() throws Exception {
        long start = System.nanoTime();
        SimpleLock lock = lock(ofSeconds(1), ofSeconds(1));
        eventually("the loss", () -> count(Event.Kind.LOST) == 1);
        assertTrue(System.nanoTime() - start >= ofSeconds(1).toNanos());
        assertTrue(lock.extend(ofMinutes(1), ZERO).isEmpty());
        lock.unlock();
        eventually("the end of the lock", () -> !isLocked());
    }

    @Test
    void aShortLockAtMostForEndsWithARelease() throws Exception {
        lock(ofMillis(20), ZERO);
        eventually("the release", () -> count(Event.Kind.RELEASED) == 1 && !isLocked());
    }

    @Test
    void anExtensionCancelsTheReleaseOfAShortLock() throws Exception {
        SimpleLock lock = lock(ofMillis(700), ZERO).extend(ofMinutes(1), ZERO).orElseThrow();
        Thread.sleep(1100);
        assertTrue(isLocked());
        lock.unlock();
    }

    @Test
    void aJobThatLostItsLockKeepsItsTokenAndLeavesItsSuccessorAlone() {
        assertThrows(LockExtender.LockCanNotBeExtendedException.class, () -> run("job", () -> {
            long token = tokenOf("job");
            server.expire("app/job");
            server.hold("app/job");
            assertEquals(token, currentToken());
            LockExtender.extendActiveLock(ofMinutes(1), ZERO);
        }));
        assertEquals("other", server.holders("app/job").get(0).name());
        server.expire("app/job");
        SimpleLock lock = lock(ofMinutes(5), ofMinutes(1));
        server.expire("app/job");
        lock.unlock();
        assertFalse(isLocked());
        assertEquals(List.of(2L, 2L), List.of(count(Event.Kind.ACQUIRED), count(Event.Kind.RELEASED)));
    }

    @Test
    void theTokenIsThatOfTheThreadsInnermostJob() {
        run("outer", () -> {
            run("inner", () -> assertEquals(tokenOf("inner"), currentToken()));
            assertEquals(tokenOf("outer"), currentToken());
            CompletableFuture.runAsync(() -> assertThrows(IllegalStateException.class, LoquetLockProvider::currentToken)).join();
            CompletableFuture.runAsync(lock(ofMinutes(1), ZERO)::unlock).join();
            assertEquals(tokenOf("outer"), currentToken());
        });
    }

    @Test
    void aReenteredJobFindsItsTokenByName() {
        run("outer", () -> run("inner", () -> run("outer", () -> {
            assertEquals(List.of(tokenOf("outer"), tokenOf("inner")), List.of(currentToken("outer"), currentToken("inner")));
            assertThrows(IllegalStateException.class, () -> currentToken("other"));
        })));
    }

    @Test
    void aThreadKeepsNoTokenOfAnUnlockedOrDroppedLock() throws Exception {
        CompletableFuture.runAsync(() -> {
            run("unlocked", () -> { });
            lock(ofMinutes(1), ZERO);
            System.gc();
            assertThrows(IllegalStateException.class, LoquetLockProvider::currentToken);
        }, task -> new Thread(task).start()).get();
    }

    @Test
    void keepAliveExtendsFromAnotherThread() throws Exception {
        KeepAliveTimer timer = new KeepAliveTimer();
        try {
            SimpleLock lock = new KeepAliveLockProvider(provider, timer).lock(configuration("job", ofMinutes(5), ZERO)).orElseThrow();
            for (int renewals : List.of(1, 2)) {
                CompletableFuture.runAsync(timer::extendNow).join();
                eventually(renewals + " renewals", () -> count(Event.Kind.RENEWED) == renewals);
            }
            assertEquals(tokenOf("job"), currentToken());
            lock.unlock();
            assertFalse(isLocked());
        } finally {
            timer.shutdownNow();
        }
    }
}
