/**
 * Distributed locks, semaphores, read-write locks and leader election, with fencing tokens. Start with {@link loquet.LoquetClient}.
 *
 * <p>Arguments must not be null. Invalid arguments cause an {@link loquet.InvalidRequestException} at once, also in asynchronous methods.
 */
package loquet;
