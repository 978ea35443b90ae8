package loquet;

import static loquet.Support.PATIENT;
import static loquet.Support.TIMEOUT;
import static loquet.Support.assertContains;
import static loquet.Support.awaitCounts;
import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.logging.Logger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests the public API against a real server. */
class ClientIT {
    private final RealServer server = new RealServer("--max-lease", "24h", "--max-waiters-per-key", "2");
    private final LoquetClient client = server.client("first");
    private final LoquetClient other = server.client("second");

    ClientIT() throws Exception {
    }

    @AfterEach
    void stop() throws Exception {
        server.close();
    }

    private void takeAway(String key, long token) throws InterruptedException {
        other.adopt(key, token, LockOptions.defaults()).release();
    }

    @Test
    void aDelayedReleaseComesLaterAndIsNoLoss() throws Exception {
        LoquetLock lock = client.lock("job", LockOptions.defaults().withLease(Duration.ofHours(1)));
        long start = System.nanoTime();
        lock.releaseAfter(Duration.ofMillis(300));
        lock.close();
        assertFalse(lock.isHeld());
        awaitCounts(other, "job", 0, 0);
        assertTrue(System.nanoTime() - start >= 300_000_000);
        assertFalse(lock.awaitLoss(Duration.ZERO));
    }

    /** Java 17 cannot replace its resolver, so the exception comes from a property that every lookup reads. */
    @Test
    void aResolverThatThrowsFailsOnlyTheCallsOfThatTime() throws Exception {
        Properties real = System.getProperties();
        System.setProperties(new Properties(real) {
            private static final long serialVersionUID = 1;

            @Override
            public String getProperty(String name) {
                if ("jdk.net.hosts.file".equals(name)) {
                    throw new IllegalStateException("no network");
                }
                return super.getProperty(name);
            }
        });
        try (LoquetClient byName = Support.builder().endpoints(server.endpoint().replace("127.0.0.1", "localhost")).build()) {
            assertContains("no network", assertThrows(UnavailableException.class, () -> byName.lock("job")).getMessage());
            System.setProperties(real);
            byName.lock("job", PATIENT).release();
        } finally {
            System.setProperties(real);
        }
    }

    @Test
    void heldBusyAndUnavailableAreDistinct() throws Exception {
        client.lock("job");
        LockHeldException held = assertThrows(LockHeldException.class, () -> other.lock("job"));
        assertEquals("first", held.holder().orElseThrow().name());
        assertEquals(Optional.of("job"), held.key());
        assertContains("heldBusyAndUnavailableAreDistinct", List.of(held.getStackTrace()).toString());
        assertContains("not reentrant", assertThrows(LockHeldException.class, () -> client.lock("job")).getMessage());
        assertEquals(Optional.empty(), other.tryLockAsync("job", LockOptions.defaults()).get());

        CompletableFuture<LoquetLock> waiter = other.lockAsync("job", PATIENT);
        other.lockAsync("job", PATIENT);
        awaitCounts(client, "job", 1, 2);
        assertThrows(ServerBusyException.class, () -> other.tryLock("job", PATIENT));

        server.kill();
        assertThrows(UnavailableException.class, () -> server.client("third").tryLock("job"));
        assertFalse(waiter.isDone());
    }

    @Test
    void aWaitThatEndsAfterItsServerWasKilledIsUnknown() throws Exception {
        client.lock("job");
        CompletableFuture<LoquetLock> waiter = other.lockAsync("job", PATIENT.withWait(Duration.ofSeconds(2)));
        awaitCounts(client, "job", 1, 1);
        server.kill();
        assertInstanceOf(UnknownOutcomeException.class, assertThrows(ExecutionException.class, waiter::get).getCause());
    }

    @Test
    void aLockWithoutRenewalIsExtendedAndShortened() throws Exception {
        LoquetLock lock = client.lock("job", LockOptions.defaults().withLease(Duration.ofDays(1)).withAutoRenew(false));
        assertTrue(other.who("job").orElseThrow().remaining().toHours() >= 23);
        lock.renew(Duration.ofMinutes(1));
        assertTrue(other.who("job").orElseThrow().remaining().toSeconds() <= 60 && lock.remaining().toSeconds() < 54);
        lock.renewAsync(Duration.ofHours(2)).get();
        assertTrue(other.who("job").orElseThrow().remaining().toMinutes() >= 119);
        lock.renew(Duration.ofSeconds(2));
        assertTrue(lock.awaitLoss(TIMEOUT));
        assertFalse(assertThrows(LockLostException.class, lock::check).isCertain());
    }

    @Test
    void aDetachedLockCanBeAdopted() throws Exception {
        LoquetLock lock = client.lock("job", LockOptions.defaults().withAutoRenew(false));
        lock.detach();
        lock.close();
        assertFalse(lock.isHeld());
        other.adoptAsync("job", lock.token(), LockOptions.defaults()).get().release();
    }

    @Test
    void aLateDetachOrDelayedReleaseLeavesTheKeyLocked() throws Exception {
        for (Consumer<LoquetLock> end : List.<Consumer<LoquetLock>>of(LoquetLock::detach, lock -> lock.releaseAfter(Duration.ofHours(1)))) {
            LoquetLock lock = client.lock("job", LockOptions.defaults().withLease(Duration.ofSeconds(1)).withAutoRenew(false));
            LoquetLock adopted = other.adopt("job", lock.token(), LockOptions.defaults());
            assertTrue(lock.awaitLoss(TIMEOUT));
            assertThrows(LockLostException.class, () -> end.accept(lock));
            lock.close();
            assertTrue(client.who("job").isPresent()); // A release would precede this query on the connection.
            adopted.release();
        }
    }

