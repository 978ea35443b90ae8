package loquet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;

/** Helpers that all tests share. */
public final class Support {
    public static final Path ROOT = Path.of(System.getProperty("loquet.root"));
    /** A generous limit for steps that take milliseconds on an idle machine. */
    public static final Duration TIMEOUT = Duration.ofSeconds(60);
    public static final LockOptions PATIENT = LockOptions.defaults().withWait(TIMEOUT);
    public static final String JAVA = Path.of(System.getProperty("java.home"), "bin", "java").toString();

    /** A call in a thread of its own. */
    public record Background<T>(Thread thread, FutureTask<T> result) {
        public static <T> Background<T> start(Callable<T> call) {
            FutureTask<T> result = new FutureTask<>(call);
            Thread thread = new Thread(result);
            thread.start();
            return new Background<>(thread, result);
        }
    }

    private Support() {
    }

    /** Returns a generator, and prints its seed. */
    public static Random random() {
        long seed = Optional.ofNullable(System.getenv("LQ_SEED")).map(Long::parseUnsignedLong).orElse(1L);
        System.out.println("LQ_SEED=" + seed);
        return new Random(seed);
    }

    /** Returns a builder that ignores the environment, and this machine's loquet.conf. */
    public static ClientBuilder builder() {
        return new ClientBuilder(Map.of("LOQUET_CONFIG", "/dev/null"));
    }

    /** Like {@link #builder()}, with one variable. */
    static ClientBuilder builder(String variable, String value) {
        return new ClientBuilder(Map.of("LOQUET_CONFIG", "/dev/null", variable, value));
    }

    /** Throws a checked exception without declaring it. */
    @SuppressWarnings("unchecked")
    static <T, E extends Throwable> T throwUnchecked(Throwable error) throws E {
        throw (E) error;
    }

    public static void assertContains(String expected, String text) {
        assertTrue(text.contains(expected), () -> "expected \"" + expected + "\" in: " + text);
    }

    public static void eventually(String what, Callable<Boolean> condition) throws Exception {
        long deadline = System.nanoTime() + TIMEOUT.toNanos();
        while (!condition.call()) {
            assertTrue(System.nanoTime() - deadline < 0, "timed out waiting for: " + what);
            Thread.sleep(2);
        }
    }

    public static void awaitCounts(LoquetClient client, String key, int holders, int waiters) throws Exception {
        eventually(holders + " holders and " + waiters + " waiters for " + key, () -> {
            KeyStatus status = client.status(key, 0);
            return status.holders() == holders && status.waiters() == waiters;
        });
    }

    /** Returns the launcher of a JDK with virtual threads. It prefers version 21, since monitors pin them only before 24. */
    public static Optional<String> javaWithVirtualThreads() {
        String home = System.getenv().getOrDefault("LQ_JDK_21", "");
        return home.isEmpty() ? Optional.of(JAVA).filter(unused -> Runtime.version().feature() >= 21) : Optional.of(home + "/bin/java");
    }

    /** Returns the path of the server: LOQUETD, or the release build. */
    public static String findLoquetd() {
        String variable = System.getenv().getOrDefault("LOQUETD", "");
        Path program = variable.isEmpty() ? ROOT.resolve("build/release/server/loquetd").normalize() : Path.of(variable);
        if (!Files.exists(program)) {
            throw new IllegalStateException(program + " is missing. Build it with: tests/parts.sh build release (or set LOQUETD)");
        }
        return program.toString();
    }

    /** Returns a process without Loquet's variables, whose output goes to a file. */
    public static ProcessBuilder process(List<String> command, Path log) {
        ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(log.toFile());
        builder.environment().keySet().removeIf(name -> name.startsWith("LOQUET"));
        return builder;
    }

    /** Runs a program, which must succeed, and returns its output. */
    public static String run(Path folder, Map<String, String> environment, String... command) throws IOException, InterruptedException {
        Path log = Files.createTempFile(folder, "output", ".log");
        ProcessBuilder builder = process(List.of(command), log).directory(folder.toFile());
        builder.environment().putAll(environment);
        Process process = builder.start();
        try {
            assertTrue(process.waitFor(100, TimeUnit.SECONDS), "the program did not end: " + Files.readString(log));
            assertEquals(0, process.exitValue(), Files.readString(log));
            return Files.readString(log);
        } finally {
            process.destroyForcibly();
        }
    }
}
