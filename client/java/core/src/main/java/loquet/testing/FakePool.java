package loquet.testing;

import java.util.List;
import loquet.internal.core.Pool;
import loquet.internal.wire.Assignment;

/**
 * What an acquire says about its pool: the section "Pools" of docs/internals/protocol.md.
 *
 * @param list each item followed by a line feed, or empty if the server does not know them
 */
record FakePool(long digest, int size, int count, String list) {
    static final FakePool NONE = new FakePool(0, 0, 0, "");

    boolean agreesWith(FakePool other) {
        if (size == 0 || other.size == 0 || digest == other.digest) {
            return true;
        }
        return list.isEmpty() || other.list.isEmpty() ? isSize() && other.isSize()
                : list.startsWith(other.list) || other.list.startsWith(list);
    }

    Assignment assign(List<Integer> slots) {
        List<String> items = List.of(list.split("\n"));
        return new Assignment(slots, list.isEmpty() ? List.of() : slots.stream().map(items::get).toList());
    }

    private boolean isSize() {
        return digest == Pool.ofSize(size).digest();
    }
}
