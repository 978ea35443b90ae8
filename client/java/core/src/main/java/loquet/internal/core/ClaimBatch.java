package loquet.internal.core;

import java.nio.ByteBuffer;
import java.util.function.IntFunction;

/** Random numbers for claims. They are drawn in batches, because a system call for each acquire would be measurable. */
final class ClaimBatch {
    private static final int CLAIM_BYTES = 16;

    private final IntFunction<byte[]> entropy;
    private ByteBuffer batch = ByteBuffer.allocate(0);

    ClaimBatch(IntFunction<byte[]> entropy) {
        this.entropy = entropy;
    }

    long next() {
        if (!batch.hasRemaining()) {
            batch = ByteBuffer.wrap(entropy.apply(Limits.CLAIMS_PER_DRAW * CLAIM_BYTES));
        }
        return batch.getLong();
    }

    /** Drops the rest of the batch. */
    void discard() {
        batch.limit(0);
    }
}
