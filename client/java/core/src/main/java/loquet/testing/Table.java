package loquet.testing;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** The lock table of the fake server: the rules of docs/protocol.md, without any I/O. */
final class Table {
    /** The holders and waiters of a key, oldest first. */
    record Entry(List<Attempt> holders, List<Attempt> waiters) {
        int limit() {
            return holders.stream().mapToInt(each -> each.limit).min().orElse(Integer.MAX_VALUE);
        }

        boolean admits(Attempt attempt) {
            return holders.size() < Math.min(limit(), attempt.limit);
        }

        /** Returns whether a holder or waiter has a pool that differs from this one. */
        boolean hasOtherPool(long pool) {
            return pool != 0 && Stream.concat(holders.stream(), waiters.stream()).anyMatch(each -> each.pool != 0 && each.pool != pool);
        }

        int lowestFreeSlot() {
            BitSet taken = new BitSet();
            holders.forEach(each -> taken.set(each.slot));
            return taken.nextClearBit(0);
        }
    }

    private final Map<String, Entry> entries = new HashMap<>();
    private final Consumer<String> onChange;
    private double now;
    private long lastToken;
    private long lastArrival;

    /** {@code onChange} receives a key after its holders have changed. */
    Table(Consumer<String> onChange) {
        this.onChange = onChange;
    }

    double now() {
        return now;
    }

    /** Sets the time, and removes the expired holders. */
    void advance(double time) {
        now = time;
        for (String key : List.copyOf(entries.keySet())) {
            remove(key, entry(key).holders.stream().filter(each -> each.expiresAt <= time).toList());
        }
    }

    Entry entry(String key) {
        return entries.getOrDefault(key, new Entry(List.of(), List.of()));
    }

    /** Returns the holder with this token, or null. */
    Attempt holder(String key, long token) {
        return entry(key).holders.stream().filter(each -> each.token == token).findAny().orElse(null);
    }

    /** Grants or queues the attempt, at the position of its arrival if it has one. Returns false if it can do neither. */
    boolean acquire(String key, Attempt attempt, boolean waits) {
        Entry entry = entries.computeIfAbsent(key, unused -> new Entry(new ArrayList<>(), new ArrayList<>()));
        attempt.arrival = attempt.arrival == 0 ? ++lastArrival : attempt.arrival;
        int position = (int) entry.waiters.stream().filter(each -> each.arrival < attempt.arrival).count();
        boolean isAccepted = waits || position == 0 && entry.admits(attempt);
        if (isAccepted) {
            entry.waiters.add(position, attempt);
        }
        remove(key, List.of()); // This grants the key to the waiters that it admits.
        return isAccepted;
    }

    /** Passes a grant to another attempt with the same limit, ahead of all waiters. */
    void replace(String key, Attempt holder, Attempt successor) {
        Entry entry = entries.get(key);
        entry.holders.remove(holder);
        grant(entry, successor);
        onChange.accept(key);
    }

    /** Releases or withdraws the attempts, and grants the key to the waiters that it then admits. */
    void remove(String key, Collection<Attempt> attempts) {
        Entry entry = entries.get(key);
        if (entry == null) {
            return;
        }
        entry.waiters.removeAll(attempts);
        boolean changed = entry.holders.removeAll(attempts);
        while (!entry.waiters.isEmpty() && entry.admits(entry.waiters.get(0))) {
            grant(entry, entry.waiters.remove(0));
            changed = true;
        }
        if (entry.holders.isEmpty()) {
            entries.remove(key);
        }
        if (changed) {
            onChange.accept(key);
        }
    }

    private void grant(Entry entry, Attempt attempt) {
        attempt.token = ++lastToken;
        attempt.grantedAt = now;
        attempt.expiresAt = now + attempt.lease;
        if (attempt.pool != 0) {
            attempt.slot = entry.lowestFreeSlot();
        }
        entry.holders.add(attempt);
        attempt.onGrant.accept(attempt);
    }
}
