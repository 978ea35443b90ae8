package loquet.internal.core;

import java.net.InetAddress;

/**
 * A configured server.
 *
 * @param literal the address if {@code host} is numeric, or null if it is a name
 */
public record Endpoint(String host, int port, InetAddress literal) {
    @Override
    public String toString() {
        return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
    }
}
