package loquet.spring.boot;

import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import loquet.Event;

/** Tracks the locks that the application holds. A set is needed because a lost lock may or may not be released afterward. */
final class HeldLocks implements LoquetEventListener {
    private static final int POLL_MS = 10;

    private record Grant(Optional<String> key, OptionalLong token) {
    }

    private final Set<Grant> grants = ConcurrentHashMap.newKeySet();

    @Override
    public void onEvent(Event event) {
        if (event.kind() == Event.Kind.ACQUIRED) {
            grants.add(new Grant(event.key(), event.token()));
        } else if (event.kind() == Event.Kind.RELEASED || event.kind() == Event.Kind.LOST) {
            grants.remove(new Grant(event.key(), event.token()));
        }
    }

    int count() {
        return grants.size();
    }

    /** Returns when no lock is held, or after the timeout. */
    void awaitNone(Duration timeout) throws InterruptedException {
        long deadline = System.nanoTime() + timeout.toNanos();
        while (!grants.isEmpty() && System.nanoTime() - deadline < 0) {
            Thread.sleep(POLL_MS);
        }
    }
}
