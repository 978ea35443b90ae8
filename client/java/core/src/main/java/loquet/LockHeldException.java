package loquet;

import java.util.Optional;

/** The lock was not acquired because a server confirmed that the key is held. */
public final class LockHeldException extends LoquetException {
    private static final long serialVersionUID = 1;

    private final transient Holder holder;

    /** Creates the exception. {@code holder} may be null. */
    public LockHeldException(String message, String key, Holder holder) {
        super(message, key);
        this.holder = holder;
    }

    /** Returns the oldest holder, if the server named it promptly. */
    public Optional<Holder> holder() {
        return Optional.ofNullable(holder);
    }
}
