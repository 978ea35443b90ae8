package loquet;

import static loquet.Support.assertContains;
import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.lang.ref.Reference;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.logging.Logger;
import loquet.testing.FakeServer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests dropped locks, and callbacks that throw checked exceptions, as those in Kotlin can. */
class CarelessUseTest {
    private static final IOException ERROR = new IOException("deliberate");

    private final FakeServer server = FakeServer.start();
    private final LoquetClient client = server.client();
    private final Logger logger = Logger.getLogger("loquet");
    private final List<String> messages = new CopyOnWriteArrayList<>();

    @BeforeEach
    void captureTheLog() {
        logger.setFilter(message -> !message.getMessage().contains("'careless") || !messages.add(message.getMessage()));
    }

    @AfterEach
    void stop() {
        server.close();
        logger.setFilter(null);
    }

    @Test
    void onlyADroppedLockThatIsRenewedIsALeak() throws Exception {
        LoquetLock kept = client.lock("careless/kept");
        client.lock("careless/released").release();
        client.lock("careless/expiring", LockOptions.defaults().withAutoRenew(false));
        client.lockAllAsync(List.of("careless/a", "careless/b"), LockOptions.defaults()).get();
        client.lock("careless/dropped");
        eventually("the warnings", () -> {
            System.gc();
            Thread.sleep(100);
            return messages.size() >= 2;
        });
        assertEquals(1, server.holders("careless/a").size());
        assertEquals(2, messages.size(), messages::toString);
        assertContains("still renewed (see withMaxHold): 'careless/a', 'careless/b'", messages.toString());
        assertContains("'careless/dropped'", messages.toString());
        Reference.reachabilityFence(kept);
    }

    @Test
    void aHookThatThrowsChangesNothing() throws Exception {
        try (LoquetClient hooked = Support.builder().endpoints(server.endpoint()).onEvent(event -> Support.throwUnchecked(ERROR)).build()) {
            hooked.lock("job").release();
            hooked.lockAsync("job", LockOptions.defaults()).get().releaseAsync().get();
        }
    }

    @Test
    void aListenerThatThrowsFailsItsFuture() {
        CompletableFuture<Void> future = client.election("job").observe().forEachAsync(state -> Support.throwUnchecked(ERROR));
        assertSame(ERROR, assertThrows(ExecutionException.class, future::get).getCause());
    }

    @Test
    void aLossCallbackThatThrowsIsLogged() throws Exception {
        client.lock("careless", LockOptions.defaults().withMaxHold(Duration.ofMillis(1))).onLost(loss -> Support.throwUnchecked(ERROR));
        eventually("the warning", () -> messages.contains("the loss callback failed for 'careless'"));
    }
}
