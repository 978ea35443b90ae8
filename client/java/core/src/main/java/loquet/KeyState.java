package loquet;

import java.util.Optional;

/**
 * The state of a key, as an {@link Election} reports it.
 *
 * @param holders the number of holders
 * @param leader the oldest holder, unless the key is free
 * @param instance the ID of the cluster instance, unsigned
 * @param revision the position in that instance's history at which this state was current, unsigned
 * @param reset whether the instance has changed or was rolled back since the previous state, so that earlier revisions are unrelated
 */
public record KeyState(int holders, Optional<Leader> leader, long instance, long revision, boolean reset) {
}
