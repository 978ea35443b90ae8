package loquet.internal.io;

import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Pattern;
import loquet.internal.wire.Text;

/** Reads the names in a certificate. */
final class CertificateNames {
    private static final int DNS = 2;
    private static final int URI = 6;
    private static final Pattern COMMON_NAME = Pattern.compile("(?:^|(?<!\\\\)[,+])CN=((?:\\\\.|[^,+\\\\])*+)");
    private static final Pattern BLANK = Pattern.compile("[\\x00-\\x20\\x7f]");

    private CertificateNames() {
    }

    static boolean hasDnsName(X509Certificate certificate) {
        return !alternativeNames(certificate, Set.of(DNS)).isEmpty();
    }

    /** Returns whether the JDK can verify a host. It rejects names with an underscore, such as those that Docker Compose assigns. */
    static boolean isVerifiedByJdk(String host) {
        return host.indexOf('_') < 0;
    }

    /** Returns whether a DNS name of the certificate matches the host. A wildcard stands for the first label, before at least two more. */
    static boolean matches(X509Certificate certificate, String host) {
        String wildcard = host.matches("[^.]+(\\.[^.]+){2,}") ? "*" + host.substring(host.indexOf('.')) : host;
        return alternativeNames(certificate, Set.of(DNS)).stream()
                .anyMatch(name -> name.equalsIgnoreCase(host) || name.equalsIgnoreCase(wildcard));
    }

    /** Returns the identity that servers derive from a certificate: its first URI or DNS name, or else its common name. May be null. */
    static String identity(X509Certificate certificate) {
        // The subject's text lists its parts in reverse order.
        return alternativeNames(certificate, Set.of(DNS, URI)).stream().findFirst()
                .or(() -> COMMON_NAME.matcher(certificate.getSubjectX500Principal().getName()).results()
                        .reduce((earlier, later) -> later).map(match -> match.group(1).replaceAll("\\\\(.)", "$1")))
                .map(name -> BLANK.matcher(name).replaceAll(blank -> String.format(Locale.ROOT, "%%%02X", (int) blank.group().charAt(0))))
                .map(Text::printable)
                .orElse(null);
    }

    private static List<String> alternativeNames(X509Certificate certificate, Set<Integer> types) {
        try {
            Collection<List<?>> names = certificate.getSubjectAlternativeNames();
            return names == null ? List.of()
                    : names.stream().filter(name -> types.contains((Integer) name.get(0))).map(name -> (String) name.get(1)).toList();
        } catch (CertificateParsingException e) {
            return List.of();
        }
    }
}
