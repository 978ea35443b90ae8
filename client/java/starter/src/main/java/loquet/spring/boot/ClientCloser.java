package loquet.spring.boot;

import java.time.Duration;
import loquet.LoquetClient;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;

/**
 * Closes the client after every other bean.
 *
 * <p>Dependencies cannot give that order: a scheduler waits for its jobs when it is destroyed, but does not depend on the client whose
 * locks they hold. Spring destroys unrelated beans in reverse order of creation, and creates a BeanFactoryPostProcessor before all
 * ordinary beans. That is the only reason why this class is one.
 */
final class ClientCloser implements BeanFactoryPostProcessor, DisposableBean {
    /** Executors interrupt their tasks without waiting for them. This is the time that such tasks get to unlock. */
    private static final Duration UNLOCK_GRACE = Duration.ofSeconds(2);

    private record Owned(LoquetClient client, HeldLocks held, Duration timeout) {
    }

    private volatile Owned owned;

    void closeAtShutdown(LoquetClient client, HeldLocks held, Duration timeout) {
        owned = new Owned(client, held, timeout);
    }

    @Override
    public void postProcessBeanFactory(ConfigurableListableBeanFactory factory) {
    }

    @Override
    public void destroy() {
        if (owned == null) { // The start failed before the client was created.
            return;
        }
        try {
            owned.held.awaitNone(UNLOCK_GRACE);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        owned.client.close(owned.timeout);
    }
}
