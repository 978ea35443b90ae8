package loquet.spring;

import java.util.concurrent.CountDownLatch;
import loquet.LoquetLock;

/** A thread's ownership of a key, from its first lock to its last unlock. It outlasts a loss of the lock. */
final class Hold {
    final Thread owner = Thread.currentThread();
    final LoquetLock lock;
    final CountDownLatch ended = new CountDownLatch(1);
    /** Only the owner uses this. */
    long count = 1;

    Hold(LoquetLock lock) {
        this.lock = lock;
    }
}
