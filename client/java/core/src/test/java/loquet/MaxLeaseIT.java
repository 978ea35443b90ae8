package loquet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.Test;

/** Tests the search for max_lease against real servers. */
class MaxLeaseIT {
    @Test
    void everyLimitIsFoundExactly() throws Exception {
        for (int seconds : List.of(1, 255, 256, 3599, 3600, 3601, 86_400)) {
            try (RealServer server = new RealServer("--max-lease", seconds + "s")) {
                assertEquals(Duration.ofSeconds(seconds), server.client("asker").maxLeaseAsync("job").get());
            }
        }
    }

    @Test
    void aFailureIsNotALimit() throws Exception {
        try (RealServer server = new RealServer()) {
            LoquetClient client = server.client("asker");
            client.close();
            ExecutionException failure = assertThrows(ExecutionException.class, client.maxLeaseAsync("job")::get);
            assertInstanceOf(ClientClosedException.class, failure.getCause());
        }
    }
}
