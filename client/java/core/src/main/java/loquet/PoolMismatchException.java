package loquet;

/** The acquire had no effect because a holder or waiter of the key uses a pool with other items, another order or another size. */
public final class PoolMismatchException extends InvalidRequestException {
    private static final long serialVersionUID = 1;

    /** Creates the exception. {@code key} may be null. */
    public PoolMismatchException(String message, String key) {
        super(message, key);
    }
}
