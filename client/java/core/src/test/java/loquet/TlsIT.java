package loquet;

import static loquet.Support.PATIENT;
import static loquet.Support.assertContains;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.logging.Level;
import java.util.logging.Logger;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests key formats and SSLContext against a real server. The conformance suite covers verification and reloading. */
class TlsIT {
    private static final String EC_KEY = "genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256";

    @TempDir
    private static Path folder;
    private static RealServer server;

    @BeforeAll
    static void start() throws Exception {
        openssl(EC_KEY + " -out ca.key");
        openssl("req -x509 -key ca.key -subj /CN=CA -out ca.pem");
        issue("node", EC_KEY, " -addext subjectAltName=IP:127.0.0.1,DNS:shop_loquet_1,DNS:*.locks.test,DNS:*.test");
        Files.writeString(folder.resolve("rights"), "lock * job*\nsee * job*\n");
        server = new RealServer("--cert", folder + "/node.pem", "--key", folder + "/node.key", "--ca", folder + "/ca.pem",
                "--rights", folder + "/rights");
    }

    @AfterAll
    static void stop() throws IOException {
        server.close();
    }

    private static void openssl(String arguments) throws Exception {
        Support.run(folder, Map.of(), ("openssl " + arguments).split(" "));
    }

    private static ClientBuilder issue(String name, String keyCommand, String extensions) throws Exception {
        openssl(keyCommand.replaceFirst(" ", " -out " + name + ".key "));
        openssl("req -x509 -CA ca.pem -CAkey ca.key -key " + name + ".key -subj /O=tests/CN=" + name + " -out " + name + ".pem"
                + " -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=serverAuth,clientAuth" + extensions);
        return Support.builder().caFile(folder.resolve("ca.pem")).certFile(folder.resolve(name + ".pem"))
                .keyFile(folder.resolve(name + ".key"));
    }

    private static void checkAccess(String name, ClientBuilder builder) throws Exception {
        LoquetClient client = server.open(builder);
        try (LoquetLock lock = client.lock("job-" + name, PATIENT)) {
            Holder holder = client.who(lock.key()).orElseThrow();
            assertEquals(name + " 127.0.0.1", holder.identity() + " " + holder.remoteAddress());
        }
        assertEquals(name + " lacks the right 'lock' on 'x'", assertThrows(DeniedException.class, () -> client.lock("x")).getMessage());
    }

    @ParameterizedTest
    @CsvSource({
        "pkcs8-ec, PRIVATE KEY, " + EC_KEY,
        "pkcs8-rsa, PRIVATE KEY, genpkey -algorithm RSA",
        "pkcs8-pss, PRIVATE KEY, genpkey -algorithm RSA-PSS",
        "pkcs8-ed25519, PRIVATE KEY, genpkey -algorithm ED25519",
        "pkcs8-ed448, PRIVATE KEY, genpkey -algorithm ED448",
        "pkcs1, RSA PRIVATE KEY, genrsa -traditional 2048",
        "sec1-p256, EC PARAMETERS, ecparam -genkey -name prime256v1",
        "sec1-p384, EC PRIVATE KEY, ecparam -genkey -noout -name secp384r1",
        "sec1-p521, EC PRIVATE KEY, ecparam -genkey -noout -name secp521r1"})
    void keyFormats(String name, String label, String keyCommand) throws Exception {
        ClientBuilder builder = issue(name, keyCommand, "");
        assertContains("-----BEGIN " + label + "-----", Files.readString(folder.resolve(name + ".key")));
        checkAccess(name, builder);
    }

    @Test
    void filesFromWindows() throws Exception {
        ClientBuilder builder = issue("windows", EC_KEY, "");
        Path key = folder.resolve("windows.key");
        Files.writeString(key, "\ufeff" + Files.readString(key).replace("\n", "\r\n"));
        checkAccess("windows", builder);
    }

