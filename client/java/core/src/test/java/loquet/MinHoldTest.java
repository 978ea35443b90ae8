package loquet;

import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import loquet.testing.FakeServer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests what the conformance suite cannot show of withKeepAtLeast. */
class MinHoldTest {
    /** Rounding this down to a length that servers keep exact would take off 28 s. */
    private static final Duration HOLD = Duration.ofHours(1);
    private static final LockOptions OPTIONS = LockOptions.defaults().withKeepAtLeast(HOLD).withLease(Duration.ofSeconds(5));

    private final FakeServer server = FakeServer.start();
    private final LoquetClient client = server.client();

    @AfterEach
    void stop() {
        server.close();
    }

    @Test
    void noWayOfEndingALockCutsItsHoldShort() throws Exception {
        client.lock("closed", OPTIONS).close();
        client.lock("detached", OPTIONS).detach();
        client.lock("delayed", OPTIONS).releaseAfter(Duration.ZERO);
        client.lock("lingering", OPTIONS).lingerFor(Duration.ofSeconds(1));
        client.close();
        LoquetClient other = server.client();
        for (String key : List.of("closed", "detached", "delayed", "lingering")) {
            assertTrue(other.who(key).orElseThrow().remaining().compareTo(HOLD.minusSeconds(20)) > 0, key);
        }
    }

    @Test
    void aGrantThatTheCallerNeverGetsIsReleased() throws Exception {
        try (LoquetClient failing = server.builder().onEvent(event -> {
            if (event.kind() == Event.Kind.ACQUIRED) {
                throw new LinkageError();
            }
        }).build()) {
            assertThrows(LinkageError.class, () -> failing.lock("a", OPTIONS));
            assertThrows(LinkageError.class, () -> failing.lockAll(List.of("b", "c"), OPTIONS));
            eventually("the keys are free", () -> List.of("a", "b", "c").stream().allMatch(key -> server.holders(key).isEmpty()));
        }
    }

    @Test
    void anAdoptedLockCannotHaveOne() {
        assertThrows(InvalidRequestException.class, () -> client.adopt("k", 1, OPTIONS));
    }
}
