package loquet.internal.wire;

import java.math.BigDecimal;

/** Formats keys, names and times for messages. */
public final class Text {
    private static final int QUOTED_MAX = 60;

    private Text() {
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

    private static boolean isPrintable(int codePoint) {
        return switch (Character.getType(codePoint)) {
            case Character.CONTROL, Character.FORMAT, Character.SURROGATE, Character.PRIVATE_USE, Character.UNASSIGNED,
                    Character.LINE_SEPARATOR, Character.PARAGRAPH_SEPARATOR -> false;
            case Character.SPACE_SEPARATOR -> codePoint == ' ';
            default -> true;
        };
    }
}
