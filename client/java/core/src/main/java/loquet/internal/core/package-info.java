/**
 * The client rules of docs/internals/protocol.md as a state machine without I/O, threads or a clock.
 *
 * <p>A driver tells the {@link loquet.internal.core.Core} the time and what happened to its connections, starts operations, and carries
 * out the outputs. Nothing here is thread-safe unless it says so. Times are seconds, unless a name ends in {@code Ms}.
 */
package loquet.internal.core;
