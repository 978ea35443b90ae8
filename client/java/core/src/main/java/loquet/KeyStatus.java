package loquet;

import java.util.Optional;

/**
 * The result of a holder query. Between the end of a lease and the next grant, a key can have waiters but no holder.
 *
 * @param holders the number of holders
 * @param waiters the number of waiters
 * @param holder the holder at the requested index, if there is one
 */
public record KeyStatus(int holders, long waiters, Optional<Holder> holder) {
}
