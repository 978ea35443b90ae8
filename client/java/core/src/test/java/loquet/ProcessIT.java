package loquet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests what needs a JVM of its own. */
class ProcessIT {
    @TempDir
    private Path folder;

    /** Returns from main with a held lock, a wait, an observer and a blocked callback. */
    static final class Abandoning {
        public static void main(String[] arguments) throws Exception {
            LoquetClient client = LoquetClient.create();
            client.lock("job");
            client.lockAsync("job", LockOptions.defaults().withWait(Duration.ofDays(1)));
            client.election("job").observe().forEachAsync(state -> { });
            System.out.print(client.who("job").orElseThrow().name().replaceFirst(".*/\\d+ ", ""));
        }
    }

    /** Closes its client, and waits for the client's threads to end. */
    static final class Closing {
        public static void main(String[] arguments) throws Exception {
            try (LoquetClient client = LoquetClient.create()) {
                client.lockAsync("job", LockOptions.defaults()).get().releaseAsync().get();
            }
            for (Thread thread : Thread.getAllStackTraces().keySet()) {
                if (thread.getName().startsWith("loquet")) {
                    thread.join();
                }
            }
            System.out.print("ended");
        }
    }

    /** With a single carrier thread, a waiter that pinned or blocked it would keep the holder from ever releasing. */
    static final class Virtual {
        private static int count;

        public static void main(String[] arguments) throws Exception {
            ExecutorService threads = (ExecutorService) Executors.class.getMethod("newVirtualThreadPerTaskExecutor").invoke(null);
            LoquetClient client = LoquetClient.create();
            List<Callable<Object>> tasks = new ArrayList<>();
            tasks.add(() -> awaitHolders(client, 1));
            for (int i = 0; i < 300; i++) {
                tasks.add(() -> increment(client));
            }
            tasks.add(() -> client.lock("done"));
            for (Future<Object> task : threads.invokeAll(tasks)) {
                task.get();
            }
            System.out.print(count);
        }

        private static KeyState awaitHolders(LoquetClient client, int holders) throws InterruptedException {
            try (Observation observation = client.election("done").observe()) {
                KeyState state = observation.next();
                return state.holders() == holders ? state : observation.next();
            }
        }

        private static Object increment(LoquetClient client) throws InterruptedException {
            try (LoquetLock lock = client.lock("counter", Duration.ofMinutes(1))) {
                int before = count;
                lock.awaitLoss(Duration.ofNanos(100_000));
                count = before + 1;
                return lock;
            }
        }
    }

    /** Returns the launcher of the oldest JDK with virtual threads, since monitors pin them only before version 24. */
    private static Optional<String> javaWithVirtualThreads() throws IOException {
        Path jdks = Path.of("/usr/lib/jvm");
        if (Runtime.version().feature() >= 21 || !Files.isDirectory(jdks)) {
            return Optional.of(Support.JAVA).filter(unused -> Runtime.version().feature() >= 21);
        }
        try (Stream<Path> homes = Files.list(jdks)) {
            return homes.filter(home -> home.getFileName().toString().matches("[a-z]+-(2[1-9]|[3-9]\\d)\\b.*"))
                    .map(home -> home.resolve("bin/java")).filter(Files::isExecutable).map(Path::toString).sorted().findFirst();
        }
    }

    private String run(String java, Class<?> program) throws Exception {
        try (RealServer server = new RealServer()) {
            return Support.run(folder, Map.of("LOQUET_ENDPOINTS", server.endpoint()), java, "-XX:TieredStopAtLevel=1",
                    "-Djdk.virtualThreadScheduler.parallelism=1", "-Djdk.virtualThreadScheduler.maxPoolSize=1",
                    "-Djdk.tracePinnedThreads=short", "-cp", System.getProperty("java.class.path"), program.getName());
        }
    }

    @Test
    void anOpenClientDoesNotKeepTheJvmAlive() throws Exception {
        assertEquals(Abandoning.class.getName(), run(Support.JAVA, Abandoning.class));
    }

    @Test
    void aClosedClientLeavesNoThread() throws Exception {
        assertEquals("ended", run(Support.JAVA, Closing.class));
    }

    @Test
    void virtualThreadsAreNotPinned() throws Exception {
        Optional<String> java = javaWithVirtualThreads();
        assumeTrue(java.isPresent(), "needs a JDK 21 or later in /usr/lib/jvm");
        assertEquals("300", run(java.get(), Virtual.class));
    }
}
