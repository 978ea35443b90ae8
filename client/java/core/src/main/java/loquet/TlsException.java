package loquet;

/** The request had no effect because a certificate was rejected, or only one side uses TLS. */
public final class TlsException extends DeniedException {
    private static final long serialVersionUID = 1;

    /** Creates the exception. {@code key} may be null. */
    public TlsException(String message, String key) {
        super(message, key);
    }
}
