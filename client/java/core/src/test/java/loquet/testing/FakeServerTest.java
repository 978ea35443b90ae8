package loquet.testing;

import static loquet.Support.PATIENT;
import static loquet.Support.assertContains;
import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import loquet.InvalidRequestException;
import loquet.LockHeldException;
import loquet.LockOptions;
import loquet.LockSet;
import loquet.LoquetClient;
import loquet.LoquetLock;
import loquet.Observation;
import loquet.PoolMismatchException;
import loquet.ServerBusyException;
import loquet.UnavailableException;
import loquet.UnknownOutcomeException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests the controls that a real server lacks. */
class FakeServerTest {
    private final FakeServer server = FakeServer.start(Duration.ofMinutes(10));
    private final LoquetClient client = server.client();

    @AfterEach
    void stop() {
        server.close();
    }

    @Test
    void aHoldBlocksTheKeyUntilItIsClosed() throws Exception {
        FakeServer.Hold hold = server.hold("job", "cron", 1, "v");
        assertEquals(List.of(new FakeServer.Grant("cron", hold.token(), 1, "v")), server.holders("job"));
        assertThrows(LockHeldException.class, () -> server.hold("job"));
        CompletableFuture<LoquetLock> waiter = client.lockAsync("job", PATIENT);
        eventually("the waiter", () -> server.waiters("job") == 1);
        hold.close();
        assertTrue(waiter.get().token() > hold.token());
    }

    @Test
    void aLongNameKeepsItsLastWord() throws Exception {
        server.hold("job", "a".repeat(190) + " UTC+0100", 1, "");
        assertEquals("a".repeat(181) + " UTC+0100", client.who("job").orElseThrow().name());
    }

    @Test
    void aSetTakesNoKeyBehindAHeldOneAndSurvivesALostResponse() throws Exception {
        List<String> keys = List.of("a", "b", "c");
        FakeServer.Hold hold = server.hold("b");
        server.failNextAcquire(FakeServer.Fault.LOST_RESPONSE);
        CompletableFuture<LockSet> set = client.lockAllAsync(keys, PATIENT);
        eventually("the waiter", () -> server.waiters("b") == 1);
        assertEquals(List.of(1, 1, 0), keys.stream().map(key -> server.holders(key).size()).toList());
        hold.close();
        set.get().release();
        assertEquals(List.of(0, 0, 0), keys.stream().map(key -> server.holders(key).size()).toList());
    }

    @Test
    void aHeldSlotIsTakenUntilItIsClosed() throws Exception {
        List<String> items = List.of("gpu0", "gpu1");
        LockOptions gpus = LockOptions.defaults().withPool(items);
        FakeServer.Hold hold = server.holdSlot("gpus", items);
        assertEquals(OptionalInt.of(0), hold.slot());
        assertEquals(Optional.of("gpu0"), hold.item());
        assertEquals(Optional.of("gpu1"), client.lock("gpus", gpus).item());
        assertThrows(LockHeldException.class, () -> server.holdSlot("gpus", items));
        assertThrows(PoolMismatchException.class, () -> server.holdSlot("gpus", 2));
        assertThrows(InvalidRequestException.class, () -> server.holdSlot("gpus", List.of("a", "a")));
        hold.close();
        assertEquals(Optional.of("gpu0"), client.lock("gpus", gpus).item());
    }

    @Test
    void onlyAHoldInAPoolHasASlotOrAnItem() {
        server.holdSlot("ids", 3);
        FakeServer.Hold second = server.holdSlot("ids", 3);
        FakeServer.Hold plain = server.hold("ids", "cron", 3, "");
        assertEquals(OptionalInt.of(1), second.slot());
        assertTrue(second.item().isEmpty() && plain.slot().isEmpty() && plain.item().isEmpty());
    }

    @Test
    void holdersKnowOfAForcedReleaseAtOnce() throws Exception {
        LockOptions shared = LockOptions.defaults().withLimit(2);
        LoquetLock first = client.lock("job", shared);
        LoquetLock second = server.client().lock("job", shared.withAutoRenew(false));
        assertEquals(2, server.forceRelease("job"));
        assertTrue(first.awaitLoss(Duration.ZERO));
        assertFalse(second.isHeld());
        assertEquals(0, server.expire("job"));
    }

