package loquet.spring;

import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import loquet.Support;
import loquet.testing.FakeServer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/**
 * Builds a Spring Boot application outside the source tree, from the installed jars and the examples of docs/programs/java.md. Three
 * instances run its jobs while the Raft leader is killed. The first run downloads Spring Boot.
 */
class BootIT {
    private static final Path APPLICATION = Support.ROOT.resolve("client/java/spring/src/test/application");
    private static final List<String> JOBS = List.of("shedlock", "registry");
    /** How often each instance must run each job, both before and after the kill. */
    private static final int RUNS = 10;

    private final List<Process> instances = new ArrayList<>();

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    private Path project;

    @AfterEach
    void stop() {
        instances.forEach(instance -> instance.destroyForcibly().onExit().join());
    }

    private static List<String> matches(String pattern, String text) {
        return Pattern.compile(pattern).matcher(text).results().map(match -> match.group(1)).toList();
    }

    /** Returns the application's class path. The examples call {@code printer.println}. */
    private String build(String printer) throws Exception {
        String adapters = Files.readString(Support.ROOT.resolve("docs/programs/java.md")).split("\n### ShedLock\n")[1];
        String source = Files.readString(APPLICATION.resolve("Application.java.in"))
                + String.join("", matches("(?s)```java\n(.*?)```", adapters))
                        .replace("System.out", printer).replace("0 */10 * * * *", "* * * * * *");
        Path sources = Files.createDirectories(project.resolve("src/main/java/example"));
        Files.writeString(sources.resolve("Application.java"),
                RegistryTest.IS_VERSION_7 ? source : source.replaceAll("\\bLoquetLockRegistry", "LoquetLockRegistry6"));
        Files.copy(APPLICATION.resolve("pom.xml"), project.resolve("pom.xml"));
        List<String> command = new ArrayList<>(List.of("mvn", "--batch-mode", "--quiet", "compiler:compile", "dependency:build-classpath",
                "-Dmdep.outputFile=classpath", "-Dmaven.repo.local=" + System.getProperty("loquet.repository")));
        for (String name : List.of("loquet.version", "shedlock.version", "spring-boot.version")) {
            command.add("-D" + name + "=" + System.getProperty(name));
        }
        Support.run(project, Map.of("MAVEN_OPTS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"), command.toArray(String[]::new));
        return "target/classes:" + Files.readString(project.resolve("classpath"));
    }

    /** The first instance runs its jobs on virtual threads, if a JDK that has them is installed. */
    private void start(String classPath, String endpoints) throws IOException {
        Optional<String> virtual = Support.javaWithVirtualThreads().filter(java -> instances.isEmpty());
        List<String> command = List.of(virtual.orElse(Support.JAVA), "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classPath,
                "example.Application", "--spring.task.scheduling.pool.size=3", "--spring.main.keep-alive=" + virtual.isPresent(),
                "--spring.threads.virtual.enabled=" + virtual.isPresent(), "--spring.lifecycle.timeout-per-shutdown-phase=1s");
        ProcessBuilder builder = Support.process(command, log(instances.size())).directory(project.toFile());
        builder.environment().put("LOQUET_ENDPOINTS", endpoints);
        instances.add(builder.start());
    }

    private Path log(int instance) {
        return project.resolve("instance" + instance + ".log");
    }

    private List<String> history(String job) throws IOException {
        Path file = project.resolve(job + ".history");
        return Files.exists(file) ? Files.readAllLines(file) : List.of();
    }

    /** Waits until every instance has run every job RUNS more times. */
    private void awaitRuns() throws Exception {
        Map<String, Integer> skipped = Map.of(JOBS.get(0), history(JOBS.get(0)).size(), JOBS.get(1), history(JOBS.get(1)).size());
        for (Process instance : instances) {
            for (String job : JOBS) {
                eventually(RUNS + " runs of " + job + "; see " + project, () -> {
                    Thread.sleep(50);
                    assertTrue(instance.isAlive(), Files.readString(log(instances.indexOf(instance))));
                    return history(job).stream().skip(skipped.get(job)).filter(line -> line.startsWith("end " + instance.pid() + " "))
                            .count() >= RUNS;
                });
            }
        }
    }

    /** The lines are "start PID TOKEN" and "end PID TOKEN", in the order in which they were appended. */
    private static void assertNoOverlap(List<String> history) {
        long previous = 0;
        for (int i = 0; i + 2 < history.size(); i += 2) { // The last line may be incomplete.
            assertEquals(history.get(i).replace("start", "end"), history.get(i + 1), "line " + (i + 2));
            long token = Long.parseUnsignedLong(history.get(i).split(" ")[2]);
            assertTrue(history.get(i).startsWith("start") && Long.compareUnsigned(token, previous) > 0, "line " + (i + 1));
            previous = token;
        }
    }

    @Test
    @Timeout(value = 5, unit = TimeUnit.MINUTES)
    void threeInstancesNeverRunAJobConcurrentlyWhileTheLeaderIsKilled() throws Exception {
        String classPath = build("System.out");
        try (Cluster cluster = new Cluster(project)) {
            eventually("a leader", () -> cluster.findLeader() != null);
            while (instances.size() < 3) {
                start(classPath, cluster.endpoints());
            }
            awaitRuns();
            eventually("the leader's end", () -> Optional.ofNullable(cluster.findLeader())
                    .map(leader -> leader.destroyForcibly().onExit().join()).isPresent());
            awaitRuns();
            for (String job : JOBS) {
                assertNoOverlap(history(job));
            }
            instances.forEach(Process::destroy);
            for (Process instance : instances) {
                assertTrue(instance.waitFor(1, TimeUnit.MINUTES), "the application did not stop");
            }
        }
        String output = Files.readString(log(0)) + Files.readString(log(1)) + Files.readString(log(2));
        assertEquals(1, matches("(reporting with token \\d+)", output).size(), "lockAtLeastFor allows one run: " + output);
        assertEquals(3, matches("(billing with token \\d+)", output).size(), output);
    }

    @Test
    @Timeout(value = 5, unit = TimeUnit.MINUTES)
    void sigtermEndsAWaitAndReleasesNoLockWhoseWorkStillRuns() throws Exception {
        String classPath = build("Endless");
        try (FakeServer server = FakeServer.start()) {
            start(classPath, server.endpoint());
            eventually("both jobs", () -> matches("(ing with token)", Files.readString(log(0))).size() == 2);
            start(classPath, server.endpoint());
            eventually("the wait", () -> server.waiters("billing/account-1") == 1);
            for (int i : List.of(1, 0)) {
                instances.get(i).destroy();
                instances.get(i).waitFor();
                eventually("the withdrawal", () -> server.waiters("billing/account-1") == 0);
                assertEquals(2, server.holders("billing/account-1").size() + server.holders("shedlock/report").size());
            }
            assertEquals(List.of(), matches("(ing with token)", Files.readString(log(1))));
        }
    }
}
