package loquet;

import java.lang.System.Logger.Level;
import java.util.concurrent.ExecutionException;
import loquet.internal.wire.Text;

/**
 * Runs a leader's task for one term.
 *
 * <p>The task gets a thread of its own. In the caller's thread, the interrupt for a loss could not be told from one that cancels the loop.
 */
final class Term {
    private final Leadership leadership;
    private final Thread thread;
    /** Written by the task's thread, and read after it has ended. */
    private Throwable error;

    Term(Leadership leadership, LeaderTask task) {
        this.leadership = leadership;
        thread = new Thread(() -> {
            try {
                task.lead(leadership);
            } catch (Exception | Error e) {
                error = e;
            }
        }, "loquet-leader");
        thread.setDaemon(true);
    }

    /** Runs the task to its end and gives up the lock. Returns whether the term was lost. */
    boolean serve() throws InterruptedException, ExecutionException {
        boolean isLost;
        try {
            thread.start();
            leadership.onLost(loss -> thread.interrupt());
            awaitTask();
        } finally {
            isLost = leadership.isLost();
            resign();
        }
        if (error != null && (!isLost || error instanceof Error)) {
            throw new ExecutionException(error);
        }
        if (error != null && !(error instanceof InterruptedException || error instanceof LockLostException)) {
            leadership.driver.reporter().log(Level.WARNING, "the leader's task failed after losing ", Text.quoted(leadership.key()), error);
        }
        return isLost;
    }

    /** Passes an interrupt on to the task, and still waits for it, so that the key is never released while the task runs. */
    private void awaitTask() throws InterruptedException {
        InterruptedException interruption = null;
        while (thread.isAlive()) {
            try {
                thread.join();
            } catch (InterruptedException e) {
                interruption = e;
                thread.interrupt();
            }
        }
        if (interruption != null) {
            throw interruption;
        }
    }

    private void resign() {
        try {
            leadership.close();
        } catch (LockLostException ignored) {
            // The loss has been logged, and the term is over either way.
        }
    }
}
