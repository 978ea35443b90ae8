package loquet.shedlock;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import loquet.LoquetClient;
import loquet.RealServer;
import loquet.Support;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.test.support.AbstractExtensibleLockProviderIntegrationTest;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;

/** Runs all of ShedLock's tests for extensible providers against a real server. Only the check for an unlocked key is more patient. */
class ShedLockSuiteIT extends AbstractExtensibleLockProviderIntegrationTest {
    private static final Duration RELEASE_MAX = Duration.ofMillis(500);

    private static RealServer server;
    private static LoquetClient client;

    @BeforeAll
    static void start() throws Exception {
        server = new RealServer();
        client = server.client("suite");
    }

    @AfterAll
    static void stop() throws Exception {
        server.close();
    }

    @Override
    protected ExtensibleLockProvider getLockProvider() {
        return new LoquetLockProvider(client);
    }

    /** The suite allows 50 ms for a release by the timer, which a busy machine can miss. The expiry of a 1 s lease comes later. */
    @Override
    protected void assertUnlocked(String name) {
        long start = System.nanoTime();
        assertDoesNotThrow(() -> Support.awaitCounts(client, "shedlock/" + name, 0, 0));
        Duration took = Duration.ofNanos(System.nanoTime() - start);
        assertTrue(took.compareTo(RELEASE_MAX) < 0, "the key was free only after " + took);
    }

    @Override
    protected void assertLocked(String name) {
        assertEquals(1, assertDoesNotThrow(() -> client.status("shedlock/" + name, 0)).holders());
    }
}
