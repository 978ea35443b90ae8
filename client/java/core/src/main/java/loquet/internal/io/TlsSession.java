package loquet.internal.io;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Map;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import javax.net.ssl.SSLException;
import loquet.internal.core.Endpoint;
import loquet.internal.wire.Text;

/** The TLS state of one connection: bytes in, bytes out. All buffers are ready for appending between calls. */
final class TlsSession {
    enum Step { PROGRESS, OPENED, DECRYPTED, NEEDS_INPUT, NEEDS_TASKS, CLOSED }

    private static final String NOT_TLS = "does not use TLS, but the client is configured for it";
    private static final String REJECTED = "rejected the client certificate";
    private static final Map<String, String> ALERTS = Map.of(
            "certificate_required", "requires a client certificate: set certFile and keyFile",
            "handshake_failure", "rejected the TLS handshake: it may require a client certificate",
            "certificate_expired", REJECTED + ": it has expired",
            "bad_certificate", REJECTED + ": it is not valid yet, has no name, or is malformed",
            "unknown_ca", REJECTED + ": it is self-signed or from an untrusted CA",
            "decrypt_error", REJECTED + ": it is not signed by a CA that the server trusts",
            "unsupported_certificate", REJECTED + ": it lacks the key usage clientAuth, or this is a peer port",
            "certificate_revoked", REJECTED + ": it is revoked",
            "certificate_unknown", REJECTED + ": it violates its CA's constraints; "
                    + "if its only name is a plain CN, the server needs trust_plain_cn",
            "protocol_version", "requires a different TLS version");
    /** The first byte of a TLS record is in this range. */
    private static final int CONTENT_TYPE_MIN = 20;
    private static final int CONTENT_TYPE_MAX = 23;

    private final Credentials credentials;
    private final Endpoint endpoint;
    private SSLEngine engine;
    private ByteBuffer incoming;
    private ByteBuffer outgoing = ByteBuffer.allocate(0);
    /** Why {@link #begin} failed. */
    private Exception startError;
    private boolean hasSeenRecord;
    private boolean opened;

    TlsSession(Credentials credentials, Endpoint endpoint) {
        this.credentials = credentials;
        this.endpoint = endpoint;
    }

    /** If a retry with the same files cannot fix the error, returns a text that is meant to follow the server's name. Otherwise null. */
    static String describeRefusal(IOException error) {
        if (!(error instanceof SSLException)) {
            return null;
        }
        boolean isCertificate = false;
        Throwable root = error;
        while (root.getCause() != null) {
            root = root.getCause();
            isCertificate |= root instanceof CertificateException;
        }
        if (isCertificate) {
            return "presented a certificate that is not trusted: " + Text.printable(String.valueOf(root.getMessage()));
        }
        String message = Network.describe(error);
        // The JDK reports an alert only in the message, which ends with its name.
        return message.equals(NOT_TLS) ? NOT_TLS : ALERTS.get(message.substring(message.lastIndexOf(' ') + 1));
    }

    /** Creates the engine and the first message. This is slow and may read files. {@link #step} reports a failure. */
    void begin() {
        try {
            engine = credentials.newEngine(endpoint);
            incoming = ByteBuffer.allocate(engine.getSession().getPacketBufferSize());
            engine.beginHandshake();
            wrap(ByteBuffer.allocate(0));
        } catch (SSLException | RuntimeException e) {
            startError = e;
        }
    }

    /** Runs the slow steps of the handshake. */
    void runTasks() {
        for (Runnable task = engine.getDelegatedTask(); task != null; task = engine.getDelegatedTask()) {
            task.run();
        }
    }

    ByteBuffer incoming() {
        return incoming;
    }

