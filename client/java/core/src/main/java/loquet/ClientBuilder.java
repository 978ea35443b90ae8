package loquet;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import javax.net.ssl.SSLContext;
import loquet.internal.core.Endpoint;
import loquet.internal.io.Credentials;
import loquet.internal.io.Supervisor;
import loquet.internal.wire.Protocol;

/** Configures a {@link LoquetClient}. A setting that is not given comes from its environment variable, if that is set. */
public final class ClientBuilder {
    private final Map<String, String> environment;
    private List<Endpoint> endpoints;
    private String name;
    private Boolean tls;
    private Path certFile;
    private Path keyFile;
    private Path caFile;
    private SSLContext sslContext;
    private Consumer<? super Event> hook;

    ClientBuilder(Map<String, String> environment) {
        this.environment = environment;
    }

    /**
     * Sets up to 16 servers as {@code HOST[:PORT]}, also comma-separated. Default: {@code LOQUET_ENDPOINTS}, or the loquet.conf that
     * {@code LOQUET_CONFIG} names, which then also has the last defaults for TLS. Otherwise the client uses 127.0.0.1:7311.
     */
    public ClientBuilder endpoints(String... servers) {
        return endpoints(List.of(servers));
    }

    /** Like {@link #endpoints(String...)}. */
    public ClientBuilder endpoints(Iterable<String> servers) {
        endpoints = Endpoints.parse(String.join(",", servers));
        return this;
    }

    /** Sets the name that other clients see. An empty name sends none. Default: {@code LOQUET_NAME}, or "HOST/PID PROGRAM". */
    public ClientBuilder name(String clientName) {
        name = requireNonNull(clientName);
        return this;
    }

    /** Switches TLS on without any file, or off regardless of the environment. Default: {@code LOQUET_TLS}, or on if a file is set. */
    public ClientBuilder tls(boolean enabled) {
        tls = enabled;
        return this;
    }

    /**
     * Sets the PEM file with the CAs to trust. Default: {@code LOQUET_TLS_CA}, or the system's trust store. That is {@code SSL_CERT_FILE}
     * if the file exists and {@code javax.net.ssl.trustStore} is not set, and otherwise the JVM's trust store.
     */
    public ClientBuilder caFile(Path file) {
        caFile = requireNonNull(file);
        return this;
    }

    /** Sets the PEM file with the client's certificate and its chain, for mTLS. Default: {@code LOQUET_TLS_CERT}. */
    public ClientBuilder certFile(Path file) {
        certFile = requireNonNull(file);
        return this;
    }

    /**
     * Sets the PEM file with the unencrypted RSA, EC or EdDSA key (PKCS #8, PKCS #1 or SEC 1).
     * Default: {@code LOQUET_TLS_KEY}, or the certificate file.
     */
    public ClientBuilder keyFile(Path file) {
        keyFile = requireNonNull(file);
        return this;
    }

    /** Uses TLS with this context instead of any file. The client still verifies the host name and restricts versions and ciphers. */
    public ClientBuilder sslContext(SSLContext context) {
        sslContext = requireNonNull(context);
        return this;
    }

    /**
     * Sets a hook for metrics and tracing. It may use the client, and its exceptions are only logged.
     *
     * <p>{@code ACQUIRED}, {@code ACQUIRE_FAILED} and {@code RELEASED} are reported in the thread of a blocking call, or before the future
     * of an asynchronous call completes. The other events are reported in order, in a background thread.
     */
    public ClientBuilder onEvent(Consumer<? super Event> eventHook) {
        hook = requireNonNull(eventHook);
        return this;
    }

    /**
     * Returns a new client, which connects on first use.
     *
     * @throws InvalidRequestException if a setting, environment variable or file is invalid, or if the client would use the default
     *     endpoint while the {@code loquet} command's own files name other servers
     */
    public LoquetClient build() {
        Optional<String> listed = variable("LOQUET_ENDPOINTS");
        Map<String, String> config = endpoints == null && listed.isEmpty() ? CommandConfig.read(environment) : Map.of();
        List<Endpoint> servers =
                endpoints != null ? endpoints : Endpoints.parse(listed.orElse(config.getOrDefault("endpoints", "127.0.0.1")));
        Supervisor.Settings settings = new Supervisor.Settings(List.copyOf(servers), clientName(), credentials(config), hook);
        return new LoquetClient(Supervisor.start(settings), servers.toString());
    }

