package loquet;

/** The request had no effect because a server has reached a limit or quota. Retry later. */
public final class ServerBusyException extends LoquetException {
    private static final long serialVersionUID = 1;

    /** Creates the exception. {@code key} may be null. */
    public ServerBusyException(String message, String key) {
        super(message, key);
    }
}
