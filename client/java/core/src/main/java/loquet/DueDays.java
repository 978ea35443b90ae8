package loquet;

import java.time.DayOfWeek;
import java.time.LocalDate;
import java.time.Month;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import loquet.internal.wire.Text;

/**
 * The DAYS of {@code at}. A day is counted from 1970 on the zone's calendar. Each component is a set of bits, where bit 0 stands for
 * January, the 1st or Monday. The highest bit of {@code dates} stands for a month's last day. An empty set matches every day.
 */
record DueDays(int months, int dates, int weekdays) {
    private static final int LAST = 31;
    /** All clients take the gaps between days from the same years, which have two leap days. */
    private static final long SAMPLE_START = LocalDate.of(2021, 1, 1).toEpochDay();
    private static final long SAMPLE_END = LocalDate.of(2029, 1, 1).toEpochDay();
    /** For months, dates and weekdays, the bit of each name in lower case. */
    private static final List<Map<String, Integer>> KINDS = List.of(namesOf(Month.values()), dateNames(), namesOf(DayOfWeek.values()));

    static DueDays parse(List<String> words) {
        int[] sets = new int[KINDS.size()];
        for (String word : words) {
            int kind = 0;
            while (kind < sets.length && (sets[kind] != 0 || bitsOf(word, KINDS.get(kind)) == 0)) {
                kind++;
            }
            if (kind == sets.length) {
                throw Arguments.invalid("at cannot have " + Text.quoted(word) + " before its time. Name days in at most one word for each"
                        + " of weekdays, dates and months, such as \"Mon-Fri\", \"1st,15th,last\" or \"Jan,Jul\"");
            }
            sets[kind] = bitsOf(word, KINDS.get(kind));
        }
        return new DueDays(sets[0], sets[1], sets[2]);
    }

    /** Returns whether this is like "1st Mon", which looks like the first Monday, but matches only a Monday that is the 1st. */
    boolean isMisleading() {
        return weekdays != 0 && dates != 0 && Integer.bitCount(dates) < 7;
    }

    /** Returns the fewest days from one matching day to the next, or 0 if fewer than two days of the sample match. */
    long shortestGap() {
        long shortest = 0;
        long previous = 0;
        for (long day = SAMPLE_START; day < SAMPLE_END && shortest != 1; day++) {
            if (matches(day)) {
                if (previous != 0 && (shortest == 0 || day - previous < shortest)) {
                    shortest = day - previous;
                }
                previous = day;
            }
        }
        return shortest;
    }

    /** Returns the nearest matching day after this one, or with a direction of -1 before it. There is one if there is a shortest gap. */
    long nearest(long day, int direction) {
        long found = day + direction;
        while (!matches(found)) {
            found += direction;
        }
        return found;
    }

    boolean matches(long day) {
        LocalDate date = LocalDate.ofEpochDay(day);
        boolean hasDate = has(dates, date.getDayOfMonth() - 1) || has(dates, LAST) && date.getDayOfMonth() == date.lengthOfMonth();
        return hasDate && has(months, date.getMonthValue() - 1) && has(weekdays, date.getDayOfWeek().ordinal());
    }

    private static boolean has(int set, int bit) {
        return set == 0 || (set >>> bit & 1) != 0;
    }

    /** Returns 0 unless the word is a list of these names, or of ranges of them. */
    private static int bitsOf(String word, Map<String, Integer> names) {
        int set = 0;
        for (String item : word.toLowerCase(Locale.ROOT).split(",", -1)) {
            String[] ends = item.split("-", 2);
            Integer first = names.get(ends[0]);
            Integer last = names.get(ends[ends.length - 1]);
            if (first == null || last == null) {
                return 0;
            }
            int fromFirst = -1 << first;
            int untilLast = -1 >>> (LAST - last);
            set |= first <= last ? fromFirst & untilLast : fromFirst | untilLast;
        }
        return set;
    }

    private static Map<String, Integer> namesOf(Enum<?>[] constants) {
        Map<String, Integer> names = new HashMap<>();
        for (Enum<?> each : constants) {
            String name = each.name().toLowerCase(Locale.ROOT);
            names.put(name, each.ordinal());
            names.put(name.substring(0, 3), each.ordinal());
        }
        return names;
    }

    private static Map<String, Integer> dateNames() {
        Map<String, Integer> names = new HashMap<>(Map.of("last", LAST));
        for (int date = 1; date <= LAST; date++) {
            String suffix = switch (date) {
                case 1, 21, 31 -> "st";
                case 2, 22 -> "nd";
                case 3, 23 -> "rd";
                default -> "th";
            };
            names.put(date + suffix, date - 1);
        }
        return names;
    }
}
