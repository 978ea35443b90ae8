package loquet.internal.io;

import java.security.NoSuchAlgorithmException;
import java.security.SecureRandom;
import java.util.function.IntFunction;

/** The operating system's random generator. */
final class Entropy {
    private Entropy() {
    }

    /** Returns a source of any number of random bytes. It needs no further file descriptor. */
    static IntFunction<byte[]> open() {
        // Seeds come straight from the operating system, whereas nextBytes also runs a generator inside the JVM.
        try {
            return SecureRandom.getInstance("NativePRNGNonBlocking")::generateSeed;
        } catch (NoSuchAlgorithmException e) {
            return new SecureRandom()::generateSeed; // As on Windows. On Linux without /dev, each call takes seconds.
        }
    }
}
