package loquet.spring.boot;

import static loquet.Support.assertContains;
import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import loquet.LoquetClient;
import loquet.LoquetLock;
import loquet.Support;
import loquet.testing.FakeServer;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.ssl.SslAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.integration.support.locks.DefaultLockRegistry;
import org.springframework.integration.support.locks.LockRegistry;

/** Tests the auto-configuration against the test double. The applications of tests/clients/spring test it in Spring Boot itself. */
class StarterTest {
    private final FakeServer server = FakeServer.start();
    private final ApplicationContextRunner runner = runner().withPropertyValues("loquet.endpoints=" + server.endpoint());

    static ApplicationContextRunner runner() {
        return new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(SslAutoConfiguration.class, LoquetAutoConfiguration.class));
    }

    @AfterEach
    void stop() {
        server.close();
    }

    @Test
    void theAdaptersUseTheSettings() {
        runner.withPropertyValues("loquet.name=app", "loquet.shedlock.prefix=jobs/", "loquet.registry.lease=10").run(context -> {
            context.getBean(LockProvider.class).lock(new LockConfiguration(Instant.now(), "a", Duration.ofMinutes(1), Duration.ZERO));
            context.getBean(LockRegistry.class).obtain("b").lock();
            assertContains("app", server.holders("jobs/a").get(0).name());
            assertEquals(1, server.holders("spring/b").size());
        });
    }

    /** Neither client connects. */
    @Test
    void withoutEndpointsTheClientFollowsTheCommandsFile() {
        runner().withPropertyValues("loquet.endpoints[0]=127.0.0.1:7311")
                .run(context -> assertContains("127.0.0.1:7311", context.getBean(LoquetClient.class).toString()));
        runner().run(context -> assertContains("team.invalid:7311", context.getBean(LoquetClient.class).toString()));
    }

    @Test
    void beansYieldToTheApplicationsOwn() {
        runner.withBean(LockProvider.class, () -> configuration -> Optional.empty()).withBean(DefaultLockRegistry.class)
                .withBean(LoquetClient.class, server::client).run(context -> {
                    for (String name : List.of("loquetClient", "loquetLockProvider", "loquetLockRegistry", "loquetMetrics")) {
                        assertEquals(name.equals("loquetClient"), context.containsBean(name), name);
                    }
                    assertFalse(context.containsBean("loquetClientCloser"));
                    assertTrue(context.containsBean("loquetHealthIndicator"));
                });
    }

    @ParameterizedTest
    @CsvSource({"loquet.enabled,loquetClient", "loquet.shedlock.enabled,loquetLockProvider", "loquet.registry.enabled,loquetLockRegistry",
        "management.health.loquet.enabled,loquetHealthIndicator"})
    void beansCanBeSwitchedOff(String property, String bean) {
        runner.run(context -> assertTrue(context.containsBean(bean)));
        runner.withPropertyValues(property + "=false").run(context -> assertFalse(context.containsBean(bean)));
    }

    @ParameterizedTest
    @CsvSource({"endpoints=,no endpoints given", "endpoints=localhost:0,the port must be", "endpoints=${UNDEFINED},placeholder",
        "endpoints=https://localhost,set loquet.ssl.enabled", "ssl.bundle=x,there is no bundle 'x'", "registry.lease=30ms,from 1000ms",
        "shutdown-timeout=-1,from 0ms", "health.key=,must not be empty", "ssl.key=-----BEGIN,content of a file"})
    void aBadSettingStopsTheStart(String setting, String reason) {
        runner.withPropertyValues("loquet." + setting).run(context -> {
            String report = new InvalidSettingAnalyzer().analyze(context.getStartupFailure()).getDescription();
            assertContains("Invalid loquet." + setting.split("=")[0] + ": ", report);
            assertContains(reason, report);
        });
    }

    @ParameterizedTest
    @CsvSource({"loquet.ssl.bundle,-----BEGIN PRIVATE KEY----- secret", "loquet.endpoints,LS0tLS1CRUdJT/secret",
        "loquet.ssl.enabled,LS0tLS1CRUdJTisecret", "loquet.endpoints,tcp://u:secret@${UNDEFINED}",
        "spring.ssl.bundle.pem.locks.keystore.certificate,LS0tLS1CRUdJTisecret"})
    void aMisplacedKeyIsNotShown(String property, String value) {
        runner.withPropertyValues("loquet.ssl.bundle=locks", property + "=" + value).run(context -> {
            assertNotNull(context.getStartupFailure());
            for (Throwable error = context.getStartupFailure(); error != null; error = error.getCause()) {
                assertFalse(error.toString().contains("secret"), error.toString());
            }
        });
    }

    @Test
    void anUnknownSettingStopsTheStart() {
        runner.withPropertyValues("loquet.endpoint=localhost").run(context -> assertNotNull(context.getStartupFailure()));
    }

    @Test
    void theMetadataDescribesEverySetting() throws Exception {
        Path classes = Path.of(LoquetProperties.class.getProtectionDomain().getCodeSource().getLocation().toURI());
        String metadata = Files.readString(classes.resolve("META-INF/spring-configuration-metadata.json"));
        List<String> names = Stream.concat(settings("loquet", LoquetProperties.class), Stream.of("management.health.loquet.enabled"))
                .toList();
        assertTrue(names.contains("loquet.shedlock.outage-wait"), names.toString());
        for (String name : names) {
            assertTrue(Pattern.compile('"' + name + "\",[^}]*\"description\": \"\\w").matcher(metadata).find(), name);
        }
    }

    private static Stream<String> settings(String prefix, Class<?> type) {
        return !type.isRecord() ? Stream.of(prefix) : Stream.of(type.getRecordComponents()).flatMap(
                each -> settings(prefix + "." + each.getName().replaceAll("[A-Z]", "-$0").toLowerCase(Locale.ROOT), each.getType()));
    }

    @Test
    void theClientOutlivesEarlierBeansAndWaitsForItsReleases() {
        AtomicReference<LoquetLock> lock = new AtomicReference<>();
        runner.withBean(DisposableBean.class, () -> () -> {
            lock.get().check();
            server.setAvailable(false);
            lock.get().releaseAsync();
            CompletableFuture.delayedExecutor(5, TimeUnit.SECONDS).execute(() -> server.setAvailable(true));
        }).run(context -> lock.set(context.getBean(LoquetClient.class).lock("job")));
        assertEquals(List.of(), server.holders("job"));
    }

    @Test
    void healthFollowsAnOutage() throws Exception {
        HealthProbe probe = new HealthProbe(server.client(), new LoquetProperties.Health("health", Duration.ofMillis(100)));
        eventually("UP", () -> probe.check().status().equals("UP"));
        server.setAvailable(false);
        assertEquals("DOWN", probe.check().status());
        server.setAvailable(true);
        eventually("UP", () -> probe.check().status().equals("UP"));
    }

    @Test
    void healthIsDownIfTheServerIsTooOldToUse() throws Exception {
        try (ServerSocket listener = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"));
                LoquetClient client = Support.builder().endpoints("127.0.0.1:" + listener.getLocalPort()).build()) {
            new Thread(new FutureTask<>(() -> { // It echoes the probe like any other ping.
                try (Socket socket = listener.accept()) {
                    return socket.getInputStream().transferTo(socket.getOutputStream());
                }
            })).start();
            HealthProbe.Result result = new HealthProbe(client, new LoquetProperties.Health("health", Support.TIMEOUT)).check();
            assertEquals("DOWN", result.status());
            assertContains("is below feature level 5", result.details().get("error"));
        }
    }

    @Test
    void metricsCountEventsBesideAFailingListener() {
        runner.withBean(LoquetEventListener.class, () -> event -> {
            throw new IllegalStateException("a deliberate failure");
        }).run(context -> {
            SimpleMeterRegistry meters = new SimpleMeterRegistry();
            context.getBean(ClientMetrics.class).bindTo(meters);
            context.getBean(LoquetClient.class).lock("job");
            context.getBean(LoquetClient.class).tryLock("job");
            assertEquals(1, meters.get("loquet.client.acquires").tag("outcome", "ok").timer().count());
            assertEquals(1, meters.get("loquet.client.acquires").tag("outcome", "held").timer().count());
            assertEquals(1, meters.get("loquet.client.locks").gauge().value());
            server.expire("job");
            eventually("the loss", () -> meters.get("loquet.client.losses").counter().count() == 1);
            assertEquals(0, meters.get("loquet.client.locks").gauge().value());
        });
    }
}
