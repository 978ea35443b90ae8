package conformance;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Map.entry;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.logging.LogManager;
import loquet.ClientClosedException;
import loquet.DeniedException;
import loquet.InvalidRequestException;
import loquet.LockHeldException;
import loquet.LockLostException;
import loquet.PoolMismatchException;
import loquet.ServerBusyException;
import loquet.TlsException;
import loquet.UnavailableException;
import loquet.UnfinishedException;
import loquet.UnknownOutcomeException;

/** The conformance driver of the Java client. Each command runs in its own thread, and "cancel" interrupts that thread. */
public final class Main {
    private static final Map<Class<?>, String> RESULTS = Map.ofEntries(
            entry(LockHeldException.class, "held"), entry(ServerBusyException.class, "busy"),
            entry(UnavailableException.class, "unavailable"), entry(UnknownOutcomeException.class, "unknown"),
            entry(LockLostException.class, "lost"), entry(DeniedException.class, "denied"), entry(TlsException.class, "denied"),
            entry(InvalidRequestException.class, "invalid"), entry(PoolMismatchException.class, "mismatch"),
            entry(ClientClosedException.class, "closed"), entry(InterruptedException.class, "cancelled"),
            entry(UnfinishedException.class, "unfinished"), entry(Jobs.Failed.class, "failed"));

    /** Interrupts a command's thread, even if the command has not started yet, but never after it has ended. */
    private static final class Call {
        private Thread thread;
        private boolean cancelled;

        synchronized void setThread(Thread current) {
            thread = current;
            if (cancelled && thread != null) {
                thread.interrupt();
            }
        }

        synchronized void cancel() {
            cancelled = true;
            setThread(thread);
        }
    }

    private final Commands commands = new Commands();
    private final Map<String, Call> calls = new ConcurrentHashMap<>();
    private final ExecutorService threads = Executors.newCachedThreadPool();

    private Main() {
    }

    public static void main(String[] arguments) {
        LogManager.getLogManager().reset(); // Standard error is only for failures.
        Main driver = new Main();
        // Closing standard input would take a file descriptor, and one case leaves none.
        new BufferedReader(new InputStreamReader(System.in, UTF_8)).lines().map(Line::parse).forEach(driver::start);
        Runtime.getRuntime().halt(0);
    }

    private void start(Line line) {
        if (line.word().equals("cancel")) {
            calls.getOrDefault(line.text("call"), new Call()).cancel();
            Line.write(line.number(), "ok", Map.of());
        } else {
            Call call = new Call();
            calls.put(line.number(), call);
            threads.execute(() -> run(line, call));
        }
    }

    private void run(Line line, Call call) {
        call.setThread(Thread.currentThread());
        try {
            Map<String, ?> fields = commands.run(line);
            Line.write(line.number(), fields == null ? "none" : "ok", fields == null ? Map.of() : fields);
        } catch (InterruptedException | ExecutionException | RuntimeException e) {
            if (!RESULTS.containsKey(e.getClass())) {
                throw new IllegalStateException(e);
            }
            Line.write(line.number(), RESULTS.get(e.getClass()), Map.of("text", String.valueOf(e.getMessage())));
        } finally {
            call.setThread(null);
            calls.remove(line.number());
        }
    }
}
