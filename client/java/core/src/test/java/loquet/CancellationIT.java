package loquet;

import static loquet.Support.PATIENT;
import static loquet.Support.awaitCounts;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import loquet.Support.Background;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Interruption, cancellation and orTimeout must leak neither a waiter nor a lock. A leaked lock would be renewed forever. */
class CancellationIT {
    private static final int ROUNDS = 60;

    private record Call(Future<? extends LockHandle> result, Runnable stop) {
    }

    private final RealServer server = new RealServer();
    private final LoquetClient client = server.client("caller");
    private final LoquetClient other = server.client("other");

    CancellationIT() throws Exception {
    }

    @AfterEach
    void stop() throws Exception {
        server.close();
    }

    private Call start(String what, String how) {
        List<String> keys = List.of("first", "job");
        if (how.equals("interrupt")) {
            Background<LockHandle> call = Background.start(() -> what.equals("lock") ? client.lock("job", PATIENT)
                    : what.equals("set") ? client.lockAll(keys, PATIENT) : client.election("job").campaign("me"));
            return new Call(call.result(), call.thread()::interrupt);
        }
        CompletableFuture<? extends LockHandle> future = what.equals("lock") ? client.lockAsync("job", PATIENT)
                : what.equals("set") ? client.lockAllAsync(keys, PATIENT) : client.election("job").campaignAsync("me");
        return new Call(future, how.equals("cancel") ? () -> future.cancel(false) : () -> future.orTimeout(1, TimeUnit.NANOSECONDS));
    }

    /** Returns whether the call won the lock, which must then be intact. */
    private static boolean finish(Call call) throws InterruptedException {
        try {
            call.result.get().release();
            return true;
        } catch (CancellationException e) {
            return false;
        } catch (ExecutionException e) {
            assertTrue(e.getCause() instanceof InterruptedException || e.getCause() instanceof TimeoutException, e::toString);
            return false;
        }
    }

    @ParameterizedTest
    @CsvSource({"lock,interrupt", "lock,cancel", "lock,timeout", "set,interrupt", "set,cancel", "campaign,interrupt", "campaign,timeout"})
    void aCallThatIsStoppedAroundItsGrantLeaksNothing(String what, String how) throws Exception {
        Random random = Support.random();
        double delayNanos = 200_000;
        int wins = 0;
        for (int round = 0; round < ROUNDS; round++) {
            LoquetLock blocker = other.lock("job");
            Call call = start(what, how);
            awaitCounts(other, "job", 1, 1);
            if (round == 0) {
                call.stop.run();
                awaitCounts(other, "job", 1, 0);
            }
            CompletableFuture<Void> released = blocker.releaseAsync();
            LockSupport.parkNanos((long) (delayNanos * random.nextDouble(0.5, 1.5)));
            call.stop.run();
            boolean won = finish(call);
            delayNanos *= won ? 0.7 : 1.4; // Converge on the moment of the grant, however fast this machine is.
            wins += won ? 1 : 0;
            released.get();
            awaitCounts(other, "job", 0, 0);
            awaitCounts(other, "first", 0, 0);
        }
        assertTrue(wins > 0 && wins < ROUNDS, wins + " wins");
    }

    @Test
    void aBlockedContinuationDoesNotDelayTheWithdrawal() throws Exception {
        other.lock("job");
        CompletableFuture<Void> gate = new CompletableFuture<>();
        CompletableFuture<LoquetLock> future = client.lockAsync("job", PATIENT.withWait(Duration.ofHours(1)));
        future.whenComplete((lock, error) -> gate.join());
        awaitCounts(other, "job", 1, 1);
        Background.start(() -> future.cancel(true));
        awaitCounts(other, "job", 1, 0);
        gate.complete(null);
    }

    @Test
    void anInterruptedThreadCanRenewAndReleaseButNotAcquire() throws Exception {
        LoquetLock lock = client.lock("job");
        Thread.currentThread().interrupt();
        lock.renew();
        lock.release();
        assertThrows(InterruptedException.class, () -> client.lock("job"));
        assertEquals(Optional.empty(), client.who("job"));
    }

    @Test
    void cancelingAReleaseDoesNotStopIt() throws Exception {
        client.lock("job").releaseAsync().cancel(true);
        assertInstanceOf(LoquetLock.class, other.lock("job", Duration.ofSeconds(20)));
    }

    @Test
    void aCanceledReleaseIsStillReported() throws Exception {
        Semaphore releases = new Semaphore(0);
        LoquetClient hooked = server.open(Support.builder()
                .onEvent(event -> releases.release(event.kind() == Event.Kind.RELEASED ? 1 : 0)));
        for (int round = 0; round < 20; round++) {
            hooked.lock("job").releaseAsync().cancel(true);
            assertTrue(releases.tryAcquire(20, TimeUnit.SECONDS));
        }
    }

    @Test
    void aFailedReleaseCompletesWithItsExceptionLikeOtherFutures() throws Exception {
        LoquetLock lock = client.lock("job");
        other.adopt("job", lock.token(), LockOptions.defaults()).release();
        assertInstanceOf(LockLostException.class, lock.releaseAsync().handle((unused, error) -> error).get());
    }
}
