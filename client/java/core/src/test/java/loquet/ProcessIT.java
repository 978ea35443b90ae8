package loquet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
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
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.logging.Level;
import java.util.logging.Logger;
import java.util.stream.IntStream;
import loquet.internal.io.Driver;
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

    /** Closes its client, releases a lock, and waits for the client's threads to end. */
    static final class Closing {
        public static void main(String[] arguments) throws Exception {
            Logger.getLogger("").setLevel(Level.OFF);
            LoquetLock late;
            try (LoquetClient client = LoquetClient.create()) {
                client.lockAsync("job", LockOptions.defaults()).get().releaseAsync().get();
                late = client.lock("late");
            }
            late.release();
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

    /** A virtual thread heads the queue of the driver's mutex and gets no carrier. A platform thread behind it must still run. */
    static final class Starved {
        private static volatile boolean isSpinning;

        public static void main(String[] arguments) throws Exception {
            ExecutorService threads = (ExecutorService) Executors.class.getMethod("newVirtualThreadPerTaskExecutor").invoke(null);
            Driver driver = LoquetClient.create().lock("job", LockOptions.defaults().withAutoRenew(false)).driver;
            Thread platform = new Thread(() -> driver.run(() -> System.out.print("ran")));
            platform.setDaemon(true);
            driver.run(() -> {
                threads.execute(() -> driver.run(() -> { }));
                threads.execute(() -> {
                    isSpinning = true;
                    while (isSpinning) {
                        Thread.onSpinWait();
                    }
                });
                while (!isSpinning) {
                    Thread.yield();
                }
                platform.start();
                while (LockSupport.getBlocker(platform) == null) {
                    Thread.yield();
                }
            });
            platform.join(20_000);
        }
    }

    /** Prints the system calls that write, per request of many concurrent callers. */
    static final class Crowded {
        private static final int CALLERS = 64;
        private static final int PAIRS = 100;

        public static void main(String[] arguments) throws Exception {
            LoquetClient client = LoquetClient.create();
            CompletableFuture.allOf(IntStream.range(0, CALLERS).mapToObj(caller -> repeat(client, "job" + caller, PAIRS))
                    .toArray(CompletableFuture[]::new)).get();
            System.out.print(writes() / (2.0 * CALLERS * PAIRS));
        }

        private static CompletableFuture<Void> repeat(LoquetClient client, String key, int times) {
            return times == 0 ? CompletableFuture.completedFuture(null) : client.lockAsync(key, LockOptions.defaults())
                    .thenCompose(LoquetLock::releaseAsync).thenCompose(unused -> repeat(client, key, times - 1));
        }

        private static long writes() throws IOException {
            return Long.parseLong(Files.readString(Path.of("/proc/self/io")).replaceFirst("(?s).*syscw: (\\d+).*", "$1"));
        }
    }

    /** Keeps the heap full until the selector thread has run out of memory, and then frees it. */
    static final class Exhausted {
        private static Object[] ballast;

        public static void main(String[] arguments) throws Exception {
            Logger.getLogger("").setLevel(Level.OFF);
            LoquetClient client = LoquetClient.create();
            // Renewing this lock needs memory within a second. The next one has a lease that outlasts any garbage collection.
            LoquetLock renewed = client.lock("renewed", LockOptions.defaults().withLease(Duration.ofSeconds(3)));
            LoquetLock lock = client.lock("job", LockOptions.defaults().withLease(Duration.ofSeconds(60)));
            CompletableFuture<LockLostException> loss = new CompletableFuture<>();
            lock.onLost(loss::complete);
            CompletableFuture<?> waiter = client.lockAsync("job", LockOptions.defaults().withWait(Duration.ofDays(1)));
            Observation observation = client.election("later").observe();
            observation.next();
            Thread.sleep(1); // The first call may allocate.
            int length = 1 << 16;
            while (!renewed.driver.isStopped()) {
                try {
                    Object[] next = new Object[length];
                    next[0] = ballast;
                    ballast = next;
                } catch (OutOfMemoryError expected) {
                    // Smaller arrays may still fit, and the JVM may later free enough for a renewal.
                    Thread.sleep(length == 1 ? 100 : 0);
                    length = Math.max(length / 2, 1);
                }
            }
            Thread.sleep(500); // The first attempts to end the locks find no memory either.
            ballast = null;
            loss.get(20, TimeUnit.SECONDS);
            System.out.println(waiter.handle((unused, error) -> error.getMessage()).get(20, TimeUnit.SECONDS));
            client.lock("later", Duration.ofSeconds(20));
            System.out.println(observation.next().holders());
        }
    }

    private String run(String java, Class<?> program) throws Exception {
        try (RealServer server = new RealServer()) {
            return Support.run(folder, Map.of("LOQUET_ENDPOINTS", server.endpoint()), java, "-XX:TieredStopAtLevel=1",
                    "-XX:+UseSerialGC", "-Xmx24m",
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
    void runningOutOfMemoryEndsLocksAndCallsButNotTheClient() throws Exception {
        String reason = "the client has ended all its calls and locks after an unexpected error: java.lang.OutOfMemoryError";
        // The JDK wraps the error if it occurs while a lambda is being linked.
        String output = run(Support.JAVA, Exhausted.class).replace("java.lang.InternalError: ", "");
        assertEquals(reason + ": Java heap space\n1\n", output);
    }

    @Test
    void concurrentCallersShareWrites() throws Exception {
        double writes = Double.parseDouble(run(Support.JAVA, Crowded.class));
        assertTrue(writes < 0.75, writes + " writes per request");
    }

    @Test
    void aStarvedVirtualThreadDoesNotBlockPlatformThreads() throws Exception {
        Optional<String> java = Support.javaWithVirtualThreads();
        assumeTrue(java.isPresent(), "needs a JDK 21 or later, or micromamba in PATH");
        assertEquals("ran", run(java.get(), Starved.class));
    }

    @Test
    void virtualThreadsAreNotPinned() throws Exception {
        Optional<String> java = Support.javaWithVirtualThreads();
        assumeTrue(java.isPresent(), "needs a JDK 21 or later, or micromamba in PATH");
        assertEquals("300", run(java.get(), Virtual.class));
    }
}
