package loquet;

import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import loquet.internal.core.LeaseSet;
import loquet.internal.wire.Text;

/**
 * Locks on several keys, which were acquired together. The loss of one key is the loss of the set. Renewal then ends, but the other keys
 * are released only when the application releases the set.
 */
public final class LockSet extends LockHandle {
    private final Map<String, Long> tokens = new LinkedHashMap<>();

    LockSet(Acquisition<?, ?> acquisition, LeaseSet set) {
        super(acquisition, set);
        set.leases().forEach(lease -> tokens.put(lease.key(), lease.token()));
    }

    /** Returns the fencing token of each key, in the order in which the keys were acquired. */
    public Map<String, Long> tokens() {
        return Collections.unmodifiableMap(tokens);
    }

    /** Returns the fencing token of one of the keys. */
    public long token(String key) {
        Long token = tokens.get(key);
        if (token == null) {
            throw new InvalidRequestException(Text.quoted(key) + " is not in this lock set", key);
        }
        return token;
    }
}
