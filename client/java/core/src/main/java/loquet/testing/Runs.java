package loquet.testing;

import java.util.HashMap;
import java.util.Map;
import loquet.internal.wire.RunAnswer;
import loquet.internal.wire.RunAnswer.Verdict;
import loquet.internal.wire.RunStep;

/** The fake server's run records ("Runs" in docs/internals/protocol.md), without the checks of the clock or a limit. */
final class Runs {
    /** The latest run of a key. */
    record Entry(long token, String name, long launched, int attempts, int status) {
    }

    private static final Entry NONE = new Entry(0, "", 0, 0, 0);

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
                entries.put(key, new Entry(token, old.name, old.launched, old.attempts, step.status()));
            }
            return isOwn ? Verdict.OK : Verdict.NOT_HOLDER;
        }
        if (isThisRun && old.status == 0) {
            return Verdict.SUCCEEDED;
        }
        if (old.launched >= step.to()) {
            return Verdict.LATER_RUN;
        }
        if (holder == null) {
            return Verdict.NOT_HOLDER;
        }
        if (isOwn || isThisRun && step.kind() == RunStep.BEGIN) {
            return isOwn && old.status == RunAnswer.NO_STATUS ? Verdict.OK : Verdict.UNFINISHED;
        }
        entries.put(key, isThisRun ? new Entry(token, holder, old.launched, old.attempts + 1, RunAnswer.NO_STATUS)
                : new Entry(token, holder, step.launched(), 1, RunAnswer.NO_STATUS));
        return Verdict.OK;
    }
}
