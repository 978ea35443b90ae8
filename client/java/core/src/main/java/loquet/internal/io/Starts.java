package loquet.internal.io;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Semaphore;
import loquet.internal.core.Core;

/** The operations that blocked callers have left for another thread to start. No thread waits here, so none can hold up the poller. */
final class Starts {
    /** Bounds the time for which one iteration keeps the poller from its sockets and timers, to about a millisecond. */
    private static final int CAPACITY = 256;

    private final Queue<Runnable> queue = new ConcurrentLinkedQueue<>();
    private final Semaphore room = new Semaphore(CAPACITY);

    /** Returns false if there is no room. Any thread may call this. */
    boolean offer(Runnable start) {
        return room.tryAcquire() && queue.add(start);
    }

    /** Runs at least the starts that were offered before this call. Needs the driver's mutex. */
    void run(Core core) {
        for (int i = 0; i < CAPACITY && !queue.isEmpty(); i++) {
            core.advance(Clock.now()); // A wait must not count from before its call.
            queue.element().run();
            queue.remove(); // A start that throws is repeated, because only the core can wake its caller.
            room.release();
        }
    }
}
