package loquet.testing;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** The lock table of the fake server: the rules of docs/internals/protocol.md, without reservations and without any I/O. */
final class Table {
    /** The holders and waiters of a key, oldest first. */
    record Entry(List<Attempt> holders, List<Attempt> waiters) {
        int limit() {
            return holders.stream().mapToInt(each -> each.limit).min().orElse(Integer.MAX_VALUE);
        }

        /** Returns whether a holder or waiter has a pool that does not agree with this one. */
        boolean hasOtherPool(FakePool pool) {
            return Stream.concat(holders.stream(), waiters.stream()).anyMatch(each -> !pool.agreesWith(each.pool));
        }

        /** The waiters ahead of the attempt could use the slots below {@code first}, which is 0 if there are none. */
        boolean admits(Attempt attempt, int first) {
            if (first > 0 && first >= attempt.pool.size()) {
                return false;
            }
            List<Attempt> all = Stream.concat(holders.stream(), Stream.of(attempt)).toList();
            int plainLimit = all.stream().filter(each -> each.pool.size() == 0).mapToInt(each -> each.limit).min().orElse(0);
            int largestPool = all.stream().mapToInt(each -> each.pool.size()).filter(size -> size > 0).max().orElse(plainLimit);
            int weight = all.stream().mapToInt(each -> Math.max(each.pool.count(), 1)).sum();
            boolean fitsPlainLimit = plainLimit == 0 || first == 0 && weight <= Math.min(plainLimit, largestPool);
            return fitsPlainLimit && freeSlots(attempt.pool, first).size() == attempt.pool.count();
        }

        /** Returns the lowest free slots from {@code first} on, up to the pool's count. */
        List<Integer> freeSlots(FakePool pool, int first) {
            BitSet taken = new BitSet();
            holders.forEach(each -> each.slots.forEach(taken::set));
            return IntStream.range(first, pool.size()).filter(slot -> !taken.get(slot)).limit(pool.count()).boxed().toList();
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
        int first = entry.waiters.stream().limit(position).mapToInt(Attempt::reach).max().orElse(0);
        boolean isAccepted = waits || entry.admits(attempt, first);
        if (isAccepted) {
            entry.waiters.add(position, attempt);
        }
        remove(key, List.of()); // This grants the key to the waiters that it admits.
        return isAccepted;
    }

    /** Passes a grant to another attempt with the same limit and pool, ahead of all waiters. */
    void replace(String key, Attempt holder, Attempt successor) {
        Entry entry = entries.get(key);
        entry.holders.remove(holder);
        grant(entry, successor, holder.slots);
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
        int first = 0;
        for (Attempt waiter : List.copyOf(entry.waiters)) { // A grant never makes an earlier waiter admissible.
            if (entry.admits(waiter, first)) {
                entry.waiters.remove(waiter);
                grant(entry, waiter, entry.freeSlots(waiter.pool, first));
                changed = true;
            } else {
                first = Math.max(first, waiter.reach());
            }
        }
        if (entry.holders.isEmpty()) {
            entries.remove(key);
        }
        if (changed) {
            onChange.accept(key);
        }
    }

    private void grant(Entry entry, Attempt attempt, List<Integer> slots) {
        attempt.token = ++lastToken;
        attempt.grantedAt = now;
        attempt.expiresAt = now + attempt.lease;
        attempt.slots = slots;
        entry.holders.add(attempt);
        attempt.onGrant.accept(attempt);
    }
}
