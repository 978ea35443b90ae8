package loquet.internal.wire;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;

/** Validates text, and formats keys, names and times for messages. */
public final class Text {
    private static final int QUOTED_MAX = 60;

    private Text() {
    }

    /** Returns whether the text is 1 to {@code most} bytes of UTF-8. */
    public static boolean isUtf8(String text, int most) {
        byte[] bytes = text.getBytes(UTF_8);
        // An unpaired surrogate is encoded as '?', which would turn different texts into the same one.
        return bytes.length > 0 && bytes.length <= most && text.equals(new String(bytes, UTF_8));
    }

    /** Returns the longest start of the text that has at most this many bytes of UTF-8. */
    public static String truncated(String text, int most) {
        CharBuffer input = CharBuffer.wrap(text);
        UTF_8.newEncoder().encode(input, ByteBuffer.allocate(Math.max(most, 0)), true);
        return text.substring(0, input.position());
    }

    /** Replaces unprintable characters with '?', so that untrusted text is safe to show in a terminal or log. */
    public static String printable(String text) {
        StringBuilder result = new StringBuilder();
        text.codePoints().forEach(each -> result.appendCodePoint(isPrintable(each) ? each : '?'));
        return result.toString();
    }

    /** Returns printable text in quotes, truncated to 60 characters. */
    public static String quoted(String text) {
        boolean isLong = text.codePointCount(0, text.length()) > QUOTED_MAX;
        return "'" + printable(isLong ? text.substring(0, text.offsetByCodePoints(0, QUOTED_MAX)) + "..." : text) + "'";
    }

    /** Returns a time such as "1.5 s". */
    public static String seconds(long milliseconds) {
        return BigDecimal.valueOf(milliseconds, 3).stripTrailingZeros().toPlainString() + " s";
    }

    /** Returns a time in the largest unit that divides it, such as "90 min". */
    public static String duration(long milliseconds) {
        if (milliseconds % Protocol.DAY_MS == 0) {
            return milliseconds / Protocol.DAY_MS + " d";
        }
        if (milliseconds % 3_600_000 == 0) {
            return milliseconds / 3_600_000 + " h";
        }
        return milliseconds % 60_000 == 0 ? milliseconds / 60_000 + " min" : seconds(milliseconds);
    }

    private static boolean isPrintable(int codePoint) {
        return switch (Character.getType(codePoint)) {
            case Character.CONTROL, Character.FORMAT, Character.SURROGATE, Character.PRIVATE_USE, Character.UNASSIGNED,
                    Character.LINE_SEPARATOR, Character.PARAGRAPH_SEPARATOR -> false;
            case Character.SPACE_SEPARATOR -> codePoint == ' ';
            default -> true;
        };
    }
}
