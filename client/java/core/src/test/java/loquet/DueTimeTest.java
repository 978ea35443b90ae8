package loquet;

import static loquet.Support.assertContains;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import loquet.internal.wire.RunStep;
import loquet.internal.wire.RunStep.Schedule;
import org.junit.jupiter.api.Test;

/** Tests the steps that a schedule gives, above all against the table that all clients share. */
class DueTimeTest {
    private static final long HOUR_MS = 3_600_000;
    private static final long DAY_MS = 24 * HOUR_MS;
    private static final long NOON = ms("2026-01-10T12:00:00Z");
    private static final ScheduleOptions NIGHTLY = at("02:00 UTC");

    @Test
    void followsTheSharedTable() throws IOException {
        String table = Files.readString(Support.ROOT.resolve("tests/clients/due_times.txt"));
        List<MatchResult> rows = Pattern.compile("(?m)^\"(.*)\" +(\\d+) +(refused +)?(.*)$").matcher(table).results().toList();
        assertTrue(rows.size() > 500);
        assertEquals(table.lines().filter(line -> !line.isEmpty() && !line.startsWith("#")).count(), rows.size());
        for (MatchResult row : rows) {
            long periodMs = 1000 * Long.parseLong(row.group(2));
            if (row.group(3) != null) {
                String message = refusal(row.group(1), periodMs);
                assertTrue(message.contains(row.group(4)), row.group() + ": " + message);
            } else {
                String[] fields = row.group(4).split(" +");
                long due = ms(fields[1]);
                long next = ms(fields[2]);
                long leadMs = 1000 * Long.parseLong(fields[3]);
                Schedule schedule = new Schedule(next, 7200, Integer.parseInt(fields[4]));
                assertEquals(new RunStep(RunStep.BEGIN, 0, due - leadMs, Math.max(next - leadMs, due + 1), due, schedule),
                        at(row.group(1)).stepFor(ms(fields[0]), periodMs), row.group());
            }
        }
    }

    @Test
    void anIntervalTimerIsDatedByItsCall() {
        assertEquals(new RunStep(RunStep.BEGIN, 0, NOON - 315_000, NOON + 315_000, NOON,
                new Schedule(NOON + 1_260_000, 7200, Schedule.NO_OFFSET)), at(" Any\t").stepFor(NOON, 420_000));
    }

    @Test
    void aPeriodThatIsTooLongNamesTheOneThatFits() {
        assertContains("is 510 min. Lower oncePer", refusal("09:00,17:30 UTC", DAY_MS));
        assertContains("is 28 d. Lower oncePer", refusal("1st 02:00 UTC", 30 * DAY_MS));
        assertContains("A weekly or monthly job names its day in at", refusal("02:00 UTC", 7 * DAY_MS));
    }

    @Test
    void aRefusalShowsNoControlCharacter() {
        for (String at : List.of("\033[2J", "\033[2J*", "\033[2J 02:00 UTC", "02:00 \033[2J")) {
            assertContains("?[2J", refusal(at, DAY_MS));
        }
    }

    @Test
    void theLastOptionAboutOverdueRunsCounts() {
        long next = ms("2026-01-11T02:00:00Z");
        ScheduleOptions never = NIGHTLY.withOverdueAfter(Duration.ofDays(366)).withNeverOverdue();
        assertEquals(new Schedule(0, 7200, 0), never.stepFor(NOON, DAY_MS).schedule());
        assertEquals(new Schedule(next, 2, 0), never.withOverdueAfter(Duration.ofMillis(1001)).stepFor(NOON, DAY_MS).schedule());
        for (Duration time : List.of(Duration.ofMillis(999), Duration.ofDays(366).plusNanos(1), Duration.ofSeconds(Long.MAX_VALUE))) {
            assertThrows(InvalidRequestException.class, () -> NIGHTLY.withOverdueAfter(time));
        }
    }

    @Test
    void aStartIsLateAfterBothHalfThePeriodAndTheGrace() {
        assertFalse(NIGHTLY.isLateStart(12 * HOUR_MS, DAY_MS));
        assertTrue(NIGHTLY.isLateStart(12 * HOUR_MS + 1, DAY_MS));
        assertFalse(NIGHTLY.isLateStart(11 * HOUR_MS, 12 * HOUR_MS));
        assertFalse(NIGHTLY.withOverdueAfter(Duration.ofDays(1)).isLateStart(23 * HOUR_MS, DAY_MS));
        assertFalse(NIGHTLY.withNeverOverdue().isLateStart(23 * HOUR_MS, DAY_MS));
    }

    private static ScheduleOptions at(String at) {
        return ScheduleOptions.defaults().withAt(at);
    }

    private static String refusal(String at, long periodMs) {
        return assertThrows(InvalidRequestException.class, () -> at(at).stepFor(NOON, periodMs), at).getMessage();
    }

    private static long ms(String time) {
        return Instant.parse(time).toEpochMilli();
    }
}
