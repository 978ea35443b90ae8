package loquet;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Reads loquet.conf as the {@code loquet} command does, for a client without endpoints (the "agree with the command" rule).
 *
 * <p>A file's text is a string of bytes here, because an escape stands for a byte. Only values are decoded.
 */
final class CommandConfig {
    private static final String SYSTEM_FILE = "/etc/loquet/loquet.conf";
    private static final String NULL_FILE = "/dev/null";
    // The command's limits.
    private static final int SIZE_MAX = 65536;
    private static final int DEPTH_MAX = 8;
    private static final List<String> KEYS = List.of("endpoints", "admin", "lease", "wait", "name", "json", "ca", "cert", "key", "tls");
    private static final List<String> PATHS = List.of("ca", "cert", "key");

    /** Without the possessive quantifiers, a long value would overflow the stack. */
    private static final Pattern STRING = Pattern.compile("(?d)\"((?:[^\"\\\\\\n]|\\\\.)*+)\"");
    /** A string, or else what counts as a blank. */
    private static final Pattern FILLER = Pattern.compile(STRING + "|(?:#|//).*|/\\*(?s:.*?)\\*/|\\xc2\\xa0|\\A\\xef\\xbb\\xbf");
    private static final Pattern SETTING =
            Pattern.compile("(?:@include[ \\t]+" + STRING + "|(\\w+)\\s*[=:]\\s*((?:" + STRING + "\\s*)++|[\\w.+-]+)\\s*[;,]?)\\s*");
    private static final Pattern ESCAPE = Pattern.compile("\\\\(?:([nrtf\"\\\\])|[xX](\\p{XDigit}{2}))");
    private static final Pattern LOCAL = Pattern.compile("(?i)(127\\.0\\.0\\.1|localhost):7311");

    private final Map<String, String> settings = new HashMap<>();

    private CommandConfig() {
    }

    /** Returns the settings in the file that LOQUET_CONFIG names. Without one, checks that the command uses the default endpoint. */
    static Map<String, String> read(Map<String, String> environment) {
        String named = environment.getOrDefault("LOQUET_CONFIG", "");
        if (!named.isEmpty()) {
            return settingsOf(named, "LOQUET_CONFIG: %s");
        }
        for (String file : defaultFiles(environment)) {
            if (isVisible(file) && choosesDefault(file)) { // A service may have inherited a HOME that it cannot enter.
                break;
            }
        }
        return Map.of();
    }

    /** Returns the files that the command reads, starting with the one that takes precedence. */
    private static List<String> defaultFiles(Map<String, String> environment) {
        String folder = environment.getOrDefault("XDG_CONFIG_HOME", "");
        String home = environment.getOrDefault("HOME", "");
        if (folder.startsWith("/")) {
            return List.of(folder + "/loquet/loquet.conf", SYSTEM_FILE);
        }
        return home.startsWith("/") ? List.of(home + "/.config/loquet/loquet.conf", SYSTEM_FILE) : List.of(SYSTEM_FILE);
    }

    /** Returns whether a default file has endpoints, and throws if they name another server. */
    private static boolean choosesDefault(String file) {
        String endpoints = settingsOf(file, "cannot tell which servers the loquet command uses: %s. Fix this, or set LOQUET_ENDPOINTS or "
                + "LOQUET_CONFIG").get("endpoints");
        if (endpoints != null && !Endpoints.parse(endpoints).stream().allMatch(each -> LOCAL.matcher(each.toString()).matches())) {
            throw Arguments.invalid("this client has no endpoints, and the loquet command uses those in " + file + ". To share its locks, "
                    + "set LOQUET_CONFIG=" + file + ". To use other servers, set LOQUET_ENDPOINTS, such as to 127.0.0.1");
        }
        return endpoints != null;
    }

    private static Map<String, String> settingsOf(String file, String errorFormat) {
        CommandConfig config = new CommandConfig();
        try {
            config.addFile(file, 0);
        } catch (InvalidRequestException e) {
            throw Arguments.invalid(errorFormat.formatted(e.getMessage()));
        }
        return config.settings;
    }

