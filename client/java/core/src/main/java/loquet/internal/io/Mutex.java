package loquet.internal.io;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;

/**
 * The driver's reentrant mutex. However many threads want it, none of them keeps the poller from renewing locks.
 *
 * <p>A lock wakes only the head of its queue. If that were a virtual thread that gets no carrier for a long time, platform threads behind
 * it would have to time out and try again. But each timeout walks the whole queue, and thousands of them would take all CPU time.
 *
 * <p>So virtual threads stay out of that queue. They wait in a line of their own, whose first thread is woken by every unlock.
 */
final class Mutex {
    /** How long the poller stays in the lock's queue before it tries again. Each new attempt takes a free lock at once. */
    private static final int PATIENCE_MS = 1;

    private final ReentrantLock lock = new ReentrantLock();
    private final ReentrantLock virtualLine = new ReentrantLock();
    private volatile Thread firstVirtual;

    /** Preserves the interrupt status. */
    void lock() {
        if (lock.tryLock()) {
            return;
        }
        if (!Workers.isVirtual(Thread.currentThread())) {
            lock.lock();
            return;
        }
        boolean interrupted = false;
        virtualLine.lock();
        try {
            firstVirtual = Thread.currentThread();
            while (!lock.tryLock()) {
                LockSupport.park(this);
                interrupted |= Thread.interrupted();
            }
        } finally {
            firstVirtual = null;
            virtualLine.unlock();
        }
        restore(interrupted);
    }

    /** Takes the mutex without waiting for the whole queue. This is for the poller. Preserves the interrupt status. */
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
        restore(interrupted);
    }

    void unlock() {
        lock.unlock();
        LockSupport.unpark(firstVirtual);
    }

    boolean isHeldByCurrentThread() {
        return lock.isHeldByCurrentThread();
    }

    private static void restore(boolean interrupted) {
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }
}