    private Optional<String> variable(String variableName) {
        return Optional.ofNullable(environment.get(variableName)).map(String::strip).filter(value -> !value.isEmpty());
    }

    private Path file(Path given, String setting, String variableName, String configured) {
        if (given != null) {
            refuseContent(setting, given.toString());
            return given;
        }
        Optional<String> value = variable(variableName);
        value.ifPresent(text -> refuseContent(variableName, text));
        return value.or(() -> Optional.of(configured)).filter(text -> !text.isEmpty()).map(Path::of).orElse(null);
    }

    /** Errors show the path of a file, so they must never get a private key in its place. */
    private static void refuseContent(String setting, String path) {
        if ((path.contains("\n") || Arguments.isPemText(path)) && !new File(path).exists()) {
            throw Arguments.invalid(setting + " must be the path of a file, not its content");
        }
    }

    /** Returns null without TLS. */
    private Credentials credentials(Map<String, String> config) {
        boolean hasFile = certFile != null || keyFile != null || caFile != null;
        if (Boolean.FALSE.equals(tls)) {
            if (hasFile || sslContext != null) {
                throw Arguments.invalid("TLS is switched off, but a TLS file or an SSLContext is set");
            }
            return null;
        }
        if (sslContext != null) {
            if (hasFile) {
                throw Arguments.invalid("set either an SSLContext or TLS files, not both");
            }
            return Credentials.of(sslContext);
        }
        String configuredCert = config.getOrDefault("cert", "");
        boolean isCertReplaced = !configuredCert.isEmpty() && (certFile != null || variable("LOQUET_TLS_CERT").isPresent());
        Path cert = file(certFile, "certFile", "LOQUET_TLS_CERT", configuredCert);
        Path key = file(keyFile, "keyFile", "LOQUET_TLS_KEY", isCertReplaced ? "" : config.getOrDefault("key", ""));
        Path ca = file(caFile, "caFile", "LOQUET_TLS_CA", config.getOrDefault("ca", ""));
        boolean hasNoFiles = cert == null && key == null && ca == null;
        if (tls == null && !tlsVariable(config.getOrDefault("tls", "0")) && hasNoFiles) {
            return null;
        }
        if (ca == null && System.getProperty("javax.net.ssl.trustStore") == null) {
            ca = variable("SSL_CERT_FILE").map(Path::of).filter(Files::isReadable).orElse(null);
        }
        return Credentials.load(cert, key, ca);
    }

    /** An unrecognized value is an error, so that a typo cannot disable encryption. It is not shown, since it may be a key. */
    private boolean tlsVariable(String otherwise) {
        String text = variable("LOQUET_TLS").orElse(otherwise);
        return switch (text.toLowerCase(Locale.ROOT)) {
            case "1", "true", "yes", "on" -> true;
            case "0", "false", "no", "off" -> false;
            default -> throw Arguments.invalid("LOQUET_TLS must be 1 or 0");
        };
    }

    /** Returns a valid text for the INFO frame. The server sanitizes and shortens it further. */
    private String clientName() {
        String text = name != null ? name : variable("LOQUET_NAME").orElseGet(this::defaultName);
        byte[] bytes = text.strip().replaceAll("\\s+", " ").getBytes(UTF_8);
        // A cut character is replaced by one of three bytes.
        return new String(Arrays.copyOf(bytes, Math.min(bytes.length, Protocol.KEY_MAX - 2)), UTF_8);
    }

    private String defaultName() {
        String program = System.getProperty("sun.java.command", "").split(" ", 2)[0].replaceFirst(".*[/\\\\]", "");
        return hostName() + "/" + ProcessHandle.current().pid() + " " + (program.isEmpty() ? "java" : program);
    }

    /** Avoids InetAddress.getLocalHost, which may wait for DNS. */
    private String hostName() {
        try (InputStream file = new FileInputStream("/proc/sys/kernel/hostname")) {
            return new String(file.readAllBytes(), UTF_8).strip();
        } catch (IOException e) {
            return variable("HOSTNAME").or(() -> variable("COMPUTERNAME")).orElse("localhost");
        }
    }
}