    @Test
    void aLossIsReportedToEveryCallbackAndOnceByClose() throws Exception {
        LoquetLock lock = client.lock("job", LockOptions.defaults().withLease(Duration.ofHours(1)));
        CompletableFuture<LockLostException> early = new CompletableFuture<>();
        lock.onLost(early::complete);
        takeAway("job", lock.token());
        assertTrue(lock.awaitLoss(Duration.ofSeconds(50)), "only early notice can report this before the first renewal");
        CompletableFuture<LockLostException> late = new CompletableFuture<>();
        lock.onLost(late::complete);
        assertTrue(early.get().isCertain() && late.get().isCertain());
        assertEquals(Duration.ZERO, lock.remaining());
        assertThrows(LockLostException.class, lock::close);
        lock.close();
    }

    @Test
    void aSetIsLostWithOneKeyAndKeepsTheOthersUntilItIsClosed() throws Exception {
        LockSet set = client.lockAllAsync(List.of("\ud83d\udd12", "\uff21", "a", "a"), PATIENT).get();
        assertEquals(List.of("a", "\uff21", "\ud83d\udd12"), List.copyOf(set.tokens().keySet()));
        takeAway("\uff21", set.token("\uff21"));
        assertTrue(set.awaitLoss(TIMEOUT));
        assertTrue(other.who("a").isPresent());
        assertEquals(Optional.of("\uff21"), assertThrows(LockLostException.class, set::close).key());
        awaitCounts(other, "a", 0, 0);
    }

    @Test
    void blockedApplicationCodeDelaysNeitherRenewalsNorOtherCallbacks() throws Exception {
        CompletableFuture<Void> gate = new CompletableFuture<>();
        AtomicInteger blocked = new AtomicInteger();
        Runnable block = () -> {
            blocked.incrementAndGet();
            gate.join();
        };
        LoquetClient stuck = server.open(Support.builder().onEvent(event -> {
            if (event.kind() == Event.Kind.CONNECTED) {
                block.run();
            }
        }));
        LoquetLock kept = stuck.lock("kept", LockOptions.defaults().withLease(Duration.ofSeconds(3)));
        stuck.lock("lost", LockOptions.defaults().withLease(Duration.ofSeconds(2)).withAutoRenew(false)).onLost(loss -> block.run());
        LoquetLock first = other.lock("continued");
        stuck.lockAsync("continued", PATIENT).thenRun(block);
        first.release();
        eventually("all three are blocked", () -> blocked.get() == 3);
        assertFalse(kept.awaitLoss(Duration.ofSeconds(3)));
        kept.releaseAsync().get();
        gate.complete(null);
    }

    @Test
    void theHookSeesEachCallInItsThreadAndMayFail() throws Exception {
        List<Event> events = new CopyOnWriteArrayList<>();
        Thread caller = Thread.currentThread();
        LoquetClient hooked = server.open(Support.builder().onEvent(event -> {
            if (Thread.currentThread() == caller) {
                events.add(event);
            }
            if (event.kind() == Event.Kind.RELEASED) {
                throw new IllegalStateException("a deliberate failure of the hook");
            }
        }));
        LoquetLock lock = hooked.lock("job");
        hooked.tryLock("job");
        lock.release();
        lock.release();
        assertEquals("[ACQUIRED, ACQUIRE_FAILED, RELEASED]", events.stream().map(Event::kind).toList().toString());
        assertEquals(lock.token(), events.get(0).token().orElseThrow());
        assertEquals(Optional.of(server.endpoint()), events.get(0).server());
        assertInstanceOf(LockHeldException.class, events.get(1).error().orElseThrow());
        assertFalse(events.get(0).toString().contains(Long.toString(lock.token())));
    }

    @Test
    void closingEndsCallsLosesLocksAndLimitsTheLog() throws Exception {
        List<String> messages = new CopyOnWriteArrayList<>();
        Logger logger = Logger.getLogger("loquet");
        logger.setFilter(message -> !message.getMessage().contains("'many") || !messages.add(message.getMessage()));
        LoquetLock lock = client.lock("many");
        for (int i = 0; i < 15; i++) {
            client.lock("many" + i);
        }
        CompletableFuture<LoquetLock> waiter = client.lockAsync("many", PATIENT);
        awaitCounts(other, "many", 1, 1);
        client.close();
        client.close();
        assertInstanceOf(ClientClosedException.class, assertThrows(ExecutionException.class, waiter::get).getCause());
        assertContains("the client was closed", assertThrows(LockLostException.class, lock::check).getMessage());
        assertThrows(ClientClosedException.class, () -> client.lock("new", PATIENT));
        assertThrows(ClientClosedException.class, () -> client.who("new"));
        assertThrows(ClientClosedException.class, () -> client.election("new").observe().next());
        awaitCounts(other, "many", 1, 0);
        eventually("the last message", () -> messages.stream().anyMatch(message -> message.contains("suppressed")));
        assertEquals(10, messages.size());
        logger.setFilter(null);
    }
}
