package loquet.internal.core;

import java.nio.ByteBuffer;
import java.util.function.IntFunction;
import loquet.internal.core.Failure.Kind;
import loquet.internal.wire.Text;

/**
 * The attempts of one acquisition (the "claim each acquisition" rule). Its bits are a secret, so it has no text form.
 *
 * <p>An attempt is unknown if it was given up without a definite response. It may then hold the key, until a later attempt supersedes it or
 * an abandon ends it.
 */
final class Claim {
    long high;
    long low;
    /** The number of the last attempt that may have been sent. Backoff keeps it far below 2^32 in the longest wait. */
    long attempt;
    /** The cluster instance that received the latest unknown attempt. */
    long instance;
    /** Whether an attempt had links, and so may hold their keys too. */
    boolean hasLinks;

    /** Why the latest unknown attempt was given up, or null if there was none. */
    private Failure unknown;

    /** Numbers an attempt that is about to be sent. The first one draws the claim. */
    void advance(IntFunction<byte[]> entropy) {
        while (high == 0 && low == 0) {
            ByteBuffer bits = ByteBuffer.wrap(entropy.apply(2 * Long.BYTES));
            high = bits.getLong();
            low = bits.getLong();
        }
        attempt++;
    }

    /** Records that nobody waits for the response to an acquire any longer. */
    void giveUp(Request request, Failure why) {
        if (request.connection != null && why.kind() == Kind.UNKNOWN) {
            unknown = why;
            instance = request.connection.instance;
        }
    }

    boolean isUnknown() {
        return unknown != null;
    }

    /** Returns whether the next attempt or an abandon may be sent on this connection. */
    boolean mayUse(Connection connection) {
        return unknown == null || connection.instance == instance;
    }

    /** Returns the outcome of a call that would otherwise end with {@code last}. */
    Failure explain(String key, Failure last) {
        if (unknown == null) {
            return last;
        }
        String cause = unknown == last ? last.text() : unknown.text() + ", and then " + last.text();
        String remedy = last == Failure.OTHER_INSTANCE ? "" : "; the client is abandoning the attempt";
        return Failure.of(Kind.UNKNOWN, "it is unknown whether " + Text.quoted(key) + " was acquired: " + cause + remedy);
    }
}
