package loquet;

import static loquet.Support.PATIENT;
import static loquet.Support.assertContains;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.stream.IntStream;
import loquet.testing.FakeServer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests pools and token checks against a real server and the test double. The conformance suite covers the wire. */
class PoolsIT {
    private static final LockOptions GPUS = LockOptions.defaults().withPool(List.of("gpu0", "gpu1", "gpu2"));
    private static final TokenCheck NOT_HELD = new TokenCheck(false, Duration.ZERO, OptionalInt.empty());

    private final FakeServer fake = FakeServer.start();
    private RealServer real;

    private LoquetClient client(String server) throws Exception {
        if (server.equals("fake")) {
            return fake.client();
        }
        real = new RealServer();
        return real.client("tester");
    }

    @AfterEach
    void stop() throws Exception {
        fake.close();
        if (real != null) {
            real.close();
        }
    }

    private static String place(LoquetLock lock) {
        return lock.slot().orElse(-1) + " " + lock.item().orElse("-");
    }

    @ParameterizedTest
    @ValueSource(strings = {"real", "fake"})
    void everyFormOfAcquireGetsTheLowestFreeSlot(String server) throws Exception {
        LoquetClient client = client(server);
        List<LoquetLock> locks = List.of(client.lock("k", GPUS), client.lockAsync("k", GPUS).join(),
                client.tryLockAsync("k", GPUS).join().orElseThrow());
        assertEquals(Optional.empty(), client.tryLock("k", GPUS));
        CompletableFuture<String> waiter = client.withLockAsync("k", GPUS.withWait(Support.TIMEOUT),
                lock -> CompletableFuture.completedFuture(place(lock)));
        Support.awaitCounts(client, "k", 3, 1);
        locks.get(2).release();
        assertEquals("2 gpu2", waiter.join());
        locks.get(0).release();
        assertEquals("0 gpu0", place(client.tryLock("k", GPUS).orElseThrow()));
        assertEquals(List.of("0 gpu0", "1 gpu1", "2 gpu2"), locks.stream().map(PoolsIT::place).toList());
    }

    @ParameterizedTest
    @ValueSource(strings = {"real", "fake"})
    void aSizeHasNoItemsAndOtherHoldersHaveNoSlot(String server) throws Exception {
        LoquetClient client = client(server);
        LockOptions two = LockOptions.defaults().withPool(2);
        assertEquals("-1 -", place(client.lock("k", PATIENT.withLimit(2))));
        LoquetLock pooled = client.lock("k", two);
        assertEquals("0 -", place(pooled));
        assertEquals(Optional.empty(), client.tryLock("k", two));
        assertEquals("-1 -", place(client.adopt("k", pooled.token(), two)));
    }

    @ParameterizedTest
    @ValueSource(strings = {"real", "fake"})
    void aWaiterOrHolderWithAnotherPoolIsAFinalError(String server) throws Exception {
        LoquetClient client = client(server);
        LoquetLock plain = client.lock("k");
        CompletableFuture<LoquetLock> waiter = client.lockAsync("k", GPUS.withWait(Support.TIMEOUT));
        Support.awaitCounts(client, "k", 1, 1);
        LockOptions reversed = PATIENT.withPool(List.of("gpu2", "gpu1", "gpu0"));
        InvalidRequestException error = assertThrows(PoolMismatchException.class, () -> client.tryLock("k", reversed));
        assertContains("other clients of 'k' use a different list", error.getMessage());
        assertEquals(Optional.of("k"), error.key());
        plain.release();
        try (LoquetLock lock = waiter.join()) {
            assertEquals("0 gpu0", place(lock));
            CompletableFuture<LoquetLock> refused = client.lockAsync("k", PATIENT.withPool(3));
            assertInstanceOf(PoolMismatchException.class, assertThrows(CompletionException.class, refused::join).getCause());
        }
        assertEquals("0 gpu2", place(client.lock("k", reversed)));
    }

    @ParameterizedTest
    @ValueSource(strings = {"real", "fake"})
    void theLargestListAndCountFitTheBuffers(String server) throws Exception {
        LoquetClient client = client(server);
        List<String> items = IntStream.range(0, 64).mapToObj(slot -> String.format("%255s", slot)).toList();
        LockOptions all = LockOptions.defaults().withCount(64).withPool(items).withValue("v".repeat(1024));
        LoquetLock lock = client.lock("k".repeat(1024), all);
        assertEquals(items, lock.items());
        assertEquals(lock.slots(), client.detailsAsync(lock.key(), 0).join().slots());
        LockHeldException error = assertThrows(LockHeldException.class, () -> client.lock(lock.key(), all));
        assertEquals(items, client.details(lock.key(), 0).items());
        assertEquals(error.holder(), error.details().flatMap(details -> details.status().holder()));
    }

    @ParameterizedTest
    @ValueSource(strings = {"real", "fake"})
    void aCheckFollowsTheHolder(String server) throws Exception {
        LoquetClient client = client(server);
        LoquetLock plain = client.lock("k", PATIENT.withLimit(3).withLease(Duration.ofSeconds(100)));
        LoquetLock pooled = client.lock("k", GPUS);
        TokenCheck check = client.check("k", plain.token());
        assertTrue(check.held() && check.slot().isEmpty(), check::toString);
        assertTrue(check.remaining().toMillis() > 0 && check.remaining().toMillis() <= 90_000, check::toString);
        assertEquals(OptionalInt.of(0), client.checkAsync("k", pooled.token()).join().slot());
        plain.release();
        assertEquals(NOT_HELD, client.check("k", plain.token()));
        assertEquals(NOT_HELD, client.checkAsync("other", pooled.token()).join());
        assertEquals(NOT_HELD, client.check("k", -1));
        client.close();
        assertThrows(ClientClosedException.class, () -> client.check("k", pooled.token()));
    }

    @Test
    void theControlsOfTheDoubleApplyToPoolsAndChecks() throws Exception {
        LoquetClient client = fake.client();
        fake.failNextAcquire(FakeServer.Fault.LOST_RESPONSE);
        LoquetLock lock = client.lock("k", GPUS.withWait(Support.TIMEOUT));
        assertEquals("0 gpu0", place(lock));
        assertEquals(1, fake.expire("k"));
        assertFalse(client.check("k", lock.token()).held());
        assertTrue(client.check("k", fake.hold("k").token()).held());
    }
}
