package loquet.internal.wire;

import java.nio.ByteBuffer;

/** What the client uses of a RUN response. Without a record, {@code launched} and {@code attempts} are 0. */
public record RunAnswer(Verdict verdict, long instance, String name, long clock, long launched, int attempts, int status) {
    /** The verdicts of a begin, take-over or finish, in the order of their codes. UNKNOWN stands for any other code. */
    public enum Verdict { OK, SUCCEEDED, UNFINISHED, LATER_RUN, NOT_HOLDER, CLOCKS_DIFFER, FULL, UNKNOWN }

    public static final int NO_STATUS = 256;

    private static final int SIZE = 39;
    private static final int CLOCK_AT = 1;
    private static final int LAUNCHED_AT = 9;
    private static final int ATTEMPTS_AT = 33;
    private static final int STATUS_AT = 37;

    public static boolean isValid(Frame response) {
        return response.value().length == SIZE;
    }

    public static RunAnswer of(Frame response) {
        ByteBuffer input = ByteBuffer.wrap(response.value());
        Verdict verdict = Verdict.values()[Math.min(input.get(0) & 0xff, Verdict.UNKNOWN.ordinal())];
        return new RunAnswer(verdict, response.instance(), response.name(), input.getLong(CLOCK_AT), input.getLong(LAUNCHED_AT),
                input.getInt(ATTEMPTS_AT), input.getChar(STATUS_AT));
    }

    /** Returns the response of the test double, which leaves the fields that no client reads at 0. */
    public Frame toFrame(String key, long owner) {
        ByteBuffer output = ByteBuffer.allocate(SIZE).put(0, (byte) verdict.ordinal()).putLong(CLOCK_AT, clock)
                .putLong(LAUNCHED_AT, launched).putInt(ATTEMPTS_AT, attempts).putChar(STATUS_AT, (char) status);
        return Frame.of(Op.RUN, key, owner, instance).with(name, output.array());
    }
}
