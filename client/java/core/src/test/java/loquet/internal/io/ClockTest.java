package loquet.internal.io;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Random;
import java.util.function.DoubleSupplier;
import org.junit.jupiter.api.Test;

class ClockTest {
    private double monotonic = 10;
    private double wall = 1e9;
    private double uptime = 500;
    private final Clock clock = new Clock("Linux", () -> monotonic, () -> wall, () -> uptime);

    @Test
    void aSuspendCounts() {
        wall += 60;
        uptime += 60;
        assertEquals(70, clock.read(), 1e-6);
    }

    @Test
    void timeGoesOnIfARestoreSetsTheClocksBack() {
        double before = clock.read();
        monotonic -= 400;
        uptime -= 400;
        double restored = clock.read();
        assertTrue(restored >= before && restored < before + 1);
        monotonic += 2;
        assertEquals(restored + 2, clock.read(), 1e-6);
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

    @Test
    void onWindowsTheWallClockDoesNotCount() {
        Clock windows = new Clock("Windows 11", () -> monotonic, () -> wall, () -> Double.NaN);
        wall += 60;
        assertEquals(10, windows.read());
    }

    @Test
    void onMacOsEachForwardJumpCountsOnce() {
        Clock mac = new Clock("Mac OS X", () -> monotonic, () -> wall, () -> Double.NaN);
        wall += 60;
        assertEquals(70, mac.read(), 1e-6);
        wall -= 3600;
        assertEquals(70, mac.read(), 1e-6);
        wall += 30;
        assertEquals(100, mac.read(), 1e-6);
        assertEquals(100, mac.read(), 1e-6);
    }

    @Test
    void onMacOsAPauseBetweenTwoReadsIsNoSuspend() {
        Random random = new Random(1);
        DoubleSupplier afterPause = () -> monotonic += random.nextInt(2);
        Clock mac = new Clock("Mac OS X", afterPause, () -> wall + afterPause.getAsDouble(), () -> Double.NaN);
        for (int i = 0; i < 100; i++) {
            assertTrue(mac.read() <= monotonic);
        }
    }
}
