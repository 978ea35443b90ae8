package loquet.testing;

import java.util.HashMap;
import java.util.Map;
import loquet.internal.wire.RunAnswer;
import loquet.internal.wire.RunAnswer.Verdict;
import loquet.internal.wire.RunStep;
import loquet.internal.wire.RunStep.Schedule;

/** The fake server's run records ("Runs" in docs/internals/protocol.md), without past runs, the checks of the clock or a limit. */
final class Runs {
    /** The latest run of a key. {@code schedule} is null if only short steps have begun it. */
    record Entry(long token, String name, long launched, int attempts, int status, Schedule schedule) {
    }

    private static final long HOUR_MS = 3_600_000;
    private static final Entry NONE = new Entry(0, "", 0, 0, 0, null);

    private final Map<String, Entry> entries = new HashMap<>();

    Entry get(String key) {
        return entries.getOrDefault(key, NONE);
    }

    boolean forget(String key) {
        return entries.remove(key) != null;
    }

    /** {@code holder} is the name of the exclusive holder that has the token, or null. */
    Verdict apply(String key, RunStep step, long token, String holder) {
        Entry old = get(key);
        boolean isThisRun = step.covers(old.launched);
        boolean isOwn = isThisRun && old.token == token;
        if (step.kind() == RunStep.FINISH) {
            if (isOwn && old.status == RunAnswer.NO_STATUS) {
                entries.put(key, new Entry(token, old.name, old.launched, old.attempts, step.status(), old.schedule));
            }
            return isOwn ? Verdict.OK : Verdict.NOT_HOLDER;
        }
        if (isThisRun && old.status == 0) {
            return Verdict.SUCCEEDED;
        }
        if (old.launched >= step.to()) {
            return Verdict.LATER_RUN;
        }
        if (repeatsOtherZone(step, old)) {
            return Verdict.CLOCKS_DIFFER;
        }
        if (holder == null) {
            return Verdict.NOT_HOLDER;
        }
        if (isOwn || isThisRun && step.kind() == RunStep.BEGIN) {
            return isOwn && old.status == RunAnswer.NO_STATUS ? Verdict.OK : Verdict.UNFINISHED;
        }
        Schedule schedule = isThisRun && step.schedule() == null ? old.schedule : step.schedule();
        entries.put(key, isThisRun ? new Entry(token, holder, old.launched, old.attempts + 1, RunAnswer.NO_STATUS, schedule)
                : new Entry(token, holder, step.launched(), 1, RunAnswer.NO_STATUS, schedule));
        return Verdict.OK;
    }

    /** The rule "Runs in another zone". */
    private static boolean repeatsOtherZone(RunStep step, Entry old) {
        Schedule ours = step.schedule();
        Schedule theirs = old.schedule;
        if (!hasZone(ours) || !hasZone(theirs) || old.launched >= step.from() || theirs.next() <= step.launched()) {
            return false;
        }
        long offsetsMs = 1000 * ((long) theirs.offsetSeconds() - ours.offsetSeconds());
        long aheadMs = old.launched + offsetsMs - step.launched();
        long gapMs = ours.next() - step.launched();
        boolean isRepeat = aheadMs >= 0 && (aheadMs % gapMs == 0 || aheadMs % (theirs.next() - old.launched) == 0);
        return isRepeat && (gapMs > HOUR_MS || offsetsMs > 2 * HOUR_MS);
    }

    private static boolean hasZone(Schedule schedule) {
        return schedule != null && schedule.next() != 0 && schedule.offsetSeconds() != Schedule.NO_OFFSET;
    }
}
