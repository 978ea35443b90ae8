package loquet.internal.wire;

/**
 * A request or response of docs/protocol.md. The arrays are shared, so nobody may change them.
 *
 * @param op the opcode
 * @param fields the integers of the header in wire order, without the lengths of the variable parts
 * @param key the key, or the text of an ERROR or INFO frame
 * @param name the holder's name in the response to WHO, DETAILS or WATCH, and otherwise empty
 * @param text the list of a POOL request, the text of MISMATCH or the reason in DETAILS, and otherwise empty
 * @param value the value of an acquire or event, the slots of a POOL response or the items of DETAILS, and otherwise empty
 */
public record Frame(char op, long[] fields, String key, String name, String text, byte[] value) {
    private static final byte[] NO_VALUE = {};

    public static Frame of(char op, String key, long... fields) {
        return new Frame(op, fields, key, "", "", NO_VALUE);
    }

    public Frame with(String newName, byte[] newValue) {
        return new Frame(op, fields, key, newName, text, newValue);
    }

    public Frame withText(String newText) {
        return new Frame(op, fields, key, name, newText, value);
    }

    public long field(int index) {
        return fields[index];
    }

    public long lastField() {
        return fields[fields.length - 1];
    }
}
