package loquet.internal.core;

import java.net.InetAddress;
import java.util.Objects;

/**
 * A configured server.
 *
 * @param literal the address if {@code host} is numeric, or null if it is a name
 */
public record Endpoint(String host, int port, InetAddress literal) {
    // Linking the generated methods would take a tenth of the CPU time that a new process needs for its first lock.
    @Override
    public boolean equals(Object other) {
        return other instanceof Endpoint that && host.equals(that.host) && port == that.port && Objects.equals(literal, that.literal);
    }

    @Override
    public int hashCode() {
        return 31 * host.hashCode() + port;
    }

    @Override
    public String toString() {
        return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
    }
}
