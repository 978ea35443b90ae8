package loquet.internal.io;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;

/**
 * The driver's reentrant mutex. However many threads want it, none of them keeps the poller from renewing locks.
 *
 * <p>A plain lock wakes only the head of its queue. That may be a virtual thread that gets no carrier for a long time, so a platform thread
 * behind it must time out and try again. But each timeout walks the whole queue, and thousands of them would take all CPU time.
 *
 * <p>So callers first wait, without a timeout, in a <i>line</i>: one for platform threads, and one for virtual threads. Only the first of
 * each line joins the lock's queue. The poller skips the lines, and so waits behind two threads at most.
 */
final class Mutex {
    /** How long a platform thread stays in the lock's queue before it tries again. Each new attempt takes a free lock at once. */
    private static final int PATIENCE_MS = 1;

    private final ReentrantLock lock = new ReentrantLock();
    private final ReentrantLock platformLine = new ReentrantLock();
    private final ReentrantLock virtualLine = new ReentrantLock();
    /** The line that the owner came through, or null. It advances only once the lock is free, so that its next thread wakes only once. */
    private ReentrantLock ownersLine;

    /** Preserves the interrupt status. */
    void lock() {
        if (lock.tryLock()) {
            return;
        }
        ReentrantLock line = Workers.isVirtual(Thread.currentThread()) ? virtualLine : platformLine;
        line.lock();
        boolean isLocked = false;
        try {
            if (line == virtualLine) {
                lock.lock();
            } else {
                lockAhead();
            }
            isLocked = true;
            ownersLine = line;
        } finally {
            if (!isLocked) { // Joining a queue needs memory.
                line.unlock();
            }
        }
    }

    /** Takes the mutex ahead of the lines. This is for the poller, which is a platform thread. Preserves the interrupt status. */
    void lockAhead() {
        boolean isLocked = lock.tryLock();
        boolean interrupted = false;
        while (!isLocked) {
            try {
                isLocked = lock.tryLock(PATIENCE_MS, TimeUnit.MILLISECONDS);
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    void unlock() {
        ReentrantLock line = ownersLine;
        if (line == null || lock.getHoldCount() > 1) {
            lock.unlock();
            return;
        }
        ownersLine = null;
        lock.unlock();
        line.unlock();
    }

    boolean isHeldByCurrentThread() {
        return lock.isHeldByCurrentThread();
    }
}
