package loquet;

import java.time.DateTimeException;
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.time.zone.ZoneRules;
import java.util.List;
import java.util.Locale;
import java.util.function.LongUnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.RunStep;
import loquet.internal.wire.Text;

/**
 * When the runs of a job are due: the "Due times" of docs/internals/protocol.md. Times are in milliseconds since 1970: in UTC, or if they
 * are called local, on the zone's calendar.
 *
 * @param phaseMs counts from midnight, or with a weekday from Thursday's, because 1970 began on a Thursday
 */
record DueTime(boolean hasWeekday, long phaseMs, ZoneRules zone) {
    private static final long MINUTE_MS = 60_000;
    private static final long HOUR_MS = 3_600_000;
    private static final long DAY_MS = Protocol.DAY_MS;
    /** A window begins this much early, because a worker's clock may be behind its scheduler's. */
    private static final long LEAD_MS = 300_000;
    private static final List<String> WEEKDAYS = List.of("thu", "fri", "sat", "sun", "mon", "tue", "wed");
    private static final Pattern SYNTAX = Pattern.compile("\\s*(?:(mon(?:day)?|tue(?:sday)?|wed(?:nesday)?|thu(?:rsday)?|fri(?:day)?"
            + "|sat(?:urday)?|sun(?:day)?)\\s+)?([01]?\\d|2[0-3]):([0-5]\\d)\\s+(UTC|[a-z]+/[\\w/+-]+)\\s*", Pattern.CASE_INSENSITIVE);

    static DueTime parse(String at) {
        Matcher match = SYNTAX.matcher(at);
        if (!match.matches()) {
            throw Arguments.invalid("at must be a time and its zone, such as \"02:00 UTC\" or \"Mon 02:00 Europe/Paris\", not "
                    + Text.quoted(at));
        }
        String weekday = match.group(1);
        int day = weekday == null ? 0 : WEEKDAYS.indexOf(weekday.substring(0, 3).toLowerCase(Locale.ROOT));
        long timeMs = Integer.parseInt(match.group(2)) * HOUR_MS + Integer.parseInt(match.group(3)) * MINUTE_MS;
        return new DueTime(weekday != null, day * DAY_MS + timeMs, rulesOf(match.group(4)));
    }

    private static ZoneRules rulesOf(String name) {
        try {
            return (name.equalsIgnoreCase("UTC") ? ZoneOffset.UTC : ZoneId.of(name)).getRules();
        } catch (DateTimeException e) {
            throw Arguments.invalid("the time zone " + Text.quoted(name) + " of at is unknown: correct its name");
        }
    }

    /** Returns the begin of a call's run, or throws if the period does not fit. */
    RunStep around(long calledMs, long periodMs) {
        if (hasWeekday ? periodMs != 7 * DAY_MS : periodMs % 1000 != 0 || DAY_MS % periodMs != 0) {
            throw Arguments.invalid("oncePer must be 7 days if at has a weekday, and otherwise whole seconds that divide a day, not "
                    + Text.seconds(periodMs) + ". A monthly job uses one day");
        }
        long leadMs = Math.min(LEAD_MS, periodMs / 12);
        long time = calledMs + leadMs;
        long offset = offsetAt(time);
        LongUnaryOperator instantOf = periodMs <= HOUR_MS ? each -> each - offset : this::firstInstant;
        long local = time + offset - Math.floorMod(time + offset - phaseMs, periodMs);
        while (instantOf.applyAsLong(local + periodMs) <= time) { // The clocks were set back across a due time.
            local += periodMs;
        }
        long due = instantOf.applyAsLong(local);
        return new RunStep(RunStep.BEGIN, 0, Math.max(due - leadMs, 0), instantOf.applyAsLong(local + periodMs) - leadMs, Math.max(due, 1));
    }

    private long offsetAt(long time) {
        return zone.getOffset(Instant.ofEpochMilli(time)).getTotalSeconds() * 1000L;
    }

    /** Returns when the zone's clocks first reach or pass a local time. */
    private long firstInstant(long local) {
        long time = local - Math.max(offsetAt(local - 2 * DAY_MS), offsetAt(local + 2 * DAY_MS));
        while (time + offsetAt(time) < local) {
            time += MINUTE_MS;
        }
        return time;
    }
}
