package loquet.internal.wire;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * The slots of one grant or reservation, as the responses POOL and DETAILS carry them.
 *
 * @param items the items of the slots, or empty unless all are known
 */
public record Assignment(List<Integer> slots, List<String> items) {
    /** Stands for a grant without a pool. */
    public static final Assignment NONE = new Assignment(List.of(), List.of());

    public Assignment {
        slots = List.copyOf(slots);
        items = items.contains("") ? List.of() : List.copyOf(items);
    }

    /** Returns what a decoded response has, which may be nothing. Only DETAILS has items. */
    public static Assignment of(Frame response) {
        try {
            return parse(response);
        } catch (ProtocolException e) {
            throw new IllegalArgumentException("the codec has not checked this frame", e);
        }
    }

    static Assignment parse(Frame response) throws ProtocolException {
        if (response.op() != Op.POOL && response.op() != Op.DETAILS) {
            return NONE;
        }
        List<Integer> slots = new ArrayList<>();
        List<String> items = new ArrayList<>();
        byte[] data = response.value();
        int lengthWidth = response.op() == Op.DETAILS ? 1 : 0;
        for (int at = 0, end; at < data.length; at = end) {
            int itemAt = at + 2 + lengthWidth;
            end = itemAt > data.length ? itemAt : itemAt + (int) Codec.get(data, at + 2, lengthWidth);
            if (end > data.length || slots.size() == Protocol.COUNT_MAX) {
                throw new ProtocolException("malformed slots");
            }
            slots.add((int) Codec.get(data, at, 2));
            items.add(Codec.text(data, itemAt, end - itemAt));
        }
        return new Assignment(slots, items);
    }

    /** Returns the variable part of a response with this opcode, which is POOL or DETAILS. */
    public byte[] encode(char op) {
        ByteBuffer output = ByteBuffer.allocate(slots.size() * (3 + Protocol.ITEM_MAX));
        for (int i = 0; i < slots.size(); i++) {
            output.putShort(slots.get(i).shortValue());
            if (op == Op.DETAILS) {
                byte[] item = (items.isEmpty() ? "" : items.get(i)).getBytes(UTF_8);
                output.put((byte) item.length).put(item);
            }
        }
        return Arrays.copyOf(output.array(), output.position());
    }

    /** Returns whether the slots are distinct, in ascending order and below the limit. */
    public boolean ascendsBelow(int limit) {
        for (int i = 0; i < slots.size(); i++) {
            if (slots.get(i) >= (i + 1 < slots.size() ? slots.get(i + 1) : limit)) {
                return false;
            }
        }
        return true;
    }
}
