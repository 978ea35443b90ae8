package loquet.spring.boot;

import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import loquet.LoquetClient;
import loquet.RealServer;
import loquet.Support;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.ssl.SslBundle;
import org.springframework.boot.ssl.SslBundleRegistry;
import org.springframework.boot.ssl.pem.PemSslStoreBundle;
import org.springframework.boot.ssl.pem.PemSslStoreDetails;

/** Tests an SSL bundle against a real server with mTLS. */
class BundleIT {
    private static final String PEM = "spring.ssl.bundle.pem.locks.";

    @TempDir
    private Path folder;

    private void issue(String file, String name, String options) throws Exception {
        Support.run(folder, Map.of(), ("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout " + file + ".key -out "
                + file + ".pem -subj /CN=" + name + options).split(" "));
    }

    private static String identity(LoquetClient client) throws Exception {
        try (var lock = client.lock("job", Support.PATIENT)) {
            return client.who(lock.key()).orElseThrow().identity();
        }
    }

    private void checkDeniedHealth(LoquetClient client, RealServer server) throws Exception {
        AtomicLong nanos = new AtomicLong();
        HealthProbe probe = new HealthProbe(client, new LoquetProperties.Health("other", Duration.ofSeconds(1)), nanos::get);
        eventually("UP", () -> probe.check().status().equals("UP"));
        HealthProbe.Result denied = probe.check();
        assertEquals(Set.of("warning"), denied.details().keySet());
        server.kill();
        assertEquals("DOWN", probe.check().status());
        Files.writeString(folder.resolve("rights"), "lock * job*\nsee * other\n");
        server.start();
        eventually("UP", () -> probe.check().status().equals("UP"));
        assertEquals(denied, probe.check());
        nanos.set(Duration.ofHours(1).toNanos());
        eventually("the new permission", () -> probe.check().details().isEmpty());
    }

    @Test
    void newConnectionsUseTheLatestUsableCertificate() throws Exception {
        String leaf = " -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=serverAuth,clientAuth";
        issue("ca", "CA", "");
        issue("node", "node", leaf + " -addext subjectAltName=IP:127.0.0.1");
        issue("app", "old", leaf);
        Files.writeString(folder.resolve("rights"), "lock * job*\n");
        try (RealServer server = new RealServer("--cert", folder + "/node.pem", "--key", folder + "/node.key", "--ca", folder + "/ca.pem",
                "--rights", folder + "/rights")) {
            StarterTest.runner().withPropertyValues("loquet.endpoints=" + server.endpoint(), "loquet.ssl.bundle=locks",
                    PEM + "reload-on-update=true", "spring.ssl.bundle.watch.file.quiet-period=100ms",
                    PEM + "truststore.certificate=" + folder + "/ca.pem", PEM + "keystore.certificate=" + folder + "/app.pem",
                    PEM + "keystore.private-key=" + folder + "/app.key").run(context -> {
                        LoquetClient client = context.getBean(LoquetClient.class);
                        assertEquals("old", identity(client));
                        checkDeniedHealth(client, server);
                        PemSslStoreDetails unusable = PemSslStoreDetails.forCertificate(folder + "/rights");
                        context.getBean(SslBundleRegistry.class).updateBundle("locks",
                                SslBundle.of(new PemSslStoreBundle(null, unusable)));
                        server.kill();
                        server.start();
                        assertEquals("old", identity(client));
                        issue("app", "new", leaf);
                        eventually("the new certificate", () -> {
                            server.kill();
                            server.start();
                            return identity(client).equals("new");
                        });
                    });
        }
    }
}
