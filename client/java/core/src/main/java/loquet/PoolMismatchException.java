package loquet;

/** The acquire had no effect because the key is in use with a pool that does not agree, such as one with other items or another order. */
public final class PoolMismatchException extends InvalidRequestException {
    private static final long serialVersionUID = 1;

    /** Creates the exception. {@code key} may be null. */
    public PoolMismatchException(String message, String key) {
        super(message, key);
    }
}
