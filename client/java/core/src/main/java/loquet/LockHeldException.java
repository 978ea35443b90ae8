package loquet;

import java.util.Optional;

/** The lock was not acquired because a server confirmed that the key is held or reserved. */
public final class LockHeldException extends LoquetException {
    private static final long serialVersionUID = 1;

    private final transient Holder holder;
    private final transient HolderDetails details;

    /** Creates the exception. {@code holder} may be null. */
    public LockHeldException(String message, String key, Holder holder) {
        this(message, key, holder, null);
    }

    private LockHeldException(String message, String key, Holder holder, HolderDetails details) {
        super(message, key);
        this.holder = holder;
        this.details = details;
    }

    /** Creates the exception with the details of its holder. */
    public static LockHeldException of(String message, String key, HolderDetails details) {
        return new LockHeldException(message, key, details.status().holder().orElse(null), details);
    }

    /** Returns the oldest holder, if the server named it promptly. */
    public Optional<Holder> holder() {
        return Optional.ofNullable(holder);
    }

    /** Returns that holder's slots and items, or the reason if it stands for a reservation. */
    public Optional<HolderDetails> details() {
        return Optional.ofNullable(details);
    }
}
