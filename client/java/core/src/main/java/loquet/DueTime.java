package loquet;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.time.zone.ZoneOffsetTransition;
import java.time.zone.ZoneRules;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.RunStep;
import loquet.internal.wire.Text;

/**
 * When the runs of a job are due: the "Due times" of docs/internals/protocol.md. Times are in milliseconds since 1970: in UTC, or if they
 * are called local, on the zone's calendar.
 */
final class DueTime {
    /** An interval timer, which has no due times. */
    static final DueTime ANY = new DueTime("any", new DueDays(0, 0, 0), List.of(), ZoneOffset.UTC.getRules());

    private static final int AT_MAX = 200;
    private static final long HOUR_MS = 3_600_000;
    private static final long DAY_MS = Protocol.DAY_MS;
    /** A window begins this much early, because a worker's clock may be behind its scheduler's. */
    private static final long LEAD_MS = 300_000;
    /** Interval timers drift and restart, so their next run counts as due only after this many periods. */
    private static final int ANY_NEXT_PERIODS = 3;
    private static final Pattern WORD = Pattern.compile("\\S+");
    private static final Pattern HALF_OF_DAY = Pattern.compile("[AP]M", Pattern.CASE_INSENSITIVE);
    private static final Pattern ZONE = Pattern.compile("UTC|[a-z]+/[\\w/+-]+", Pattern.CASE_INSENSITIVE);

    final String text;
    private final DueDays days;
    private final long shortestGapDays;
    private final List<DueHours.Span> spans;
    private final ZoneRules zone;

    private DueTime(String text, DueDays days, List<DueHours.Span> spans, ZoneRules zone) {
        this.text = text;
        this.days = days;
        shortestGapDays = days.shortestGap();
        this.spans = spans;
        this.zone = zone;
    }

    static InvalidRequestException missing() {
        return Arguments.invalid("a scheduled job needs at, which repeats its schedule: use withAt(\"02:00 UTC\") or "
                + "withAt(\"Mon-Fri 02:00 Europe/Paris\"), or withAt(\"any\") for an interval timer");
    }

    /** Throws for the causes that do not depend on the period. */
    static DueTime parse(String at) {
        List<String> words = wordsOf(at);
        if (words.size() == 1 && words.get(0).equalsIgnoreCase(ANY.text)) {
            return ANY;
        }
        int index = (int) words.stream().takeWhile(word -> !word.contains(":")).count();
        List<DueHours.Span> spans = index < words.size() ? DueHours.parse(words.get(index)) : List.of();
        if (spans.isEmpty() || index + 1 < words.size() && HALF_OF_DAY.matcher(words.get(index + 1)).matches()) {
            throw Arguments.invalid("at needs times on the 24-hour clock, as in \"02:00 UTC\", \"09:00,17:30 UTC\" or "
                    + "\"Mon-Fri 09:00-17:45 UTC\", or else only the word \"any\", but is " + Text.quoted(at));
        }
        DueDays days = DueDays.parse(words.subList(0, index));
        ZoneRules zone = rulesOf(String.join(" ", words.subList(index + 1, words.size())));
        if (days.isMisleading()) {
            throw Arguments.invalid("a day must match both the weekday and the dates of at, so " + Text.quoted(at)
                    + " would leave out most months. For the first Monday, write \"1st-7th Mon\"");
        }
        return new DueTime(String.join(" ", words), days, spans, zone);
    }

    private static List<String> wordsOf(String at) {
        if (at.getBytes(UTF_8).length > AT_MAX) {
            throw Arguments.invalid("at must have at most " + AT_MAX + " bytes. Shorten its lists with ranges, such as \"Mon-Fri\"");
        }
        if (at.contains("*") || at.contains("@")) {
            throw Arguments.invalid("at takes no cron expression, such as " + Text.quoted(at)
                    + ". Name the days, times and zone, as in \"Mon-Fri 02:00 UTC\"");
        }
        List<String> words = WORD.matcher(at).results().map(MatchResult::group).toList();
        if (words.isEmpty()) {
            throw missing();
        }
        return words;
    }

