package loquet.internal.io;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import loquet.internal.wire.Text;

/** Warns if a client uses the default endpoint while loquet.conf sends the {@code loquet} command to other servers. */
public final class CommandConfig {
    private static final String SYSTEM_FILE = "/etc/loquet/loquet.conf";
    /** The command refuses larger files. */
    private static final int SIZE_MAX = 65536;
    /** Includes may form a cycle. */
    private static final int FILES_MAX = 16;
    /** A comment, or else a string or a word. Without the possessive quantifier, a long string would overflow the stack. */
    private static final Pattern TOKEN =
            Pattern.compile("(?s)(?:#|//)[^\\r\\n]*|/\\*.*?(?:\\*/|\\z)|\"((?:[^\"\\\\\\r\\n]|\\\\.)*+)\"?|([@\\w]+)");
    private static final Pattern DEFAULT = Pattern.compile("(127\\.0\\.0\\.1|localhost)(:7311)?");
    private static final AtomicBoolean HAS_CHECKED = new AtomicBoolean();

    private CommandConfig() {
    }

    public static void warnOnce(Map<String, String> environment) {
        try {
            File file = HAS_CHECKED.getAndSet(true) ? null : findOtherEndpoints(environment);
            if (file != null) {
                new Log().write(Level.WARNING, "this program uses the default endpoint 127.0.0.1:7311, but the loquet command uses the "
                        + "endpoints in '" + Text.printable(file.getPath()) + "', so both can hold the same lock. Libraries ignore "
                        + "loquet.conf: set LOQUET_ENDPOINTS, or pass the endpoints to the client", null);
            }
        } catch (RuntimeException ignored) {
            // Neither a security manager nor a failing log handler may cost the application its client.
        }
    }

    /** Returns the files that the command reads, starting with the one that takes precedence. */
    private static List<String> files(Map<String, String> environment) {
        String named = environment.getOrDefault("LOQUET_CONFIG", "");
        String folder = environment.getOrDefault("XDG_CONFIG_HOME", "");
        String home = environment.getOrDefault("HOME", "");
        if (!named.isEmpty()) {
            return List.of(named);
        }
        if (folder.startsWith("/")) {
            return List.of(folder + "/loquet/loquet.conf", SYSTEM_FILE);
        }
        return home.startsWith("/") ? List.of(home + "/.config/loquet/loquet.conf", SYSTEM_FILE) : List.of(SYSTEM_FILE);
    }

    /** Returns the file that gives the command its endpoints, or null if they are the default. */
    private static File findOtherEndpoints(Map<String, String> environment) {
        List<File> pending = new ArrayList<>(files(environment).stream().map(File::new).toList());
        for (int count = 0; count < FILES_MAX && !pending.isEmpty(); count++) {
            File file = pending.remove(0);
            String key = "";
            StringBuilder endpoints = new StringBuilder();
            int included = 0;
            for (Matcher token = TOKEN.matcher(read(file)); token.find();) {
                String text = token.group(1);
                if (token.group(2) != null) {
                    key = token.group(2);
                } else if (text != null && key.equals("endpoints")) {
                    endpoints.append(text);
                } else if (text != null && key.equals("@include") && included < FILES_MAX) {
                    pending.add(included++, locate(text, file));
                }
            }
            if (!endpoints.isEmpty()) {
                return DEFAULT.matcher(endpoints).matches() ? null : file;
            }
        }
        return null;
    }

    private static File locate(String name, File including) {
        File beside = new File(including.getParentFile(), name);
        return !name.startsWith("/") && beside.exists() ? beside : new File(name);
    }

    /** Opens only a regular file, since a pipe or a device could block, or lose its data to this reader. */
    private static String read(File file) {
        try (InputStream input = file.isFile() ? new FileInputStream(file) : InputStream.nullInputStream()) {
            return new String(input.readNBytes((int) Math.min(file.length(), SIZE_MAX)), UTF_8);
        } catch (IOException | SecurityException e) {
            return "";
        }
    }
}