    private void addFile(String file, int depth) {
        if (depth > DEPTH_MAX) {
            throw Arguments.invalid(file + " includes itself, or includes are nested too deeply");
        }
        String text = textOf(file);
        Matcher found = SETTING.matcher(text);
        for (int at = text.length() - text.stripLeading().length(); at < text.length(); at = found.end()) {
            try {
                if (!found.region(at, text.length()).lookingAt()) {
                    throw Arguments.invalid("syntax error: expected key = value; with text in double quotes");
                }
                if (found.group(2) != null) {
                    add(found.group(2), found.group(3), file);
                }
            } catch (InvalidRequestException e) {
                throw Arguments.invalid(file + ":" + text.substring(0, at).split("\n", -1).length + ": " + e.getMessage());
            }
            if (found.group(2) == null) {
                String name = decode(found.group(1).replaceAll("(?s)\\\\(.)", "$1"));
                addFile(isVisible(beside(name, file)) ? beside(name, file) : name, depth + 1);
            }
        }
    }

    private void add(String key, String written, String file) {
        if (!KEYS.contains(key)) { // It is not shown, since it may be a part of a secret.
            throw Arguments.invalid("unknown key. Valid keys: " + String.join(", ", KEYS));
        }
        if (settings.containsKey(key)) {
            throw Arguments.invalid(key + ": already set in this file or in a file included with it");
        }
        boolean isQuoted = written.startsWith("\"");
        String value = isQuoted ? join(written) : written.toLowerCase(Locale.ROOT);
        if (key.equals("tls") && !value.matches("true|false")) {
            throw Arguments.invalid("tls: expected true or false");
        }
        if ((key.equals("endpoints") || PATHS.contains(key)) && !isQuoted) {
            throw Arguments.invalid(key + ": put the value in double quotes");
        }
        if (key.equals("endpoints")) {
            Endpoints.parse(value);
        }
        boolean isPath = PATHS.contains(key) && !value.isEmpty();
        if (isPath && Arguments.isPemText(value) && !isVisible(beside(value, file))) {
            throw Arguments.invalid(key + " must be the path of a file, not its content");
        }
        settings.put(key, isPath ? beside(value, file) : value);
    }

    /** Returns the content of a file, with blanks in place of its comments. */
    private static String textOf(String file) {
        String text;
        try (InputStream input = open(file)) {
            text = new String(input.readNBytes(SIZE_MAX + 1), ISO_8859_1);
        } catch (IOException | InvalidPathException | SecurityException e) {
            throw Arguments.invalid(file + " cannot be read: " + String.valueOf(e.getMessage()).replaceFirst(".* \\((.*)\\)", "$1"));
        }
        if (text.length() > SIZE_MAX || text.contains("\0")) {
            throw Arguments.invalid(file + " is not a configuration file: expected UTF-8 text of at most " + SIZE_MAX + " bytes");
        }
        return FILLER.matcher(text.replaceAll("\r\n?", "\n"))
                .replaceAll(found -> found.group(1) == null ? found.group().replaceAll("[^\n]", " ") : "$0");
    }

    private static InputStream open(String file) throws IOException {
        if (file.equals(NULL_FILE)) {
            return InputStream.nullInputStream();
        }
        File given = new File(file);
        // The next client would find a pipe empty, and use the default endpoint.
        if (given.exists() && !given.isFile() && !Files.isSameFile(given.toPath(), Path.of(NULL_FILE))) {
            throw Arguments.invalid(file + " is not a regular file");
        }
        return new FileInputStream(given);
    }

    /** Returns the value of adjacent strings. */
    private static String join(String written) {
        return decode(STRING.matcher(written).results().map(part -> ESCAPE.matcher(part.group(1)).replaceAll(CommandConfig::unescape))
                .collect(Collectors.joining()));
    }

    private static String unescape(MatchResult escape) {
        return Matcher.quoteReplacement(escape.group(1) != null ? escape.group().translateEscapes()
                : Character.toString(Integer.parseInt(escape.group(2), 16)));
    }

    private static String decode(String bytes) {
        return new String(bytes.getBytes(ISO_8859_1), UTF_8);
    }

    private static String beside(String name, String file) {
        return new File(name).isAbsolute() ? name : new File(new File(file).getParentFile(), name).getPath();
    }

    private static boolean isVisible(String file) {
        try {
            return new File(file).exists();
        } catch (SecurityException e) {
            return false;
        }
    }
}
