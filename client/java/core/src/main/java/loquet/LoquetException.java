package loquet;

import java.util.Optional;

/**
 * The base class of all failures. No subclass includes another, except that {@link DeniedException} includes {@link TlsException}, and
 * {@link InvalidRequestException} includes {@link PoolMismatchException}.
 */
public abstract sealed class LoquetException extends RuntimeException permits LockHeldException, ServerBusyException, UnavailableException,
        UnknownOutcomeException, LockLostException, DeniedException, InvalidRequestException, ClientClosedException, UnfinishedException {
    private static final long serialVersionUID = 1;

    /** The key, or null. */
    private final String key;

    LoquetException(String message, String key) {
        super(message);
        this.key = key;
    }

    /** Returns the key that the failed call was about. For several keys, it is the one that failed. */
    public Optional<String> key() {
        return Optional.ofNullable(key);
    }
}