    @ParameterizedTest
    @CsvSource({
        "pkey -in good.key -aes128 -passout pass:secret, encrypted",
        "ec -in good.key -aes128 -passout pass:secret, encrypted",
        "pkey -in node.key, does not match",
        "genpkey -algorithm ED25519, does not match",
        "pkey -in good.key -outform DER, no private key in PEM format"})
    void unusableKeysAreExplained(String keyCommand, String explanation) throws Exception {
        ClientBuilder builder = issue("good", EC_KEY, "").keyFile(folder.resolve("bad.key"));
        openssl(keyCommand + " -out bad.key");
        String message = assertThrows(InvalidRequestException.class, builder::build).getMessage();
        assertContains(explanation, message);
        assertContains("bad.key", message);
    }

    @Test
    void anSslContextIsUsedAndTheHostIsStillVerified() throws Exception {
        issue("store", EC_KEY, "");
        openssl("pkcs12 -export -in store.pem -inkey store.key -passout pass:secret -out store.p12");
        KeyStore store = KeyStore.getInstance(folder.resolve("store.p12").toFile(), "secret".toCharArray());
        try (InputStream ca = Files.newInputStream(folder.resolve("ca.pem"))) {
            store.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(ca));
        }
        KeyManagerFactory keys = KeyManagerFactory.getInstance("SunX509");
        keys.init(store, "secret".toCharArray());
        TrustManagerFactory trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(store);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(keys.getKeyManagers(), trust.getTrustManagers(), null);
        checkAccess("store", Support.builder().sslContext(context));

        String byName = server.endpoint().replace("127.0.0.1", "localhost");
        try (LoquetClient client = Support.builder().sslContext(context).endpoints(byName).build()) {
            assertContains("not trusted", assertThrows(TlsException.class, () -> client.lock("job", PATIENT)).getMessage());
        }
    }

    /** Needs a JVM of its own, because the property for a hosts file applies to all threads. */
    static final class ByName {
        public static void main(String[] endpoints) throws InterruptedException {
            Logger.getLogger("").setLevel(Level.OFF);
            for (String endpoint : endpoints) {
                try (LoquetClient client = LoquetClient.builder().endpoints(endpoint).build()) {
                    client.lock("job-name", Duration.ofMinutes(1)).release();
                    System.out.print("ok ");
                } catch (TlsException e) {
                    System.out.print("refused ");
                }
            }
        }
    }

    @Test
    void aHostNameWithAnUnderscoreIsVerified() throws Exception {
        issue("compose", EC_KEY, "");
        List<String> names = List.of("shop_loquet_1", "a_b.locks.test", "shop_loquet_2", "a_b.c.locks.test", "a_b.test");
        Files.writeString(folder.resolve("hosts"), "127.0.0.1 " + String.join(" ", names) + "\n");
        List<String> command = new ArrayList<>(List.of(Support.JAVA, "-XX:TieredStopAtLevel=1", "-Djdk.net.hosts.file=hosts",
                "-cp", System.getProperty("java.class.path"), ByName.class.getName()));
        names.forEach(name -> command.add(server.endpoint().replace("127.0.0.1", name)));
        Map<String, String> files = Map.of("LOQUET_TLS_CA", "ca.pem", "LOQUET_TLS_CERT", "compose.pem", "LOQUET_TLS_KEY", "compose.key");
        assertEquals("ok ok refused refused refused ", Support.run(folder, files, command.toArray(String[]::new)));
        String otherCa = Support.run(folder, Map.of("LOQUET_TLS_CA", "compose.pem", "LOQUET_TLS_CERT", "compose.pem",
                "LOQUET_TLS_KEY", "compose.key"), command.toArray(String[]::new));
        assertEquals("refused ".repeat(names.size()), otherCa);
    }

    @Test
    void bothSidesMustAgreeOnTls() throws Exception {
        assertContains("requires TLS", assertThrows(TlsException.class, () -> server.client("plain").lock("job", PATIENT)).getMessage());
        LoquetClient anonymous = server.open(Support.builder().caFile(folder.resolve("ca.pem")));
        assertContains("requires a client certificate",
                assertThrows(TlsException.class, anonymous.election("job").observe()::next).getMessage());
        try (RealServer plain = new RealServer()) {
            LoquetClient client = plain.open(Support.builder().caFile(folder.resolve("ca.pem")));
            assertContains("does not use TLS", assertThrows(TlsException.class, () -> client.lock("job", PATIENT)).getMessage());
        }
    }
}
