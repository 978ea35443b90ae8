package loquet;

/** The request had no effect because a permission is missing or TLS failed. */
public sealed class DeniedException extends LoquetException permits TlsException {
    private static final long serialVersionUID = 1;

    /** Creates the exception. {@code key} may be null. */
    public DeniedException(String message, String key) {
        super(message, key);
    }
}
