package loquet.shedlock;

import java.lang.ref.WeakReference;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.OptionalLong;
import java.util.function.Predicate;

/**
 * The fencing tokens of the locks that each thread has acquired.
 *
 * <p>Any thread may unlock a lock, so entries are only marked, and their own thread removes them. They are weakly referenced, because a
 * caller may drop its lock and leave it to expire.
 */
final class ThreadTokens {
    private static final ThreadLocal<Deque<WeakReference<Entry>>> ENTRIES = new ThreadLocal<>();

    /** A token that is visible until {@link #remove} is called or the entry becomes unreachable. */
    static final class Entry {
        private final String name;
        private final long token;
        private final WeakReference<Entry> reference = new WeakReference<>(this);

        private Entry(String name, long token) {
            this.name = name;
            this.token = token;
        }

        void remove() {
            reference.clear();
            prune();
        }
    }

    private ThreadTokens() {
    }

    static Entry add(String name, long token) {
        Entry entry = new Entry(name, token);
        Deque<WeakReference<Entry>> entries = prune();
        entries.push(entry.reference);
        ENTRIES.set(entries);
        return entry;
    }

    static OptionalLong innermost(Predicate<String> hasName) {
        for (WeakReference<Entry> reference : prune()) {
            Entry entry = reference.get();
            if (entry != null && hasName.test(entry.name)) {
                return OptionalLong.of(entry.token);
            }
        }
        return OptionalLong.empty();
    }

    /** Returns this thread's entries, newest first. Leaves nothing in a thread that has none. */
    private static Deque<WeakReference<Entry>> prune() {
        Deque<WeakReference<Entry>> entries = ENTRIES.get();
        if (entries == null) {
            entries = new ArrayDeque<>();
        }
        entries.removeIf(reference -> reference.refersTo(null));
        if (entries.isEmpty()) {
            ENTRIES.remove();
        }
        return entries;
    }
}
