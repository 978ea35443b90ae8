package loquet.internal.core;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import loquet.InvalidRequestException;
import loquet.internal.wire.Assignment;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.Text;

/**
 * A validated pool of docs/internals/protocol.md.
 *
 * @param items empty if the pool is only a size
 * @param digest what a server compares, which is never 0
 * @param list the items as a server stores them, or empty if there are none or they exceed its limits
 * @param count the number of slots to acquire, or 0 if none was given
 */
public record Pool(int size, List<String> items, long digest, String list, int count) {
    /** Stands for an acquire without a pool. */
    public static final Pool NONE = new Pool(0, List.of(), 0, "", 0);

    private static final long FNV_OFFSET = 0xcbf29ce484222325L;
    private static final long FNV_PRIME = 0x100000001b3L;

    /** Follows the "validate a pool" rule. */
    public static Pool ofItems(List<String> given) {
        List<String> items = new ArrayList<>(given); // Another thread may change the caller's list, so read it only once.
        checkSize("the number of items in a pool", items.size());
        Set<String> seen = new HashSet<>();
        for (String item : items) {
            if (item == null || !Text.isUtf8(item, Protocol.ITEM_MAX) || item.chars().anyMatch(Character::isISOControl)) {
                throw invalid("the pool's item at index " + seen.size() + " must be 1 to 255 bytes of UTF-8 without control characters, "
                        + "not " + (item == null ? "null" : Text.quoted(item)));
            }
            if (!seen.add(item)) {
                throw invalid("the pool has the item " + Text.quoted(item) + " twice");
            }
        }
        return of(items.size(), List.copyOf(items));
    }

    public static Pool ofSize(int size) {
        checkSize("the size of a pool", size);
        return of(size, List.of());
    }

    public boolean isPresent() {
        return size > 0;
    }

    public Pool withCount(int newCount) {
        return new Pool(size, items, digest, list, newCount);
    }

    /** Returns the given slots with their items. */
    public Assignment assign(List<Integer> slots) {
        return isPresent() ? new Assignment(slots, items.isEmpty() ? items : slots.stream().map(items::get).toList()) : Assignment.NONE;
    }

    boolean hasList() {
        return !list.isEmpty();
    }

    int wanted() {
        return Math.max(count, 1);
    }

    /** Returns whether a grant may have these slots. */
    boolean admits(Assignment granted) {
        return granted.slots().size() == wanted() && granted.ascendsBelow(size);
    }

    private static void checkSize(String what, int size) {
        if (size < 1 || size > Protocol.LIMIT_MAX) {
            throw invalid(what + " must be from 1 to " + Protocol.LIMIT_MAX + ", not " + size);
        }
    }

    private static InvalidRequestException invalid(String message) {
        return new InvalidRequestException(message, null);
    }

    private static Pool of(int size, List<String> items) {
        String list = items.isEmpty() ? "" : String.join("\n", items) + "\n";
        byte[] bytes = list.getBytes(UTF_8);
        long hash = fnv1a(fnv1a(FNV_OFFSET, new byte[] {(byte) (size >> 8), (byte) size}), bytes);
        boolean fits = size <= Protocol.LIST_ITEMS_MAX && bytes.length <= Protocol.LIST_BYTES_MAX;
        return new Pool(size, items, hash == 0 ? 1 : hash, fits ? list : "", 0);
    }

    private static long fnv1a(long start, byte[] bytes) {
        long hash = start;
        for (byte each : bytes) {
            hash = (hash ^ each & 0xff) * FNV_PRIME;
        }
        return hash;
    }
}
