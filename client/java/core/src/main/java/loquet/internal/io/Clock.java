package loquet.internal.io;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.function.DoubleSupplier;

/**
 * The clock for leases and deadlines: System.nanoTime plus, on Linux, the time for which the machine was suspended.
 *
 * <p>A suspend shows as a jump of the wall clock. So does setting that clock, and therefore a jump only prompts a look at the kernel's
 * uptime, which includes suspends.
 */
public final class Clock {
    private static final long ORIGIN = System.nanoTime();
    private static final Clock SYSTEM =
            new Clock(() -> 1 + (System.nanoTime() - ORIGIN) / 1e9, () -> System.currentTimeMillis() / 1e3, Clock::readUptime);
    /** A smaller difference between two clocks may be due to their resolution. */
    private static final double JUMP = 0.05;

    private final DoubleSupplier monotonic;
    private final DoubleSupplier wall;
    private final DoubleSupplier uptime;
    private final double uptimeOffset;
    private volatile double wallOffset;
    private volatile double suspended;

    /** {@code uptime} returns NaN if it is unknown. */
    Clock(DoubleSupplier monotonic, DoubleSupplier wall, DoubleSupplier uptime) {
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
        double time = monotonic.getAsDouble();
        double offset = wall.getAsDouble() - time;
        if (Math.abs(offset - wallOffset) > JUMP) {
            // In this order, a delay between the two reads can only underestimate the time suspended.
            recordJump(offset, uptime.getAsDouble() - monotonic.getAsDouble() - uptimeOffset);
        }
        return time + suspended;
    }

    private synchronized void recordJump(double offset, double totalSuspended) {
        if (totalSuspended > suspended + JUMP) {
            suspended = totalSuspended;
        }
        wallOffset = offset;
    }

    private static double readUptime() {
        try (InputStream file = new FileInputStream("/proc/uptime")) {
            return Double.parseDouble(new String(file.readNBytes(64), US_ASCII).split(" ")[0]);
        } catch (IOException | NumberFormatException e) {
            return Double.NaN;
        }
    }
}
