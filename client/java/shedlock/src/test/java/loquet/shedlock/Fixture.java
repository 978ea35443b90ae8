package loquet.shedlock;

import static org.junit.jupiter.api.Assertions.assertTrue;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.AppenderBase;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import loquet.Event;
import loquet.LoquetClient;
import loquet.testing.FakeServer;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import org.slf4j.LoggerFactory;

/** A provider with default options on a server of its own, and what it reports. */
final class Fixture implements AutoCloseable {
    static final String KEY = "shedlock/job";

    final FakeServer server;
    final LoquetClient client;
    final LoquetLockProvider provider;
    final List<String> warnings = new CopyOnWriteArrayList<>();

    private final List<Event> events = new CopyOnWriteArrayList<>();
    private final Logger logger = (Logger) LoggerFactory.getLogger("loquet.shedlock");
    private final AppenderBase<ILoggingEvent> appender = new AppenderBase<>() {
        @Override
        protected void append(ILoggingEvent event) {
            if (event.getLevel().isGreaterOrEqual(Level.WARN)) {
                warnings.add(event.getFormattedMessage());
            }
        }
    };

    Fixture(Duration maxLease) {
        server = FakeServer.start(maxLease);
        client = server.builder().onEvent(events::add).build();
        provider = new LoquetLockProvider(client);
        appender.start();
        logger.addAppender(appender);
    }

    static LockConfiguration job(Duration atMost, Duration atLeast) {
        return new LockConfiguration(Instant.now(), "job", atMost, atLeast);
    }

    SimpleLock lock(Duration atMost, Duration atLeast) {
        return provider.lock(job(atMost, atLeast)).orElseThrow();
    }

    boolean isLocked() {
        return !server.holders(KEY).isEmpty();
    }

    long count(Event.Kind kind) {
        return events.stream().filter(event -> event.kind() == kind).count();
    }

    Duration lease() {
        try (LoquetClient observer = server.builder().build()) {
            return observer.statusAsync(KEY, 0).join().holder().orElseThrow().remaining();
        }
    }

    void assertLease(Duration above, Duration atMost) {
        Duration left = lease();
        assertTrue(left.compareTo(above) > 0 && left.compareTo(atMost) <= 0, "the lease ends in " + left);
    }

    @Override
    public void close() {
        logger.detachAppender(appender);
        client.close();
        server.close();
    }
}
