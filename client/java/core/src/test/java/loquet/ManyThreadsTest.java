package loquet;

import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import loquet.Support.Background;
import loquet.testing.FakeServer;
import org.junit.jupiter.api.Test;

class ManyThreadsTest {
    private static final int CALLERS = 100;

    /** A timeout in a lock's queue costs time in proportion to the queue. With thousands of callers, that would take all CPU time. */
    @Test
    void callersThatWaitForTheDriverSleepUntilTheirTurn() throws Exception {
        try (FakeServer server = FakeServer.start()) {
            LoquetClient client = server.client();
            Background<Integer> holder = Background.start(() -> {
                client.driver().run(ManyThreadsTest::awaitInterrupt);
                return 0;
            });
            eventually("the driver is occupied", () -> LockSupport.getBlocker(holder.thread()) == ManyThreadsTest.class);
            List<Background<Boolean>> callers = Stream.generate(() -> Background.start(() -> client.who("job").isEmpty()))
                    .limit(CALLERS).toList();
            try {
                eventually("all callers wait", () -> callers.stream().allMatch(each -> LockSupport.getBlocker(each.thread()) != null));
                long timed = callers.stream().filter(each -> each.thread().getState() == Thread.State.TIMED_WAITING).count();
                assertTrue(timed <= 1, timed + " callers wait with a timeout"); // The poller may be one.
            } finally {
                holder.thread().interrupt();
            }
            for (Background<Boolean> caller : callers) {
                assertTrue(caller.result().get());
            }
        }
    }

    private static void awaitInterrupt() {
        while (!Thread.interrupted()) {
            LockSupport.park(ManyThreadsTest.class);
        }
    }
}
