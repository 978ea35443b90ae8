package loquet;

/** The lock is no longer held, or can no longer be assumed to be held. Stop the work that it protects. */
public final class LockLostException extends LoquetException {
    private static final long serialVersionUID = 1;

    /** Whether the lock is known to be gone. */
    private final boolean certain;

    /** Creates the exception. */
    public LockLostException(String message, String key, boolean certain) {
        super(message, key);
        this.certain = certain;
    }

    /** Returns true if the lock is known to be gone, and false if this process merely cannot rely on it any longer. */
    public boolean isCertain() {
        return certain;
    }
}