    @Test
    void leasesAndWaitsEndInRealTime() throws Exception {
        client.lock("job", LockOptions.defaults().withLease(Duration.ofSeconds(2)).withAutoRenew(false));
        assertTrue(client.tryLock("job", PATIENT.withWait(Duration.ofMillis(300))).isEmpty());
        client.lock("job", PATIENT);
    }

    @Test
    void anOutageIsUnavailableAndLocksWaitsAndObserversOutlastIt() throws Exception {
        LoquetLock lock = client.lock("job");
        CompletableFuture<LoquetLock> waiter = client.lockAsync("job", PATIENT.withValue("next"));
        Observation observation = client.election("job").observe();
        observation.next();
        server.setAvailable(false);
        assertThrows(UnavailableException.class, () -> client.tryLock("other"));
        server.setAvailable(true);
        client.lock("other");
        eventually("the waiter", () -> server.waiters("job") == 1);
        lock.release();
        waiter.get();
        assertEquals("next", observation.next().leader().orElseThrow().valueAsString());
    }

    @Test
    void injectedFaultsGrantNothing() throws Exception {
        server.failNextAcquire(FakeServer.Fault.BUSY);
        server.failNextAcquire(FakeServer.Fault.UNKNOWN);
        assertThrows(ServerBusyException.class, () -> client.lock("job"));
        assertThrows(UnknownOutcomeException.class, () -> client.lock("job"));
        client.lock("job");
    }

    @Test
    void eachUnknownFaultEndsOneWaitingCall() throws Exception {
        server.hold("held");
        server.failNextAcquire(FakeServer.Fault.UNKNOWN);
        server.failNextAcquire(FakeServer.Fault.UNKNOWN);
        server.failNextAcquire(FakeServer.Fault.BUSY);
        assertThrows(UnknownOutcomeException.class, () -> client.lock("job", PATIENT));
        assertThrows(UnknownOutcomeException.class, () -> client.lock("held", PATIENT));
        assertThrows(ServerBusyException.class, () -> client.lock("job", PATIENT));
        assertEquals(List.of(), server.holders("job"));
        assertEquals(0, server.waiters("held"));
        client.lock("job", PATIENT);
    }

    @Test
    void aGrantWhoseResponseIsLostIsAbandoned() throws Exception {
        long before = client.lock("other").token();
        server.failNextAcquire(FakeServer.Fault.LOST_RESPONSE);
        LockOptions longLease = LockOptions.defaults().withLease(Duration.ofMinutes(4));
        assertContains("abandoning", assertThrows(UnknownOutcomeException.class, () -> client.lock("job", longLease)).getMessage());
        assertEquals(before + 2, server.client().lock("job", PATIENT).token());
    }

    @Test
    void aWaiterTakesOverAGrantWhoseResponseIsLost() throws Exception {
        FakeServer.Hold hold = server.hold("job");
        server.failNextAcquire(FakeServer.Fault.LOST_RESPONSE);
        CompletableFuture<LoquetLock> first = client.lockAsync("job", PATIENT);
        eventually("the first waiter", () -> server.waiters("job") == 1);
        server.client().lockAsync("job", PATIENT);
        eventually("the second waiter", () -> server.waiters("job") == 2);
        hold.close();
        assertEquals(hold.token() + 2, first.get().token());
        assertEquals(1, server.waiters("job"));
    }

    @Test
    void aLeaseBeyondTheMaximumIsRefusedAndNeverShortened() throws Exception {
        Duration tooLong = Duration.ofMinutes(11);
        assertContains("max_lease",
                assertThrows(InvalidRequestException.class, () -> client.lock("job", PATIENT.withLease(tooLong))).getMessage());
        LoquetLock lock = client.lock("job");
        assertContains("max_lease", assertThrows(InvalidRequestException.class, () -> lock.renew(tooLong)).getMessage());
        assertTrue(lock.isHeld() && lock.remaining().toSeconds() < 30);
    }
}
