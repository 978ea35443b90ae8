package loquet;

/** No response arrived in time, so the request may have taken effect. After an acquire, do not start the work. Retrying is safe. */
public final class UnknownOutcomeException extends LoquetException {
    private static final long serialVersionUID = 1;

    /** Creates the exception. {@code key} may be null. */
    public UnknownOutcomeException(String message, String key) {
        super(message, key);
    }
}
