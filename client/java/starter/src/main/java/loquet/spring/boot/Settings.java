package loquet.spring.boot;

import java.nio.charset.StandardCharsets;
import java.time.Duration;

/** Checks the values of properties, so that a mistake stops the application's start instead of its first job. */
final class Settings {
    private static final Duration DURATION_MAX = Duration.ofDays(1);
    private static final int KEY_BYTES_MAX = 1024;

    private Settings() {
    }

    /** Rejects a placeholder without a value, which Spring Boot would pass on as text. */
    static String text(String property, String value) {
        if (value.contains("${")) {
            throw new InvalidSettingException(property, "'" + value + "' has a placeholder that is not defined");
        }
        return value;
    }

    static String key(String property, String value) {
        if (value.isEmpty()) {
            throw new InvalidSettingException(property, "it must not be empty");
        }
        return prefix(property, value);
    }

    static String prefix(String property, String value) {
        if (value.contains("\n") || value.getBytes(StandardCharsets.UTF_8).length >= KEY_BYTES_MAX) {
            throw new InvalidSettingException(property, "it must be shorter than " + KEY_BYTES_MAX + " bytes, without line feeds");
        }
        return text(property, value);
    }

    static Duration duration(String property, Duration value, Duration min) {
        if (value.compareTo(min) < 0 || value.compareTo(DURATION_MAX) > 0) {
            throw new InvalidSettingException(property, "it must be from " + min.toMillis() + "ms to 1d");
        }
        return value;
    }
}
