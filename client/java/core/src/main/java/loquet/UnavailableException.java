package loquet;

/** The request had no effect because no server was reachable and ready. This never means that the key is held. */
public final class UnavailableException extends LoquetException {
    private static final long serialVersionUID = 1;

    /** Creates the exception. {@code key} may be null. */
    public UnavailableException(String message, String key) {
        super(message, key);
    }
}
