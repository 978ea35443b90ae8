package loquet;

import java.time.Duration;
import java.util.OptionalInt;

/**
 * The result of {@link LoquetClient#check}.
 *
 * @param held whether the token held the key at one moment during the call
 * @param remaining the rest of the lease, less the time that the check took and 10% for clock drift. It is zero if the key is not held,
 *     and may be zero if it is. A release ends the lock sooner
 * @param slot the holder's slot, if it has a pool
 */
public record TokenCheck(boolean held, Duration remaining, OptionalInt slot) {
}