    private static ZoneRules rulesOf(String name) {
        if (!ZONE.matcher(name).matches()) {
            throw Arguments.invalid("at must end with one time zone after its times: UTC, or a name such as Europe/Paris"
                    + (name.isEmpty() ? "" : ", not " + Text.quoted(name)));
        }
        try {
            return (name.equalsIgnoreCase("UTC") ? ZoneOffset.UTC : ZoneId.of(name)).getRules();
        } catch (DateTimeException e) {
            throw Arguments.invalid("the time zone " + Text.quoted(name) + " of at is unknown: correct its name, or update the JDK");
        }
    }

    /** Returns the begin of a call's run, or throws if the period does not fit. */
    RunStep around(long calledMs, long periodMs, int graceSeconds) {
        if (this == ANY) {
            return RunStep.around(calledMs, periodMs * 3 / 4)
                    .with(new RunStep.Schedule(calledMs + ANY_NEXT_PERIODS * periodMs, graceSeconds, RunStep.Schedule.NO_OFFSET));
        }
        DueHours hours = hoursFor(periodMs);
        long leadMs = Math.min(LEAD_MS, periodMs / 12);
        long time = calledMs + leadMs;
        long offsetMs = offsetSecondsAt(time) * 1000L;
        long local = atOrBefore(time + offsetMs, hours);
        long nextLocal = following(local, hours);
        long due = local - offsetMs;
        long next = nextLocal - offsetMs;
        if (nextLocal - local != periodMs || periodMs > HOUR_MS) {
            due = firstInstant(local);
            next = firstInstant(nextLocal);
            while (next <= time) { // The clocks were set back across a due time.
                nextLocal = following(nextLocal, hours);
                due = next;
                next = firstInstant(nextLocal);
            }
        }
        long launched = Math.max(due, 1);
        return new RunStep(RunStep.BEGIN, 0, Math.max(due - leadMs, 0), Math.max(next - leadMs, launched + 1), launched,
                new RunStep.Schedule(next, graceSeconds, offsetSecondsAt(due)));
    }

    private DueHours hoursFor(long periodMs) {
        DueHours hours = DueHours.of(spans, periodMs, days);
        if (shortestGapDays == 0) {
            throw Arguments.invalid("the days of at " + Text.quoted(text) + " hardly ever occur. Check its dates and months");
        }
        long gapMs = hours.shortestGap(shortestGapDays);
        if (periodMs > gapMs) {
            throw Arguments.invalid("oncePer is " + Text.duration(periodMs) + ", but the shortest gap between the due times of at "
                    + Text.quoted(text) + " is " + Text.duration(gapMs) + ". Lower oncePer to that. A weekly or monthly job names its day"
                    + " in at, as in \"Mon 02:00 UTC\" or \"1st 02:00 UTC\"");
        }
        return hours;
    }

    private long atOrBefore(long local, DueHours hours) {
        long day = Math.floorDiv(local, DAY_MS);
        long time = local - day * DAY_MS;
        if (time >= hours.first() && days.matches(day)) {
            return day * DAY_MS + hours.atOrBefore(time);
        }
        return days.nearest(day, -1) * DAY_MS + hours.last();
    }

    private long following(long localDue, DueHours hours) {
        long day = Math.floorDiv(localDue, DAY_MS);
        long time = localDue - day * DAY_MS;
        return time < hours.last() ? day * DAY_MS + hours.following(time) : days.nearest(day, 1) * DAY_MS + hours.first();
    }

    private int offsetSecondsAt(long time) {
        return zone.getOffset(Instant.ofEpochMilli(time)).getTotalSeconds();
    }

    /** Returns when the zone's clocks first reach or pass a local time. */
    private long firstInstant(long local) {
        LocalDateTime clock = LocalDateTime.ofEpochSecond(local / 1000, 0, ZoneOffset.UTC);
        ZoneOffsetTransition change = zone.getTransition(clock);
        if (change != null && change.isGap()) {
            return change.getInstant().toEpochMilli();
        }
        return local - (change == null ? zone.getOffset(clock) : change.getOffsetBefore()).getTotalSeconds() * 1000L;
    }
}