    /** Advances the handshake, or decrypts one record into {@code plain}. */
    Step step(ByteBuffer plain) throws SSLException {
        if (startError != null) {
            throw new SSLException("cannot start TLS: " + Network.describe(startError));
        }
        try {
            HandshakeStatus status = engine.getHandshakeStatus();
            if (status == HandshakeStatus.NEED_TASK) {
                return Step.NEEDS_TASKS;
            }
            if (status == HandshakeStatus.NEED_WRAP) {
                return wrap(ByteBuffer.allocate(0)).getStatus() == SSLEngineResult.Status.OK ? Step.PROGRESS : Step.CLOSED;
            }
            if (status == HandshakeStatus.NOT_HANDSHAKING && !opened) {
                requireAlternativeName();
                opened = true;
                return Step.OPENED;
            }
            return unwrap(plain);
        } catch (RuntimeException e) { // from a provider, or an application's key or trust manager
            throw new SSLException(Network.describe(e), e);
        }
    }

    /** Moves all of {@code plain} into the buffer of bytes to send, and returns that buffer. */
    ByteBuffer encrypt(ByteBuffer plain) throws SSLException {
        plain.flip();
        try {
            while (opened && plain.hasRemaining()) {
                if (wrap(plain).bytesProduced() == 0) {
                    break; // A handshake is in progress, or the session has ended.
                }
            }
        } finally {
            plain.compact();
        }
        return outgoing;
    }

    /** Returns the last bytes to send: the alert after a failure, so that the server can log it, or else close_notify. */
    ByteBuffer farewell() throws SSLException {
        if (startError == null) {
            engine.closeOutbound();
            wrap(ByteBuffer.allocate(0));
        }
        return outgoing;
    }

    /** Returns the name by which servers identify this client, or null if it has presented no certificate. */
    String certificateName() {
        Certificate[] chain = engine.getSession().getLocalCertificates();
        return chain != null && chain[0] instanceof X509Certificate own ? CertificateNames.identity(own) : null;
    }

    private SSLEngineResult wrap(ByteBuffer plain) throws SSLException {
        int needed = engine.getSession().getPacketBufferSize();
        if (outgoing.remaining() < needed) {
            outgoing = ByteBuffer.allocate(2 * outgoing.position() + needed).put(outgoing.flip());
        }
        return engine.wrap(plain, outgoing);
    }

    private Step unwrap(ByteBuffer plain) throws SSLException {
        if (incoming.position() == 0) {
            return Step.NEEDS_INPUT;
        }
        if (!hasSeenRecord && (incoming.get(0) < CONTENT_TYPE_MIN || incoming.get(0) > CONTENT_TYPE_MAX)) {
            throw new SSLException(NOT_TLS);
        }
        hasSeenRecord = true;
        SSLEngineResult result;
        try {
            result = engine.unwrap(incoming.flip(), plain);
        } finally {
            incoming.compact();
        }
        if (result.getStatus() == SSLEngineResult.Status.BUFFER_OVERFLOW || !incoming.hasRemaining()) {
            throw new SSLException("a TLS record is too long");
        }
        if (result.getStatus() == SSLEngineResult.Status.CLOSED) {
            return Step.CLOSED;
        }
        return result.bytesProduced() > 0 ? Step.DECRYPTED : result.bytesConsumed() > 0 ? Step.PROGRESS : Step.NEEDS_INPUT;
    }

    /**
     * Completes the verification of a host name, before any request is sent. The JDK cannot verify some names, and it matches the others
     * against the common name of a certificate without DNS names, which the protocol forbids.
     */
    private void requireAlternativeName() throws SSLException {
        X509Certificate certificate = (X509Certificate) engine.getSession().getPeerCertificates()[0];
        String host = Credentials.hostOf(endpoint);
        if (!CertificateNames.isVerifiedByJdk(host) && !CertificateNames.matches(certificate, host)) {
            throw new SSLException(new CertificateException("none of its DNS names matches " + host));
        }
        if (endpoint.literal() == null && !CertificateNames.hasDnsName(certificate)) {
            throw new SSLException(new CertificateException("it has no DNS name among its subject alternative names"));
        }
    }
}
