package loquet;

/**
 * A scheduled job was not started: this run has begun before without succeeding, a later run has begun, or without
 * {@link ScheduleOptions#withAt} the call is late.
 */
public final class UnfinishedException extends LoquetException {
    private static final long serialVersionUID = 1;

    /** Creates the exception. */
    public UnfinishedException(String message, String key) {
        super(message, key);
    }
}
