package loquet.internal.io;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.concurrent.Phaser;
import org.junit.jupiter.api.Test;

class WorkersTest {
    @Test
    void oneStartRunsAllTasksEvenIfEachBlocksUntilTheLastHasBegun() throws Exception {
        Workers workers = new Workers(getClass().getClassLoader());
        Phaser all = new Phaser(50);
        for (int i = 0; i < all.getRegisteredParties(); i++) {
            workers.add(all::arriveAndAwaitAdvance);
        }
        assertTrue(workers.startQueued());
        all.awaitAdvanceInterruptibly(0);
        workers.close();
    }
}
