package loquet;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.logging.Logger;
import loquet.testing.FakeServer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the log of a client that a shutdown hook closes. */
class ShutdownLogIT {
    @TempDir
    private Path folder;

    /** Closes its client after java.util.logging has shut down, and ends the JVM at once. */
    static final class Exiting {
        public static void main(String[] arguments) throws Exception {
            LoquetClient client = FakeServer.start().client();
            client.lock("working");
            client.lock("finished").lingerFor(Duration.ofMinutes(1));
            Logger root = Logger.getLogger("");
            assertEquals(1, root.getHandlers().length);
            Runtime.getRuntime().addShutdownHook(new Thread(() -> {
                while (root.getHandlers().length > 0) {
                    Thread.yield();
                }
                client.close();
                Runtime.getRuntime().halt(0);
            }));
        }
    }

    @Test
    void aLossIsLoggedUnlessItIsIgnored() throws Exception {
        String output = Support.run(folder, Map.of(), Support.JAVA, "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"),
                Exiting.class.getName());
        assertEquals(List.of("ERROR loquet: lock 'working' is no longer held: the client was closed"),
                output.lines().filter(line -> line.contains("no longer held")).toList(), output);
    }
}
