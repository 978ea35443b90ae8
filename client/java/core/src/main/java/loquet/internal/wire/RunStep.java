package loquet.internal.wire;

import java.nio.ByteBuffer;

/**
 * The step of a RUN request: the section "Runs" of docs/internals/protocol.md. Times are Unix times in milliseconds.
 *
 * @param schedule null in a short step
 */
public record RunStep(int kind, int status, long from, long to, long launched, Schedule schedule) {
    public static final int BEGIN = 1;
    public static final int TAKE_OVER = 2;
    public static final int FINISH = 3;

    private static final int SHORT_SIZE = 26;
    private static final int LONG_SIZE = 42;

    /**
     * What a long step adds.
     *
     * @param next when the following run is due, or 0 if the job must never be overdue
     * @param graceSeconds how late that run may begin
     * @param offsetSeconds the zone's offset at {@code launched}, east of UTC
     */
    public record Schedule(long next, int graceSeconds, int offsetSeconds) {
        public static final int NO_OFFSET = Integer.MIN_VALUE;
    }

    /** Returns a short begin whose window reaches this far to either side. */
    public static RunStep around(long launched, long reachMs) {
        return new RunStep(BEGIN, 0, Math.max(launched - reachMs, 0), launched + reachMs, launched, null);
    }

    public static RunStep of(Frame request) {
        ByteBuffer input = ByteBuffer.wrap(request.value());
        return new RunStep(input.get(), input.get() & 0xff, input.getLong(), input.getLong(), input.getLong(),
                input.hasRemaining() ? new Schedule(input.getLong(), input.getInt(), input.getInt()) : null);
    }

    public RunStep as(int newKind, int newStatus) {
        return new RunStep(newKind, newStatus, from, to, launched, schedule);
    }

    public RunStep with(Schedule newSchedule) {
        return new RunStep(kind, status, from, to, launched, newSchedule);
    }

    /** Returns whether a run that was launched at this time is "this run". A time of 0 stands for no record. */
    public boolean covers(long time) {
        return time != 0 && from <= time && time < to;
    }

    /** Returns the bytes for a connection at this feature level. The schedule is left out if that level would refuse it. */
    public byte[] encode(int level) {
        boolean isLong = schedule != null && level >= Protocol.LEVEL_SCHEDULES;
        ByteBuffer output = ByteBuffer.allocate(isLong ? LONG_SIZE : SHORT_SIZE);
        output.put((byte) kind).put((byte) status).putLong(from).putLong(to).putLong(launched);
        if (isLong) {
            output.putLong(schedule.next).putInt(schedule.graceSeconds).putInt(schedule.offsetSeconds);
        }
        return output.array();
    }
}
