package loquet;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Arrays;
import java.util.Objects;
import loquet.internal.wire.Text;

/**
 * The oldest holder of a key.
 *
 * @param name the name that the holder chose, which is not authenticated
 * @param identity the name in the holder's certificate, or else its address, as seen by the server
 * @param remoteAddress the holder's address if {@code identity} comes from a certificate, and otherwise empty
 * @param value the value that the holder attached to its acquire, which may be empty
 */
public record Leader(String name, String identity, String remoteAddress, byte[] value) {
    /** Copies the value. */
    public Leader {
        value = value.clone();
    }

    /** Returns a copy of the value. */
    @Override
    public byte[] value() {
        return value.clone();
    }

    /** Returns the value as text. Invalid UTF-8 becomes U+FFFD. */
    public String valueAsString() {
        return new String(value, UTF_8);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Leader that && name.equals(that.name) && identity.equals(that.identity)
                && remoteAddress.equals(that.remoteAddress) && Arrays.equals(value, that.value);
    }

    @Override
    public int hashCode() {
        return Objects.hash(name, identity, remoteAddress, Arrays.hashCode(value));
    }

    /** Returns a description that is safe to print. */
    @Override
    public String toString() {
        return Text.printable(name.isEmpty() ? identity : name) + (value.length == 0 ? "" : " with " + Text.quoted(valueAsString()));
    }
}
