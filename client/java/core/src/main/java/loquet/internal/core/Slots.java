package loquet.internal.core;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.List;

/**
 * A validated pool of docs/protocol.md. In this package, {@link Pool} is the pool of connections.
 *
 * @param items empty if the pool is only a size
 * @param digest what a server compares, which is never 0
 */
public record Slots(int size, List<String> items, long digest) {
    /** Stands for an acquire without a pool. */
    public static final Slots NONE = new Slots(0, List.of(), 0);

    private static final long FNV_OFFSET = 0xcbf29ce484222325L;
    private static final long FNV_PRIME = 0x100000001b3L;

    public static Slots of(int size, List<String> items) {
        long hash = fnv1a(FNV_OFFSET, new byte[] {(byte) (size >> 8), (byte) size});
        for (String item : items) {
            hash = fnv1a(hash, (item + "\n").getBytes(UTF_8));
        }
        return new Slots(size, items, hash == 0 ? 1 : hash);
    }

    public boolean isPool() {
        return size > 0;
    }

    /** Returns null if the pool has no items. */
    String item(int slot) {
        return items.isEmpty() ? null : items.get(slot);
    }

    private static long fnv1a(long start, byte[] bytes) {
        long hash = start;
        for (byte each : bytes) {
            hash = (hash ^ each & 0xff) * FNV_PRIME;
        }
        return hash;
    }
}
