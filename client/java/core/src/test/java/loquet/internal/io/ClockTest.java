package loquet.internal.io;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

class ClockTest {
    private double monotonic = 10;
    private double wall = 1e9;
    private double uptime = 500;
    private final Clock clock = new Clock(() -> monotonic, () -> wall, () -> uptime);

    @Test
    void aSuspendCounts() {
        wall += 60;
        uptime += 60;
        assertEquals(70, clock.read(), 1e-6);
    }

    @Test
    void settingTheWallClockDoesNotCount() {
        for (double step : new double[] {3600, -7200}) {
            wall += step;
            assertEquals(10, clock.read());
        }
    }

    @Test
    void withoutAnUptimeOnlyTheMonotonicClockCounts() {
        uptime = Double.NaN;
        wall += 60;
        monotonic += 1;
        assertEquals(11, clock.read());
    }
}
