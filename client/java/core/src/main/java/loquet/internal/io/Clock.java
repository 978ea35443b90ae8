package loquet.internal.io;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.function.DoubleSupplier;

/**
 * The clock for leases and deadlines: System.nanoTime plus the time for which the machine was suspended, which nanoTime omits on Linux
 * and macOS.
 *
 * <p>A suspend shows as a jump of the wall clock. So does setting that clock, and therefore a jump only prompts a look at the kernel's
 * uptime, which includes suspends. Java cannot read that on macOS, so every forward jump counts there. At worst, a lease ends early.
 *
 * <p>nanoTime can go back if the process is restored from a snapshot, as on another machine. This clock then continues where it was.
 */
public final class Clock {
    private static final long ORIGIN = System.nanoTime();
    private static final Clock SYSTEM = new Clock(System.getProperty("os.name", ""),
            () -> 1 + (System.nanoTime() - ORIGIN) / 1e9, () -> System.currentTimeMillis() / 1e3, Clock::readUptime);
    /** A smaller difference between two clocks may be due to their resolution. */
    private static final double JUMP = 0.05;

    private final boolean isMacOs;
    private final DoubleSupplier monotonic;
    private final DoubleSupplier wall;
    private final DoubleSupplier uptime;
    private final double uptimeOffset;
    private volatile double wallOffset;
    private volatile double suspended;
    private volatile double rewound;
    /** A recent monotonic time, including {@code rewound}. It lags by at most JUMP, so that threads rarely write it. */
    private volatile double recent;

    /** {@code uptime} returns NaN if it is unknown. */
    Clock(String osName, DoubleSupplier monotonic, DoubleSupplier wall, DoubleSupplier uptime) {
        isMacOs = osName.startsWith("Mac");
        this.monotonic = monotonic;
        this.wall = wall;
        this.uptime = uptime;
        double start = monotonic.getAsDouble();
        wallOffset = wall.getAsDouble() - start;
        uptimeOffset = uptime.getAsDouble() - start;
    }

    /** Returns a positive number of seconds. */
    public static double now() {
        return SYSTEM.read();
    }

    double read() {
        double earlier = recent; // Read first, so that another thread cannot make it later than the time.
        double time = monotonic.getAsDouble();
        if (time + rewound < earlier) {
            rewound = earlier + JUMP - time;
        } else if (time + rewound > earlier + JUMP) {
            recent = time + rewound;
        }
        if (Math.abs(wall.getAsDouble() - time - wallOffset) > JUMP) {
            recordJump();
        }
        return time + rewound + suspended;
    }

    /** Reads the clocks again, so that a jump counts once however many threads saw it. */
    private synchronized void recordJump() {
        // In this order, a delay between two reads can only underestimate the time suspended, now and at the next jump.
        double before = monotonic.getAsDouble();
        double date = wall.getAsDouble();
        double totalSuspended = isMacOs
                ? suspended + date - monotonic.getAsDouble() - wallOffset
                : uptime.getAsDouble() - monotonic.getAsDouble() - uptimeOffset;
        if (totalSuspended > suspended + JUMP) {
            suspended = totalSuspended;
        }
        wallOffset = date - before;
    }

    private static double readUptime() {
        try (InputStream file = new FileInputStream("/proc/uptime")) {
            return Double.parseDouble(new String(file.readNBytes(64), US_ASCII).split(" ")[0]);
        } catch (IOException | NumberFormatException e) {
            return Double.NaN;
        }
    }
}
