package loquet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Instant;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import loquet.internal.wire.RunStep;
import org.junit.jupiter.api.Test;

/** Tests due times against the table that all clients share. */
class DueTimeTest {
    @Test
    void followsTheSharedTable() throws IOException {
        String table = Files.readString(Support.ROOT.resolve("tests/clients/due_times.txt"));
        List<MatchResult> rows = Pattern.compile("(?m)^\"(.*)\" +(\\d+) *(.*)$").matcher(table).results().toList();
        assertTrue(rows.size() > 50);
        for (MatchResult row : rows) {
            long periodMs = 1000 * Long.parseLong(row.group(2));
            String[] fields = row.group(3).split(" +");
            if (row.group(3).isEmpty()) {
                assertThrows(InvalidRequestException.class, () -> DueTime.parse(row.group(1)).around(1, periodMs), row.group());
            } else {
                long leadMs = 1000 * Long.parseLong(fields[3]);
                assertEquals(new RunStep(RunStep.BEGIN, 0, ms(fields[1]) - leadMs, ms(fields[2]) - leadMs, ms(fields[1])),
                        DueTime.parse(row.group(1)).around(ms(fields[0]), periodMs), row.group());
            }
        }
    }

    private static long ms(String time) {
        return Instant.parse(time).toEpochMilli();
    }
}
