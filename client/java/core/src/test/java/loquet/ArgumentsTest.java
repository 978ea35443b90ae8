package loquet;

import static java.nio.charset.StandardCharsets.UTF_8;
import static loquet.Support.assertContains;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import loquet.testing.FakeServer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests arguments and settings. */
class ArgumentsTest {
    private static void assertInvalid(String text, Executable call) {
        assertContains(text, assertThrows(InvalidRequestException.class, call).getMessage());
    }

    @Test
    void endpointSyntax() {
        assertEquals("[a:7311, b:1, [::1]:2, 127.0.0.1:7311]", Endpoints.parse(" a,tcp://b:1/ [::1]:2,,127.0.0.1, a:7311").toString());
        assertEquals(List.of(false, true, true),
                Endpoints.parse("a,[::1],127.0.0.1").stream().map(each -> each.literal() != null).toList());
        assertNull(Endpoints.parse("256.0.0.1").get(0).literal());
        assertInvalid("more than 16", () -> Endpoints.parse("a,".repeat(17)));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', value = {",|no endpoints", "7311|missing host", "a;b|commas", "https://a|scheme", "[::1|missing ']'",
        "::1|brackets", "a:0|port", "a:65536|port", "a:|port", "\"a\"|quotes", "u@a|invalid host", "[x:y]|IPv6",
        "tcp://u:hunter2@host:1|endpoint '...@host:1':"})
    void endpointMistakes(String text, String advice) {
        assertInvalid(advice, () -> Endpoints.parse(text));
    }

    @Test
    void keys() {
        assertEquals(512, Arguments.key("é".repeat(512)).length());
        for (String key : List.of("", "a\nb", "é".repeat(512) + "a", "a\ud800")) {
            assertInvalid("1 to 1024 bytes", () -> Arguments.key(key));
        }
        assertInvalid("'?[31m?'", () -> Arguments.key("\u001b[31m\n"));
        assertInvalid("number of keys", () -> Arguments.keys(List.of()));
        assertInvalid("not 65", () -> Arguments.keys(IntStream.range(0, 65).mapToObj(String::valueOf).toList()));
    }

    @Test
    void options() {
        LockOptions options = LockOptions.defaults();
        assertEquals(1, options.withWait(Duration.ofNanos(1)).terms(false).waitMs());
        assertInvalid("wait", () -> options.withWait(Duration.ofNanos(-1)));
        assertInvalid("wait", () -> options.withWait(Duration.ofSeconds(Long.MAX_VALUE)));
        assertInvalid("1 s", () -> options.withLease(Duration.ofMillis(999)));
        assertInvalid("max_lease", () -> options.withLease(Duration.ofDays(1).plusNanos(1)));
        assertInvalid("limit", () -> options.withLimit(0));
        assertInvalid("limit", () -> options.withLimit(LockOptions.SHARED + 1));
        assertInvalid("1024 bytes", () -> options.withValue("é".repeat(513)));
    }

    @Test
    void tlsSettings() throws Exception {
        SSLContext context = SSLContext.getDefault();
        assertInvalid("LOQUET_TLS must be", () -> Support.builder("LOQUET_TLS", "ture").build());
        assertInvalid("no such file", () -> Support.builder("LOQUET_TLS_CA", "missing.pem").build());
        assertInvalid("without its certificate", () -> Support.builder().keyFile(Path.of("key.pem")).build());
        assertInvalid("switched off", () -> Support.builder().tls(false).caFile(Path.of("ca.pem")).build());
        assertInvalid("not both", () -> Support.builder().sslContext(context).caFile(Path.of("ca.pem")).build());
    }

    @Test
    void misplacedPemTextIsRefusedWithoutShowingIt() {
        String body = "MC4CAQAwBQYDK2VwBCIEI" + "A/b+".repeat(11);
        String pem = "-----BEGIN PRIVATE KEY-----\n" + body + "\n-----END PRIVATE KEY-----\n";
        Stream<String> encoded = Stream.of(pem, " " + pem, "\r\n" + pem)
                .map(each -> Base64.getEncoder().encodeToString(each.getBytes(UTF_8)));
        Stream.concat(Stream.of(pem, pem.replace("\n", "\\n"), " '" + pem.replace('\n', ' '), body), encoded).forEach(text -> {
            Exception error = assertThrows(InvalidRequestException.class, Support.builder("LOQUET_TLS_KEY", text)::build);
            assertEquals("LOQUET_TLS_KEY must be the path of a file, not its content", error.getMessage());
            assertNull(error.getCause());
            assertInvalid("certFile must be the path", () -> Support.builder().certFile(Path.of(text)).build());
            assertInvalid("not the content of a file", () -> Endpoints.parse(text));
            error = assertThrows(InvalidRequestException.class, Support.builder("LOQUET_TLS", text)::build);
            assertEquals("LOQUET_TLS must be 1 or 0", error.getMessage());
        });
    }

    @Test
    void theEnvironmentSuppliesDefaults() throws Exception {
        try (FakeServer server = FakeServer.start()) {
            Map<String, String> variables = Map.of("LOQUET_ENDPOINTS", server.endpoint(), "LOQUET_NAME", " a\n b ", "LOQUET_TLS", "1");
            try (LoquetClient plain = new ClientBuilder(variables).tls(false).build();
                    LoquetClient longName = new ClientBuilder(variables).tls(false).name("€".repeat(400)).build()) {
                plain.lock("a");
                longName.lock("b");
                assertEquals("a b", server.holders("a").get(0).name());
                assertTrue(server.holders("b").get(0).name().startsWith("€".repeat(340)));
            }
        }
    }

    @Test
    void descriptionsEscapeTextAndHideTokens() throws Exception {
        try (FakeServer server = FakeServer.start()) {
            LoquetClient client = server.client();
            server.hold("a", "\u001bname", 1, "\u202evalue");
            assertEquals("?name with '?value'", client.election("a").leader().leader().orElseThrow().toString());
            assertFalse(assertThrows(LockHeldException.class, () -> client.lock("a")).getMessage().contains("\u001b"));
            assertEquals("LoquetLock['b?' held]", client.lock("b\r").toString());
        }
    }
}
