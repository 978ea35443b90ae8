package loquet.spring.boot;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.EnumerablePropertySource;
import org.springframework.core.env.PropertySource;

/** Checks the values of properties, so that a mistake stops the application's start instead of its first job. */
final class Settings {
    private static final Duration DURATION_MAX = Duration.ofDays(1);
    private static final int KEY_BYTES_MAX = 1024;
    private static final Pattern PLACEHOLDER = Pattern.compile("\\$\\{[\\w.-]*}?");
    /** A PEM header, that header in base64 at each of its three alignments, or the first line of a PEM body. */
    private static final Pattern PEM_TEXT =
            Pattern.compile("-----BEGIN|LS0tLS1CRUdJT|0tLS0tQkVHSU|tLS0tLUJFR0lO|(^|[\\s'\"])M[A-Za-z0-9+/]{55}");

    private Settings() {
    }

    static boolean isPemText(String text) {
        return PEM_TEXT.matcher(text).find();
    }

    /** Must precede the binding, because Spring Boot shows the value of a property that is unknown or has the wrong type. */
    static void refusePemText(ConfigurableEnvironment environment) {
        for (PropertySource<?> source : environment.getPropertySources()) {
            if (source instanceof EnumerablePropertySource<?> enumerable) {
                for (String name : enumerable.getPropertyNames()) {
                    if (name.startsWith("loquet.") && isPemText(environment.resolvePlaceholders("${" + name + "}"))) {
                        throw new InvalidSettingException(name, "it must not be the content of a file; use loquet.ssl.bundle for TLS");
                    }
                }
            }
        }
    }

    /** Rejects a placeholder without a value, which Spring Boot would pass on as text. The text around it may be a secret. */
    static String text(String property, String value) {
        Matcher placeholder = PLACEHOLDER.matcher(value);
        if (placeholder.find()) {
            throw new InvalidSettingException(property, "the placeholder " + placeholder.group() + " is not defined");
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
