package loquet;

/** A scheduled job was not started: this run has begun before without succeeding, or a later run has begun. */
public final class UnfinishedException extends LoquetException {
    private static final long serialVersionUID = 1;

    /** Creates the exception. */
    public UnfinishedException(String message, String key) {
        super(message, key);
    }
}
