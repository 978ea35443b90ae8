package loquet;

/** The request had no effect because an argument or setting is invalid, or the servers do not support it. */
public sealed class InvalidRequestException extends LoquetException permits PoolMismatchException {
    private static final long serialVersionUID = 1;

    /** Creates the exception. {@code key} may be null. */
    public InvalidRequestException(String message, String key) {
        super(message, key);
    }
}
