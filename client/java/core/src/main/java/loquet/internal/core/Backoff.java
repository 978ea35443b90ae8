package loquet.internal.core;

import java.util.SplittableRandom;

/** Exponential backoff with jitter. */
final class Backoff {
    private double delay = Limits.BACKOFF_MIN;

    double next(SplittableRandom random) {
        double result = delay * random.nextDouble(0.5, 1);
        delay = Math.min(2 * delay, Limits.BACKOFF_MAX);
        return result;
    }

    void reset() {
        delay = Limits.BACKOFF_MIN;
    }
}
