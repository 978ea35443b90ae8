package loquet.shedlock;

import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Lets a test run KeepAliveLockProvider's extension early. ShedLock 7.12 schedules each one anew, and 7.10 all at a fixed rate. */
final class KeepAliveTimer extends ScheduledThreadPoolExecutor {
    private volatile Runnable extension;

    KeepAliveTimer() {
        super(1);
    }

    @Override
    public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
        extension = task;
        return super.schedule(task, delay, unit);
    }

    @Override
    public ScheduledFuture<?> scheduleAtFixedRate(Runnable task, long delay, long period, TimeUnit unit) {
        extension = task;
        return super.scheduleAtFixedRate(task, delay, period, unit);
    }

    void extendNow() {
        if (extension == null) {
            throw new AssertionError("KeepAliveLockProvider has scheduled no extension in a way that this timer knows");
        }
        extension.run();
    }
}
