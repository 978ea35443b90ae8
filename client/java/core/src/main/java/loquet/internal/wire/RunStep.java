package loquet.internal.wire;

import java.nio.ByteBuffer;

/** The step of a RUN request: the section "Runs" of docs/internals/protocol.md. Times are Unix times in milliseconds. */
public record RunStep(int kind, int status, long from, long to, long launched) {
    public static final int BEGIN = 1;
    public static final int TAKE_OVER = 2;
    public static final int FINISH = 3;

    private static final int SIZE = 26;

    /** Returns a begin whose window reaches this far to either side. */
    public static RunStep around(long launched, long reachMs) {
        return new RunStep(BEGIN, 0, Math.max(launched - reachMs, 0), launched + reachMs, launched);
    }

    public static RunStep of(Frame request) {
        ByteBuffer input = ByteBuffer.wrap(request.value());
        return new RunStep(input.get(), input.get() & 0xff, input.getLong(), input.getLong(), input.getLong());
    }

    public RunStep as(int newKind, int newStatus) {
        return new RunStep(newKind, newStatus, from, to, launched);
    }

    /** Returns whether a run that was launched at this time is "this run". A time of 0 stands for no record. */
    public boolean covers(long time) {
        return time != 0 && from <= time && time < to;
    }

    public byte[] encode() {
        return ByteBuffer.allocate(SIZE).put((byte) kind).put((byte) status).putLong(from).putLong(to).putLong(launched).array();
    }
}
