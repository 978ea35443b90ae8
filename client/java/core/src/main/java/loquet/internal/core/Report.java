package loquet.internal.core;

import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import loquet.Event;

/** An {@link Event} in a form that is cheap to create. Fields that do not apply are null, 0 or NaN. */
public record Report(Event.Kind kind, String key, long token, Endpoint server, double seconds, Failure failure) {
    public Event toEvent() {
        return new Event(kind, Optional.ofNullable(key), token == 0 ? OptionalLong.empty() : OptionalLong.of(token),
                Optional.ofNullable(server).map(Endpoint::toString),
                Double.isNaN(seconds) ? Optional.empty() : Optional.of(Duration.ofNanos((long) (seconds * 1e9))),
                Optional.ofNullable(failure).map(Failure::toException));
    }
}
