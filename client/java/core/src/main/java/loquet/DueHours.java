package loquet;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.Text;

/** The due times within one day: the TIMES of {@code at}, with a period. Times are milliseconds since midnight. */
record DueHours(List<Span> spans, long periodMs) {
    private static final long MINUTE_MS = 60_000;
    private static final long DAY_MS = Protocol.DAY_MS;
    private static final String TIME = "([01]?\\d|2[0-3]):([0-5]\\d)";
    private static final Pattern SPAN = Pattern.compile(TIME + "(?:-" + TIME + ")?");

    /** A range, which is due at its start and then every period up to its end. A single time ends at its start. */
    record Span(long start, long end, boolean isRange) {
    }

    /** Returns an empty list if the word is malformed. */
    static List<Span> parse(String word) {
        List<Span> spans = new ArrayList<>();
        for (String item : word.split(",", -1)) {
            Matcher match = SPAN.matcher(item);
            if (!match.matches()) {
                return List.of();
            }
            boolean isRange = match.group(3) != null;
            spans.add(new Span(timeAt(match, 1), timeAt(match, isRange ? 3 : 1), isRange));
        }
        return spans;
    }

    /** Throws if the times do not ascend, or do not suit the period. */
    static DueHours of(List<Span> spans, long periodMs, DueDays days) {
        if (spans.size() == 1 && !spans.get(0).isRange && periodMs < DAY_MS) {
            if (days.dates() != 0) {
                throw Arguments.invalid("a single time in at repeats every oncePer, so the job would be due all day on its dates. A monthly"
                        + " job has a oncePer of one day. To repeat it, write a range, as in \"1st 00:00-23:59 UTC\"");
            }
            if (DAY_MS % periodMs != 0) {
                throw Arguments.invalid("a single time in at repeats around the clock, so oncePer must divide a day, which "
                        + Text.duration(periodMs) + " does not. List the times, or use \"any\" for an interval timer");
            }
            return new DueHours(List.of(new Span(spans.get(0).start % periodMs, DAY_MS - 1, true)), periodMs);
        }
        long previousEnd = -1;
        for (Span span : spans) {
            if (span.start <= previousEnd || span.end < span.start) {
                throw Arguments.invalid("the times of at must be in ascending order, and must not overlap. Across midnight, write "
                        + "\"00:00-06:00,22:00-23:59\"");
            }
            previousEnd = span.end;
        }
        if (spans.stream().anyMatch(span -> span.isRange && span.end - span.start < periodMs)) {
            throw Arguments.invalid("a range of times in at is shorter than oncePer, which is " + Text.duration(periodMs)
                    + ". A range is due at its start and then once per period, so lower oncePer, or name a single time");
        }
        return new DueHours(spans, periodMs);
    }

    long first() {
        return spans.get(0).start;
    }

    long last() {
        return atOrBefore(DAY_MS);
    }

    /** Returns the shortest time between two spans, if the nearest days with due times are this many days apart. */
    long shortestGap(long days) {
        long shortest = days * DAY_MS + first() - last();
        for (Span span : spans.subList(1, spans.size())) {
            shortest = Math.min(shortest, span.start - atOrBefore(span.start - 1));
        }
        return shortest;
    }

    /** Returns the latest due time up to a time, which must not be before the first. */
    long atOrBefore(long time) {
        int index = spans.size() - 1;
        while (spans.get(index).start > time) {
            index--;
        }
        Span span = spans.get(index);
        return span.start + (Math.min(time, span.end) - span.start) / periodMs * periodMs;
    }

    /** Returns the due time that follows another, which must not be the last. */
    long following(long due) {
        int index = 0;
        while (spans.get(index).end < due) {
            index++;
        }
        return due + periodMs <= spans.get(index).end ? due + periodMs : spans.get(index + 1).start;
    }

    private static long timeAt(Matcher match, int group) {
        return (Integer.parseInt(match.group(group)) * 60L + Integer.parseInt(match.group(group + 1))) * MINUTE_MS;
    }
}
