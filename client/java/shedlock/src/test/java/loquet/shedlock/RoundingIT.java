package loquet.shedlock;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import loquet.Holder;
import loquet.LoquetClient;
import loquet.RealServer;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import org.junit.jupiter.api.Test;

/** Tests the leases that remain after an exit against a real server, which rounds them up. */
class RoundingIT {
    private static final Duration SLACK = ofSeconds(1);

    private static void run(LoquetClient client, String name, Duration duration) {
        new LoquetLockProvider(client, "").lock(new LockConfiguration(Instant.now(), name, duration, duration)).orElseThrow().unlock();
    }

    /** Returns the time from the grant to the end of the lease. */
    private static Duration total(LoquetClient client, String name) throws InterruptedException {
        Holder holder = client.who(name).orElseThrow();
        return holder.heldFor().orElseThrow().plus(holder.remaining());
    }

    @Test
    void lockAtLeastForNeverOverrunsAndFallsShortByAtMostTheRounding() throws Exception {
        try (RealServer server = new RealServer("--max-lease", "24h")) {
            LoquetClient observer = server.client("observer");
            for (int seconds : List.of(59, 255, 256, 299, 895, 1790, 3590, 21_540, 86_100, 86_400)) {
                Duration least = ofSeconds(seconds);
                try (LoquetClient client = server.client("job")) {
                    run(client, "job" + seconds, least);
                }
                Duration total = total(observer, "job" + seconds);
                assertTrue(total.compareTo(least.plus(SLACK)) <= 0, least + " lasts " + total);
                assertTrue(total.compareTo(least.minus(least.dividedBy(64))) >= 0, least + " lasts " + total);
            }
        }
    }

    @Test
    void lockAtLeastForDoesNotOverrunIfTheJobEndsAfterItsClient() throws Exception {
        try (RealServer server = new RealServer()) {
            Duration least = ofSeconds(895); // Servers round this lease up to 901 s.
            for (Duration most : List.of(least, Duration.ofHours(1))) {
                SimpleLock lock;
                try (LoquetClient client = server.client("job")) {
                    LockConfiguration job = new LockConfiguration(Instant.now(), "job" + most, most, least);
                    lock = new LoquetLockProvider(client, "").lock(job).orElseThrow();
                }
                lock.unlock();
                Duration total = total(server.client("observer"), "job" + most);
                assertTrue(total.compareTo(least.plus(SLACK)) <= 0 && total.toSeconds() >= 880, least + " lasts " + total);
            }
        }
    }

    @Test
    void aProcessThatStaysMakesTheLeaseExact() throws Exception {
        try (RealServer server = new RealServer()) {
            LoquetClient client = server.client("job");
            Duration least = ofMillis(65 * 4096 + 2000); // The nearest lease is 2 s shorter.
            run(client, "job", least);
            eventually("an exact lease", () -> total(client, "job").minus(least).abs().compareTo(SLACK) < 0);
        }
    }
}
