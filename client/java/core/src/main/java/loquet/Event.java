package loquet;

import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import loquet.internal.wire.Text;

/**
 * Something that happened in a client, for metrics and tracing. See {@link ClientBuilder#onEvent}.
 *
 * @param kind what happened
 * @param key the key concerned
 * @param token the fencing token
 * @param server the server concerned, as HOST:PORT
 * @param duration how long the acquire or renewal took, or for {@code RELEASED} how long the lock was held
 * @param error why the call failed, the lock was lost or the connection ended
 */
public record Event(Kind kind, Optional<String> key, OptionalLong token, Optional<String> server, Optional<Duration> duration,
        Optional<LoquetException> error) {
    /** The kinds of events. */
    public enum Kind {
        /** A server has become usable. */
        CONNECTED,
        /** A server is no longer usable. */
        DISCONNECTED,
        /** A lock was acquired or adopted. */
        ACQUIRED,
        /** An acquire failed, which includes finding the key held. */
        ACQUIRE_FAILED,
        /** A lease was renewed. */
        RENEWED,
        /** A renewal failed. The lock is not necessarily lost. */
        RENEW_FAILED,
        /** A lock was lost. */
        LOST,
        /** The application released or detached a lock. The event has an error if the release failed. */
        RELEASED
    }

    /** Returns a description without the token, because a token authorizes a release. */
    @Override
    public String toString() {
        return kind + key.map(each -> " " + Text.quoted(each)).orElse("") + server.map(each -> " at " + each).orElse("")
                + error.map(each -> ": " + each.getMessage()).orElse("");
    }
}
