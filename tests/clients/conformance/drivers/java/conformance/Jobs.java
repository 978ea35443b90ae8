package conformance;

import java.io.IOException;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import loquet.LockHeldException;
import loquet.LoquetClient;
import loquet.Run;
import loquet.ScheduleOptions;

/** Makes scheduled calls, with the jobs of tests/clients/conformance/README.md. */
final class Jobs {
    /** Reports that a call threw the very exception of its job. */
    static final class Failed extends RuntimeException {
        private static final long serialVersionUID = 1;

        Failed(Exception cause) {
            super(cause);
        }
    }

    private final Map<String, CountDownLatch> waiting = new ConcurrentHashMap<>();

    boolean call(LoquetClient client, Line line) throws InterruptedException {
        String key = line.text("key");
        String job = line.text("job");
        IOException own = new IOException("the job failed");
        LockHeldException held = new LockHeldException("the job found a key held", key, null);
        CountDownLatch ended = new CountDownLatch(1);
        waiting.put(line.number(), ended);
        try {
            return client.scheduled(key, line.time("once_per"), options(line), run -> {
                Line.write("*", "started", Map.of("call", line.number(), "token", Long.toUnsignedString(run.lock().token()),
                        "launched", run.launched().toEpochMilli(), "attempt", run.attempt()));
                switch (job) {
                    case "return" -> { }
                    case "fail" -> throw own;
                    case "held" -> throw held;
                    default -> await(line, run, ended);
                }
            });
        } catch (IOException e) {
            throw e == own ? new Failed(e) : new IllegalStateException(e);
        } catch (LockHeldException e) {
            throw e == held ? new Failed(e) : e;
        } finally {
            waiting.remove(line.number());
        }
    }

    void end(String call) {
        waiting.getOrDefault(call, new CountDownLatch(1)).countDown();
    }

    private static ScheduleOptions options(Line line) {
        ScheduleOptions options = ScheduleOptions.defaults().withTakeOver("1".equals(line.text("take_over")));
        options = line.text("at") == null ? options : options.withAt(line.text("at"));
        if (line.text("overdue_after") != null) {
            options = line.text("overdue_after").equals("never") ? options.withNeverOverdue()
                    : options.withOverdueAfter(line.time("overdue_after"));
        }
        options = line.text("wait") == null ? options : options.withWait(line.time("wait"));
        options = line.text("lease") == null ? options : options.withLease(line.time("lease"));
        return line.text("max_hold") == null ? options : options.withMaxHold(line.time("max_hold"));
    }

    private static void await(Line line, Run run, CountDownLatch ended) throws InterruptedException {
        boolean obeys = line.text("job").equals("obey");
        run.lock().onLost(loss -> ended.countDown());
        try {
            ended.await();
        } catch (InterruptedException e) {
            Line.write("*", "stopped", Map.of("call", line.number()));
            if (obeys) {
                throw e;
            }
            Thread.currentThread().interrupt();
            return;
        }
        if (!run.lock().isHeld()) {
            Line.write("*", "stopped", Map.of("call", line.number()));
            if (obeys) {
                run.lock().check();
            }
        }
    }
}
