package loquet.internal.io;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.locks.ReentrantLock;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import loquet.InvalidRequestException;
import loquet.internal.core.Endpoint;

/** The client's TLS configuration, which follows "TLS defaults" in docs/internals/protocol.md. It is thread-safe. */
public final class Credentials {
    /** Larger than any bundle of CAs, but keeps a wrong path from filling the memory. */
    private static final int FILE_MAX = 16 << 20;

    // A path is null if it is not set.
    private final Path cert;
    private final Path key;
    private final Path ca;
    private final ReentrantLock mutex = new ReentrantLock();
    /** The contents of the three files from which the context was built. */
    private List<String> loaded = List.of("", "", "");
    private SSLContext context;

    private Credentials(Path cert, Path key, Path ca, SSLContext context) {
        this.cert = cert;
        this.key = key == null ? cert : key;
        this.ca = ca;
        this.context = context;
    }

    public static Credentials of(SSLContext context) {
        return new Credentials(null, null, null, context);
    }

    /** Loads PEM files, any of which may be null. Throws InvalidRequestException if they are unusable. */
    public static Credentials load(Path cert, Path key, Path ca) {
        if (key != null && cert == null) {
            throw new InvalidRequestException("a TLS key is set without its certificate: set certFile or LOQUET_TLS_CERT", null);
        }
        Credentials credentials = new Credentials(cert, key, ca, null);
        credentials.reload();
        return credentials;
    }

    /** Returns the name or address that a certificate must have. */
    static String hostOf(Endpoint endpoint) {
        return endpoint.host().replaceFirst("%.*|\\.$", "");
    }

    /** Returns the engine for a new connection, with the latest files that were usable. */
    SSLEngine newEngine(Endpoint endpoint) {
        String host = hostOf(endpoint);
        SSLEngine engine = currentContext().createSSLEngine(host, endpoint.port());
        engine.setUseClientMode(true);
        SSLParameters parameters = engine.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm(CertificateNames.isVerifiedByJdk(host) ? "HTTPS" : ""); // See also TlsSession.
        parameters.setProtocols(Arrays.stream(parameters.getProtocols())
                .filter(each -> each.matches("TLSv1\\.[23]")).toArray(String[]::new));
        parameters.setCipherSuites(Arrays.stream(parameters.getCipherSuites())
                .filter(each -> each.matches("TLS_(ECDHE_\\w+_WITH_)?(AES_\\d+_GCM|CHACHA20_POLY1305)_SHA\\d+")).toArray(String[]::new));
        engine.setSSLParameters(parameters);
        return engine;
    }

    private SSLContext currentContext() {
        mutex.lock();
        try {
            reload();
            return context;
        } catch (InvalidRequestException e) {
            return context; // The files may be in the middle of being replaced.
        } finally {
            mutex.unlock();
        }
    }

    private void reload() {
        List<String> contents = List.of(read(cert), read(key), read(ca));
        if (context != null && contents.equals(loaded)) {
            return;
        }
        KeyManager[] keyManagers = cert == null ? new KeyManager[0] : new KeyManager[] {keyManager(contents.get(0), contents.get(1))};
        TrustManager[] trustManagers = ca == null ? null : trustManagers(contents.get(2));
        try {
            SSLContext fresh = SSLContext.getInstance("TLS");
            fresh.init(keyManagers, trustManagers, null);
            context = fresh;
            loaded = contents;
        } catch (GeneralSecurityException e) {
            throw invalid("cannot set up TLS: " + Network.describe(e), e);
        }
    }

    private KeyManager keyManager(String certText, String keyText) {
        try {
            List<X509Certificate> chain = Pem.certificates(certText);
            return new FixedKeyManager(chain, Pem.privateKey(keyText, chain.get(0).getPublicKey()));
        } catch (GeneralSecurityException e) {
            throw invalid("cannot use the certificate " + cert + " with the key " + key + ": " + Network.describe(e), e);
        }
    }

    private TrustManager[] trustManagers(String caText) {
        try {
            KeyStore anchors = KeyStore.getInstance(KeyStore.getDefaultType());
            anchors.load(null, null);
            for (X509Certificate certificate : Pem.certificates(caText)) {
                anchors.setCertificateEntry("ca" + anchors.size(), certificate);
            }
            TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
            factory.init(anchors);
            return factory.getTrustManagers();
        } catch (GeneralSecurityException | IOException e) {
            throw invalid("cannot use the CA file " + ca + ": " + Network.describe(e), e);
        }
    }

    private static String read(Path path) {
        if (path == null) {
            return "";
        }
        try (InputStream file = Files.newInputStream(path)) {
            return new String(file.readNBytes(FILE_MAX), ISO_8859_1);
        } catch (NoSuchFileException e) {
            throw invalid("cannot read " + path + ": no such file", e);
        } catch (FileSystemException e) {
            throw invalid("cannot read " + path + ": " + Objects.requireNonNullElse(e.getReason(), "permission denied"), e);
        } catch (IOException e) {
            throw invalid("cannot read " + path + ": " + Network.describe(e), e);
        }
    }

    private static InvalidRequestException invalid(String message, Exception cause) {
        InvalidRequestException error = new InvalidRequestException(message, null);
        error.initCause(cause);
        return error;
    }
}
