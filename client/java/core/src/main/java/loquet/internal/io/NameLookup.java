package loquet.internal.io;

import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;

/**
 * Resolves host names past the JVM's cache.
 *
 * <p>The client resolves a name when its server has failed, which is often just before the name moves. The JVM would then repeat the old
 * address for 30 s, which is a whole default lease, and only a setting for the entire process changes that. But its cache is case-sensitive
 * and DNS is not, so each second gets a spelling of its own. The file of {@code jdk.net.hosts.file}, which replaces DNS, is
 * case-sensitive too, and is read directly.
 */
final class NameLookup {
    /** The spellings repeat after this many seconds, or sooner if the name has fewer than six letters. */
    private static final int SPELLINGS = 64;
    /** The JVM reports only the text of this error. */
    private static final String EAI_AGAIN = "Temporary failure in name resolution";

    private NameLookup() {
    }

    /** Blocks. */
    static InetAddress[] resolve(String host) throws UnknownHostException {
        String file = System.getProperty("jdk.net.hosts.file");
        try {
            return file != null ? readHosts(Path.of(file), host) : InetAddress.getAllByName(spell(host, (int) (Clock.now() % SPELLINGS)));
        } catch (IOException | InvalidPathException e) {
            return resolveAsGiven(host, e);
        }
    }

    /** An application's own resolver may be case-sensitive. A failure may come from the JVM's cache, which omits the reason. */
    private static InetAddress[] resolveAsGiven(String host, Exception earlier) throws UnknownHostException {
        try {
            return InetAddress.getAllByName(host);
        } catch (UnknownHostException e) {
            boolean isTimeout = Network.describe(earlier).endsWith(EAI_AGAIN);
            throw isTimeout ? new UnknownHostException("the DNS lookup timed out, or the name server failed") : e;
        }
    }

    static InetAddress[] readHosts(Path file, String host) throws IOException {
        List<InetAddress> addresses = new ArrayList<>();
        for (String line : Files.readAllLines(file)) {
            String[] words = line.replaceFirst("#.*", "").strip().split("\\s+");
            if (Arrays.stream(words).skip(1).anyMatch(host::equalsIgnoreCase)) {
                addresses.add(InetAddress.getByName(words[0]));
            }
        }
        if (addresses.isEmpty()) {
            throw new UnknownHostException(host);
        }
        return addresses.toArray(InetAddress[]::new);
    }

    /** Returns the name with those of its first letters in upper case whose bits are set in {@code number}. */
    static String spell(String host, int number) {
        char[] name = host.toLowerCase(Locale.ROOT).toCharArray();
        int bits = number;
        for (int i = 0; i < name.length; i++) {
            if (name[i] >= 'a' && name[i] <= 'z') {
                name[i] = (bits & 1) == 0 ? name[i] : Character.toUpperCase(name[i]);
                bits >>= 1;
            }
        }
        return new String(name);
    }
}
