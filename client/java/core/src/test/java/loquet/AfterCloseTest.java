package loquet;

import static loquet.Support.assertContains;
import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import loquet.testing.FakeServer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests the releases of work that ends after its client was closed. */
class AfterCloseTest {
    private static final LockOptions HOUR = LockOptions.defaults().withLease(Duration.ofHours(1));

    private final FakeServer server = FakeServer.start();
    private final LoquetClient client = server.client();

    @AfterEach
    void stop() {
        server.close();
    }

    private boolean isLocked(String key) {
        return !server.holders(key).isEmpty();
    }

    @Test
    void everyFormOfReleaseFreesItsKey() throws Exception {
        LoquetLock lock = client.lock("lock", HOUR);
        LoquetLock async = client.lock("async", HOUR);
        LockSet set = client.lockAll(List.of("a", "b"), HOUR);
        Leadership leadership = client.election("leader").campaign("");
        client.close();
        List<String> keys = List.of("lock", "async", "a", "b", "leader");
        assertEquals(keys, keys.stream().filter(this::isLocked).toList());
        lock.release();
        lock.release();
        async.releaseAsync().get();
        set.close();
        leadership.resign();
        assertEquals(List.of(), keys.stream().filter(this::isLocked).toList());
        assertThrows(ClientClosedException.class, () -> client.lock("new"));
    }

    @Test
    void aLockThatWasTakenAwayMeanwhileIsReportedAsLost() throws Exception {
        LoquetLock lock = client.lock("job", HOUR);
        client.close();
        server.forceRelease("job");
        assertTrue(assertThrows(LockLostException.class, lock::release).isCertain());
    }

    @Test
    void anEarlierLossIsThrownAfterTheKeyIsFreed() throws Exception {
        LoquetLock lock = client.lock("job", HOUR.withMaxHold(Duration.ofMillis(1)));
        assertTrue(lock.awaitLoss(Support.TIMEOUT));
        client.close();
        assertContains("maximum hold time", assertThrows(LockLostException.class, lock::release).getMessage());
        assertFalse(isLocked("job"));
    }

    @Test
    void aDetachedLockStaysLocked() throws Exception {
        LoquetLock lock = client.lock("job", HOUR);
        client.close();
        assertThrows(LockLostException.class, lock::detach);
        lock.close();
        assertTrue(isLocked("job"));
    }

    @Test
    void aBlockedHookDoesNotProlongAClose() throws Exception {
        CompletableFuture<Void> unblocked = new CompletableFuture<>();
        LoquetClient hooked = server.builder().onEvent(event -> {
            if (event.kind() == Event.Kind.LOST) {
                unblocked.join();
            }
        }).build();
        hooked.lock("job");
        long fastest = Long.MAX_VALUE;
        for (int i = 0; i < 5; i++) {
            long began = System.nanoTime();
            hooked.close(Duration.ofMillis(20));
            fastest = Math.min(fastest, System.nanoTime() - began);
        }
        unblocked.complete(null);
        assertTrue(fastest < 400_000_000, fastest + " ns");
    }

    @Test
    void aDelayedReleaseShortensTheLeaseInCaseTheProcessExits() throws Exception {
        LoquetLock minute = client.lock("minute", HOUR);
        LoquetLock moment = client.lock("moment", HOUR);
        client.close();
        minute.releaseAfter(Duration.ofMinutes(1));
        assertTrue(server.client().who("minute").orElseThrow().remaining().toSeconds() <= 60);
        moment.releaseAfter(Duration.ofMillis(20));
        eventually("the release", () -> !isLocked("moment"));
    }
}
