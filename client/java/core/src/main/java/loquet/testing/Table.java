package loquet.testing;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

/** The lock table of the fake server: the rules of docs/protocol.md, without any I/O. */
final class Table {
    /** The holders and waiters of a key, oldest first. */
    record Entry(List<Claim> holders, List<Claim> waiters) {
        int limit() {
            return holders.stream().mapToInt(each -> each.limit).min().orElse(Integer.MAX_VALUE);
        }

        boolean admits(Claim claim) {
            return holders.size() < Math.min(limit(), claim.limit);
        }
    }

    private final Map<String, Entry> entries = new HashMap<>();
    private final Consumer<String> onChange;
    private double now;
    private long lastToken;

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
    Claim holder(String key, long token) {
        return entry(key).holders.stream().filter(each -> each.token == token).findAny().orElse(null);
    }

    /** Grants or queues the claim. Returns false if it can do neither. */
    boolean acquire(String key, Claim claim, boolean waits) {
        Entry entry = entries.computeIfAbsent(key, unused -> new Entry(new ArrayList<>(), new ArrayList<>()));
        if (entry.waiters.isEmpty() && entry.admits(claim)) {
            grant(entry, claim);
            onChange.accept(key);
            return true;
        }
        return waits && entry.waiters.add(claim);
    }

    /** Releases or withdraws the claims, and grants the key to the waiters that it then admits. */
    void remove(String key, Collection<Claim> claims) {
        Entry entry = entries.get(key);
        if (entry == null) {
            return;
        }
        entry.waiters.removeAll(claims);
        boolean changed = entry.holders.removeAll(claims);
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

    private void grant(Entry entry, Claim claim) {
        claim.token = ++lastToken;
        claim.grantedAt = now;
        claim.expiresAt = now + claim.lease;
        entry.holders.add(claim);
        claim.onGrant.accept(claim.token);
    }
}
