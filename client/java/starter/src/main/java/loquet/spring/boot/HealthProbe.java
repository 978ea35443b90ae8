package loquet.spring.boot;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import loquet.DeniedException;
import loquet.LoquetClient;
import loquet.TlsException;

/**
 * Checks the cluster with a linearizable read, which needs a leader and a quorum but writes nothing. It is thread-safe.
 *
 * <p>The client retries a read for 5 s, and only then says why it failed. That is longer than a health check should take. So a read
 * continues after the timeout, later checks share it, and they report the cause of the last read that failed.
 *
 * <p>Servers log and count each denied request. After a denial, the probe therefore only pings for an hour, which proves as much.
 */
final class HealthProbe {
    record Result(String status, Map<String, String> details) {
    }

    private static final Result UP = new Result("UP", Map.of());
    private static final Duration DENIAL_PAUSE = Duration.ofHours(1);

    private record Denial(Result result, long nanos) {
    }

    private final LoquetClient client;
    private final String key;
    private final Duration timeout;
    private final LongSupplier nanoTime;
    private CompletableFuture<Result> read = CompletableFuture.completedFuture(UP);
    /** The result of a check that times out. */
    private Result late;
    private volatile Denial denial;

    HealthProbe(LoquetClient client, LoquetProperties.Health settings) {
        this(client, settings, System::nanoTime);
    }

    HealthProbe(LoquetClient client, LoquetProperties.Health settings, LongSupplier nanoTime) {
        this.client = client;
        this.nanoTime = nanoTime;
        key = Settings.key("loquet.health.key", settings.key());
        timeout = Settings.duration("loquet.health.timeout", settings.timeout(), Duration.ofMillis(1));
    }

    Result check() {
        try {
            return currentRead().get(timeout.toNanos(), TimeUnit.NANOSECONDS);
        } catch (TimeoutException e) {
            return late();
        } catch (ExecutionException e) {
            return down(e.getCause().toString());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return new Result("UNKNOWN", Map.of("error", "the check was interrupted"));
        }
    }

    private synchronized CompletableFuture<Result> currentRead() {
        if (read.isDone()) {
            Result last = read.join();
            late = last.status.equals(UP.status) ? down("no server was ready within " + timeout.toMillis() + " ms") : last;
            Denial latest = denial;
            read = latest != null && nanoTime.getAsLong() - latest.nanos < DENIAL_PAUSE.toNanos()
                    ? client.pingAsync().handle((unused, error) -> error == null ? latest.result : judge(error))
                    : client.statusAsync(key, 0).handle((status, error) -> error == null ? UP : judge(error));
        }
        return read;
    }

    private synchronized Result late() {
        return late;
    }

    /** A server that denies the key has still accepted this client. */
    private Result judge(Throwable error) {
        boolean isDeniedByAcl = error instanceof DeniedException && !(error instanceof TlsException);
        if (!isDeniedByAcl) {
            return down(String.valueOf(error.getMessage()));
        }
        Result result = new Result(UP.status, Map.of("warning", "cannot read loquet.health.key: " + error.getMessage()));
        denial = new Denial(result, nanoTime.getAsLong());
        return result;
    }

    private static Result down(String why) {
        return new Result("DOWN", Map.of("error", why));
    }
}
