package loquet;

/** The client is closed. */
public final class ClientClosedException extends LoquetException {
    private static final long serialVersionUID = 1;

    /** Creates the exception. {@code key} may be null. */
    public ClientClosedException(String message, String key) {
        super(message, key);
    }
}
