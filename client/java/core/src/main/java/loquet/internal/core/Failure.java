package loquet.internal.core;

import loquet.ClientClosedException;
import loquet.DeniedException;
import loquet.Holder;
import loquet.InvalidRequestException;
import loquet.LockHeldException;
import loquet.LockLostException;
import loquet.LoquetException;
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
public record Failure(Kind kind, String text, boolean reached, String key, Holder holder) {
    static final Failure ABANDONED = of(Kind.CLOSED, "the call was canceled");
    /** The failure of a request that was not sent because the connections report different instance IDs. */
    static final Failure INSTANCE_CONFLICT = of(Kind.UNAVAILABLE, "connected to two different cluster instances");

    /** After any kind but UNKNOWN, a request was definitely not executed. LOST is certain, and MAYBE_LOST is not. */
    public enum Kind { HELD, BUSY, UNAVAILABLE, UNKNOWN, LOST, MAYBE_LOST, DENIED, TLS, INVALID, CLOSED }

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
        return kind == Kind.DENIED || kind == Kind.TLS || kind == Kind.INVALID || kind == Kind.CLOSED;
    }

    public LoquetException toException() {
        return switch (kind) {
            case HELD -> new LockHeldException(text, key, holder);
            case BUSY -> new ServerBusyException(text, key);
            case UNAVAILABLE -> new UnavailableException(text, key);
            case UNKNOWN -> new UnknownOutcomeException(text, key);
            case LOST, MAYBE_LOST -> new LockLostException(text, key, kind == Kind.LOST);
            case DENIED -> new DeniedException(text, key);
            case TLS -> new TlsException(text, key);
            case INVALID -> new InvalidRequestException(text, key);
            case CLOSED -> new ClientClosedException(text, key);
        };
    }
}
