package loquet;

import java.time.Duration;
import java.util.Optional;
import loquet.internal.wire.Text;

/**
 * One holder of a key.
 *
 * @param name the name that the holder chose, which is not authenticated
 * @param identity the name in the holder's certificate, or else its address, as seen by the server
 * @param remoteAddress the holder's address if {@code identity} comes from a certificate, and otherwise empty
 * @param heldFor the time since the grant, if the server knows it
 * @param remaining the time left on the holder's lease. A reservation has none, and reports 49 days
 * @param holders the number of holders of the key, including this one
 * @param limit the smallest limit among those holders
 * @param waiters the number of waiters for the key
 */
public record Holder(String name, String identity, String remoteAddress, Optional<Duration> heldFor, Duration remaining, int holders,
        int limit, long waiters) {
    /** Returns a description that is safe to print, such as "worker for 3 s, 2 waiting". */
    @Override
    public String toString() {
        return Text.printable(!name.isEmpty() ? name : !identity.isEmpty() ? identity : "another client")
                + heldFor.map(time -> " for " + format(time)).orElse("")
                + (holders > 1 ? " and by " + (holders - 1) + (holders == 2 ? " other" : " others") : "")
                + (waiters > 0 ? ", " + waiters + " waiting" : "");
    }

    private static String format(Duration time) {
        if (time.toDays() >= 2) {
            return time.toDays() + " d";
        }
        if (time.toHours() >= 2) {
            return time.toHours() + " h";
        }
        if (time.toMinutes() >= 2) {
            return time.toMinutes() + " min";
        }
        return time.toSeconds() >= 1 ? time.toSeconds() + " s" : time.toMillis() + " ms";
    }
}
