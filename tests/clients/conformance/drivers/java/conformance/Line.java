package conformance;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URLDecoder;
import java.net.URLEncoder;
import java.time.Duration;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;

/** A command in the line protocol of tests/clients/conformance/README.md. */
record Line(String number, String word, Map<String, String> fields) {
    static Line parse(String text) {
        String[] parts = text.split(" ");
        Map<String, String> fields = new HashMap<>();
        for (int i = 2; i < parts.length; i++) {
            String[] field = parts[i].split("=", 2);
            fields.put(field[0], URLDecoder.decode(field[1].replace("+", "%2B"), UTF_8));
        }
        return new Line(parts[0], parts[1], fields);
    }

    static void write(String number, String word, Map<String, ?> fields) {
        StringBuilder line = new StringBuilder(number).append(' ').append(word);
        fields.forEach((name, value) ->
                line.append(' ').append(name).append('=').append(URLEncoder.encode(value.toString(), UTF_8).replace("+", "%20")));
        System.out.println(line);
    }

    String text(String name) {
        return fields.get(name);
    }

    Duration time(String name) {
        return Duration.ofMillis(Long.parseLong(fields.getOrDefault(name, "0")));
    }

    long token() {
        return Long.parseUnsignedLong(text("token"));
    }

    byte[] value() {
        return HexFormat.of().parseHex(fields.getOrDefault("value", ""));
    }
}
