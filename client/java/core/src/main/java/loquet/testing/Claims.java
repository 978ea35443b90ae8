package loquet.testing;

import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** Applies claims to the lock table, and keeps their records: the section "Claims" of docs/internals/protocol.md. */
final class Claims {
    private static final double RECORD_SECONDS = 300;
    /** The limit for one identity, which all clients of the fake server share. */
    private static final int RECORDS_MAX = 16_384;

    record Id(String key, long high, long low) {
        @Override
        public String toString() {
            return "claim"; // The bits are a secret.
        }
    }

    /** The latest attempt of a claim. {@code arrival} is 0 unless it has kept a position. */
    private record Latest(long number, long arrival, double expiresAt) {
    }

    private final Table table;
    /** Oldest first. */
    private final Map<Id, Latest> records = new LinkedHashMap<>();

    Claims(Table table) {
        this.table = table;
    }

    void expireRecords() {
        Iterator<Latest> oldest = records.values().iterator();
        while (oldest.hasNext() && (oldest.next().expiresAt <= table.now() || records.size() > RECORDS_MAX)) {
            oldest.remove();
        }
    }

    /** Returns whether the claim has had this attempt or a later one. */
    boolean hasHad(Id claim, long number) {
        Latest latest = records.get(claim);
        return latest != null && latest.number >= number || attempts(claim).anyMatch(each -> each.number >= number);
    }

    /** Like {@link Table#acquire}, but the attempt takes the place of the earlier ones. */
    boolean acquire(Attempt attempt, boolean waits) {
        Id claim = attempt.claim;
        Latest latest = records.get(claim);
        attempt.arrival = latest == null ? 0 : latest.arrival;
        if (attempt.number > 1) {
            remember(claim, attempt.number, 0);
        }
        Attempt earlier = attempts(claim).filter(each -> !each.renewed).findAny().orElse(null);
        if (earlier != null && earlier.token == 0) {
            earlier.onSuperseded.run();
            attempt.arrival = earlier.arrival;
            table.entry(claim.key).waiters().remove(earlier); // Nobody may advance before the successor is in its place.
        } else if (earlier != null && earlier.limit == attempt.limit && earlier.pool.equals(attempt.pool)) {
            table.replace(claim.key, earlier, attempt);
            return true;
        } else if (earlier != null) {
            table.remove(claim.key, List.of(earlier));
        }
        return table.acquire(claim.key, attempt, waits);
    }

    /** Grants the attempt only if the same one holds the previous key. Either way, it ends the earlier attempts. */
    boolean link(Attempt attempt, String previous) {
        Id before = new Id(previous, attempt.claim.high, attempt.claim.low);
        if (attempts(before).anyMatch(each -> each.number == attempt.number && each.token != 0)) {
            return acquire(attempt, false);
        }
        abandon(attempt.claim, attempt.number);
        return false;
    }

    void abandon(Id claim, long number) {
        if (!hasHad(claim, number + 1)) {
            remember(claim, number, 0);
        }
        List<Attempt> ended = attempts(claim).filter(each -> each.number <= number && !each.renewed).toList();
        ended.stream().filter(each -> each.token == 0).forEach(each -> each.onSuperseded.run());
        table.remove(claim.key, ended);
    }

    /** Lets the next attempt return to the position of a waiter that is leaving the queue. */
    void keepPosition(Attempt waiter) {
        remember(waiter.claim, waiter.number, waiter.arrival);
    }

    private void remember(Id claim, long number, long arrival) {
        records.remove(claim);
        records.put(claim, new Latest(number, arrival, table.now() + RECORD_SECONDS));
    }

    private Stream<Attempt> attempts(Id claim) {
        Table.Entry entry = table.entry(claim.key);
        return Stream.concat(entry.holders().stream(), entry.waiters().stream()).filter(each -> claim.equals(each.claim));
    }
}
