package loquet.spring.boot;

import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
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
                        HealthProbe denied = new HealthProbe(client, new LoquetProperties.Health("other", Support.TIMEOUT));
                        assertEquals("UP", denied.check().status());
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
