package loquet.internal.core;

import loquet.ClientClosedException;
import loquet.DeniedException;
import loquet.HolderDetails;
import loquet.InvalidRequestException;
import loquet.LockHeldException;
import loquet.LockLostException;
import loquet.LoquetException;
import loquet.PoolMismatchException;
import loquet.ServerBusyException;
import loquet.TlsException;
import loquet.UnavailableException;
import loquet.UnknownOutcomeException;

/**
 * Why a request or operation failed. It becomes an exception only in the caller's thread, where the stack trace is useful.
 *
 * @param reached whether a server reported the failure, which is more informative than a connection error
 * @param key the key concerned, or null
 * @param holder the holder for {@code HELD}, or null
 */
public record Failure(Kind kind, String text, boolean reached, String key, HolderDetails holder) {
    /** The failure of a release that did nothing because its core is closing. The caller must use {@link Holding#copyTo}. */
    public static final Failure MUST_MOVE = new Failure(Kind.CLOSED, "the client is closed", false, "", null);

    static final Failure CLOSED = of(Kind.CLOSED, "the client is closed");
    /** The failure of a request that was not sent because its token or claim means nothing to the server. */
    static final Failure OTHER_INSTANCE = of(Kind.INVALID, "the ready server belongs to another cluster instance");
    static final Failure ABANDONED = of(Kind.CLOSED, "the call was canceled");
    /** The failure of a request that was not sent because the connections report different instance IDs. */
    static final Failure INSTANCE_CONFLICT = of(Kind.UNAVAILABLE, "connected to two different cluster instances");
    /** The failure of a POOL request whose server does not know the list. */
    static final Failure NEEDS_LIST = reported(Kind.UNAVAILABLE,
            "the server asked for the items of the pool, and the call ended before they were sent");

    /**
     * After any kind but UNKNOWN and STOPPED, a request was definitely not executed. LOST is certain, and MAYBE_LOST is not. STOPPED means
     * that an unexpected error has ended the core, and that its successor accepts the call.
     */
    public enum Kind { HELD, BUSY, UNAVAILABLE, UNKNOWN, LOST, MAYBE_LOST, DENIED, TLS, INVALID, POOL_MISMATCH, CLOSED, STOPPED }

    static Failure of(Kind kind, String text) {
        return new Failure(kind, text, false, null, null);
    }

    static Failure reported(Kind kind, String text) {
        return new Failure(kind, text, true, null, null);
    }

    Failure about(String newKey) {
        return new Failure(kind, text, reached, newKey, holder);
    }

    Failure withText(String newText) {
        return new Failure(kind, newText, reached, key, holder);
    }

    /** Returns whether repeating the request cannot help. */
    boolean isFinal() {
        return kind == Kind.DENIED || kind == Kind.TLS || kind == Kind.INVALID || kind == Kind.POOL_MISMATCH || kind == Kind.CLOSED
                || kind == Kind.STOPPED;
    }

    public boolean isLoss() {
        return kind == Kind.LOST || kind == Kind.MAYBE_LOST;
    }

    public LoquetException toException() {
        return switch (kind) {
            case HELD -> holder == null ? new LockHeldException(text, key, null) : LockHeldException.of(text, key, holder);
            case BUSY -> new ServerBusyException(text, key);
            case UNAVAILABLE -> new UnavailableException(text, key);
            case UNKNOWN, STOPPED -> new UnknownOutcomeException(text, key);
            case LOST, MAYBE_LOST -> new LockLostException(text, key, kind == Kind.LOST);
            case DENIED -> new DeniedException(text, key);
            case TLS -> new TlsException(text, key);
            case INVALID -> new InvalidRequestException(text, key);
            case POOL_MISMATCH -> new PoolMismatchException(text, key);
            case CLOSED -> new ClientClosedException(text, key);
        };
    }
}
