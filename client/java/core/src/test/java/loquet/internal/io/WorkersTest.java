package loquet.internal.io;

import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.concurrent.FutureTask;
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

    @Test
    void aWorkerDoesNotInheritTheContextOfTheCallThatStartsIt() throws Exception {
        InheritableThreadLocal<String> trace = new InheritableThreadLocal<>();
        trace.set("request");
        Workers workers = new Workers(getClass().getClassLoader());
        FutureTask<String> inherited = new FutureTask<>(trace::get);
        workers.add(inherited);
        workers.startQueued();
        assertNull(inherited.get());
        workers.close();
    }
}
