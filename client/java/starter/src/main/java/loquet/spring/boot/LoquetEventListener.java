package loquet.spring.boot;

import loquet.Event;

/**
 * A bean that receives the events of the auto-configured client, in the threads that {@link loquet.ClientBuilder#onEvent} describes.
 * Listeners are created before the client, so one that uses it must inject an {@code ObjectProvider<LoquetClient>}.
 */
@FunctionalInterface
public interface LoquetEventListener {
    /** Handles an event. An exception is only logged, and does not affect other listeners. */
    void onEvent(Event event);
}
