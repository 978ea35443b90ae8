package loquet.internal.io;

import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * The daemon threads for everything that may block: callbacks, continuations of futures, name lookups and TLS handshakes.
 *
 * <p>A task never waits for another to end, since that one may block. But workers start one at a time, each calling for the next if tasks
 * are left. So a burst of short tasks needs few threads, and no burst keeps the selector thread busy with starting them.
 */
final class Workers {
    private static final int IDLE_SECONDS = 10;
    /** Null on a Java without virtual threads. */
    private static final Method IS_VIRTUAL =
            Arrays.stream(Thread.class.getMethods()).filter(method -> method.getName().equals("isVirtual")).findAny().orElse(null);

    private final ClassLoader loader;
    private final ThreadPoolExecutor executor = new ThreadPoolExecutor(0, Integer.MAX_VALUE, IDLE_SECONDS, TimeUnit.SECONDS,
            new SynchronousQueue<>(), task -> newThread("loquet-worker", task));
    private final Queue<Runnable> backlog = new ConcurrentLinkedQueue<>();
    /** Whether a worker has been called for and has yet to look at the backlog. */
    private final AtomicBoolean starting = new AtomicBoolean();

    Workers(ClassLoader loader) {
        this.loader = loader;
    }

    static boolean isVirtual(Thread thread) {
        try {
            return IS_VIRTUAL != null && (Boolean) IS_VIRTUAL.invoke(thread);
        } catch (ReflectiveOperationException e) {
            throw new AssertionError(e);
        }
    }

    /** Returns a daemon thread that inherits nothing from whichever thread happens to create it. */
    Thread newThread(String name, Runnable task) {
        Thread thread = new Thread(null, task, name, 0, false);
        thread.setDaemon(true);
        thread.setContextClassLoader(loader);
        return thread;
    }

    /** Queues a task for {@link #startQueued}. */
    void add(Runnable task) {
        backlog.add(task);
    }

    /** Starts the queued tasks. Returns false if the process is out of threads, so that the caller must try again later. */
    boolean startQueued() {
        if (!backlog.isEmpty() && starting.compareAndSet(false, true)) {
            try {
                executor.execute(this::work);
            } catch (OutOfMemoryError | InternalError e) { // The JDK wraps the former in the latter while it links a lambda.
                starting.set(false);
                return false;
            }
        }
        return true;
    }

    /** Lets threads end as soon as they are idle. Tasks are still accepted, because closed clients still complete futures. */
    void close() {
        executor.setKeepAliveTime(1, TimeUnit.NANOSECONDS);
    }

    private void work() {
        starting.set(false);
        for (Runnable task = backlog.poll(); task != null; task = backlog.poll()) {
            startQueued();
            Thread.interrupted(); // The previous task may have left its interrupt status set.
            task.run();
        }
    }
}
