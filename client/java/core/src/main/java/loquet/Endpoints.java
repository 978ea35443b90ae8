package loquet;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import loquet.internal.core.Endpoint;
import loquet.internal.core.Limits;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.Text;

/** Parses the endpoint syntax that all clients share. Never looks up a name. */
final class Endpoints {
    private static final Pattern ENDPOINT = Pattern.compile("(?:\\[([^\\]\\[/@\\\\]{1,255})]|([^\\]\\[/@\\\\:]{1,255}))(?::(.*))?");
    private static final Pattern IPV4 = Pattern.compile("((25[0-5]|2[0-4]\\d|1?\\d?\\d)(\\.(?!$)|$)){4}");
    /** Common mistakes, and what to do about them. */
    private static final List<Map.Entry<String, String>> HINTS = List.of(
            Map.entry(".*[\"'].*", "remove the quotes"),
            Map.entry("[0-9]+", "missing host before the port"),
            Map.entry(".*;.*", "separate endpoints with commas"),
            Map.entry(".*://.*", "remove the scheme (call tls(true) to enable TLS)"),
            Map.entry("\\[[^\\]]*", "missing ']' after the IPv6 address"),
            Map.entry("(?!\\[).*:.*:.*", "put an IPv6 address in brackets, as in [::1]:7311"));

    private Endpoints() {
    }

    static List<Endpoint> parse(String text) {
        if (Arguments.isPemText(text)) { // Its lines would be quoted in errors, or looked up as host names.
            throw Arguments.invalid("the endpoints must be HOST:PORT, not the content of a file");
        }
        List<String> items = Arrays.stream(text.split("[,\\s]+")).filter(item -> !item.isEmpty()).toList();
        if (items.isEmpty()) {
            throw Arguments.invalid("no endpoints given; expected HOST:PORT");
        }
        if (items.size() > Limits.ENDPOINTS_MAX) {
            throw Arguments.invalid("more than " + Limits.ENDPOINTS_MAX + " endpoints");
        }
        return items.stream().map(Endpoints::parseOne).distinct().toList();
    }

    private static Endpoint parseOne(String given) {
        String text = given.replaceAll("(?i)^(http|tcp)://|/$", "");
        for (Map.Entry<String, String> hint : HINTS) {
            if (text.matches(hint.getKey())) {
                throw invalid(given, hint.getValue());
            }
        }
        Matcher match = ENDPOINT.matcher(text);
        if (!match.matches() || !Text.printable(text).equals(text)) {
            throw invalid(given, "missing or invalid host");
        }
        String digits = match.group(3);
        int port = digits == null ? Protocol.PORT : digits.matches("[0-9]{1,5}") ? Integer.parseInt(digits) : 0;
        if (port < 1 || port > 0xffff) {
            throw invalid(given, "the port must be a number from 1 to 65535");
        }
        String host = match.group(1) != null ? match.group(1) : match.group(2);
        try {
            String literal = host.contains(":") ? "[" + host + "]" : IPV4.matcher(host).matches() ? host : null;
            return new Endpoint(host, port, literal == null ? null : InetAddress.getByName(literal));
        } catch (UnknownHostException e) {
            throw invalid(given, "invalid IPv6 address");
        }
    }

    private static InvalidRequestException invalid(String given, String why) {
        String shown = given.replaceFirst("(?s)^.*@", "...@"); // A URL may include a password.
        return Arguments.invalid("invalid endpoint " + Text.quoted(shown) + ": " + why + "; expected HOST:PORT");
    }
}
