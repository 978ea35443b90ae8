package loquet.internal.io;

import static loquet.Support.awaitCounts;
import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.locks.AbstractQueuedSynchronizer;
import java.util.concurrent.locks.LockSupport;
import loquet.ClientClosedException;
import loquet.LockOptions;
import loquet.LoquetClient;
import loquet.LoquetLock;
import loquet.Support.Background;
import loquet.UnknownOutcomeException;
import loquet.internal.core.Close;
import loquet.testing.FakeServer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests that work which is left to the poller gets done, even if the crowd never continues, like virtual threads without a carrier. */
class CrowdTest {
    private static final int CROWD = 100;
    private static final LockOptions PATIENT = LockOptions.defaults().withWait(Duration.ofMinutes(5));

    private final FakeServer server = FakeServer.start();
    private final LoquetClient client = server.client();
    private final Driver driver = Driver.using(server.endpoint()).get(0);

    @BeforeEach
    void gatherACrowd() {
        driver.waking.addAndGet(CROWD);
    }

    @AfterEach
    void stop() {
        server.close();
    }

    /** Makes a call while this thread has the mutex and the selector thread is the poller. Then runs {@code meanwhile} under the mutex. */
    private <T> Background<T> leave(Callable<T> call, Step<T> meanwhile) throws Exception {
        client.lock("held");
        client.lockAsync("held", PATIENT);
        awaitCounts(server.client(), "held", 1, 1);
        CompletableFuture<Background<T>> caller = new CompletableFuture<>();
        try {
            driver.run(() -> {
                try {
                    Background<T> started = Background.start(call);
                    eventually("the caller waits for its result", () -> LockSupport.getBlocker(started.thread()) == driver);
                    caller.complete(started);
                    meanwhile.run(started);
                } catch (Exception e) {
                    throw new IllegalStateException(e);
                }
            });
        } catch (IllegalStateException e) {
            caller.completeExceptionally(e);
        }
        return caller.get();
    }

    private interface Step<T> {
        void run(Background<T> caller) throws Exception;
    }

    private static Throwable failureOf(Background<?> caller) {
        return assertThrows(ExecutionException.class, () -> caller.result().get()).getCause();
    }

    @Test
    void aCallerDoesNotQueueForTheMutex() throws Exception {
        assertTrue(leave(() -> client.lock("job"), caller -> { }).result().get().isHeld());
    }

    @Test
    void anInterruptedCallerKeepsNothing() throws Exception {
        Background<LoquetLock> interrupted = leave(() -> client.lock("job", PATIENT), caller -> {
            caller.thread().interrupt();
            eventually("the caller wants the mutex", () -> LockSupport.getBlocker(caller.thread()) instanceof AbstractQueuedSynchronizer);
        });
        assertInstanceOf(InterruptedException.class, failureOf(interrupted));
        client.lock("job", Duration.ofSeconds(10));
        eventually("the caller has left the crowd", () -> driver.waking.get() == CROWD);
    }

    @Test
    void closingEndsACallThatHasNotStarted() throws Exception {
        Background<LoquetLock> late = leave(() -> client.lock("job"), caller -> new Close(driver.core(), 0).start(driver::stop));
        assertInstanceOf(ClientClosedException.class, failureOf(late));
    }

    @Test
    void anUnexpectedErrorEndsACallThatHasNotStarted() throws Exception {
        Background<LoquetLock> late = leave(() -> client.lock("job"), caller -> {
            throw new IllegalStateException("a defect that the test has planted");
        });
        assertInstanceOf(UnknownOutcomeException.class, failureOf(late));
    }

    @Test
    void aFutureTakesEffectAtOnceAndCompletes() throws Exception {
        LoquetLock lock = client.lockAsync("job", PATIENT).get();
        CompletableFuture<Void> release = lock.releaseAsync();
        assertEquals(Duration.ZERO, lock.remaining());
        release.get();
        assertTrue(client.who("job").isEmpty());
    }
}
