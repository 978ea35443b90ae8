import java.time.Duration;
import java.util.List;
import java.util.concurrent.*;
import loquet.*;
import loquet.testing.FakeServer;

/** One example of each feature. With the client's jar on the class path, it runs against the servers in LOQUET_ENDPOINTS. */
public class Features {
    public static void main(String[] args) throws Exception {
        try (LoquetClient client = LoquetClient.create()) {
            semaphoreAndSeveralKeys(client);
            futureWithTimeout(client);
            asynchronousWork(client);
            poolAndTokenCheck(client);
            election(client);
        }
        fakeServer();
    }

    static void semaphoreAndSeveralKeys(LoquetClient client) throws InterruptedException {
        LockOptions patient = LockOptions.defaults().withWait(Duration.ofMinutes(1));
        try (LoquetLock permit = client.lock("exports", patient.withLimit(3)); // one of three holders
                LockSet accounts = client.lockAll(List.of("accounts/b", "accounts/a"), patient)) {
            System.out.println("locked " + accounts.tokens().keySet());
        }
    }

    static void futureWithTimeout(LoquetClient client) {
        client.lockAsync("report", LockOptions.defaults().withWait(Duration.ofHours(1)))
                .orTimeout(30, TimeUnit.SECONDS)
                .thenCompose(lock -> {
                    System.out.println("reporting with token " + lock.token());
                    return lock.releaseAsync();
                })
                .join();
    }

    static void asynchronousWork(LoquetClient client) {
        client.withLockAsync("export", LockOptions.defaults(),
                        lock -> CompletableFuture.supplyAsync(() -> "exported with token " + lock.token()))
                .thenAccept(System.out::println)
                .join();
    }

    static void poolAndTokenCheck(LoquetClient client) throws InterruptedException {
        LockOptions gpus = LockOptions.defaults().withPool(List.of("gpu0", "gpu1", "gpu2")).withWait(Duration.ofMinutes(1));
        try (LoquetLock lock = client.lock("gpus", gpus)) {
            System.out.println("training on " + lock.item().orElseThrow());
            System.out.println("still held: " + client.check("gpus", lock.token()).held()); // any process with the token may ask
        }
    }

    static void election(LoquetClient client) throws InterruptedException, ExecutionException {
        Election election = client.election("scheduler", Duration.ofSeconds(10));
        election.run("db-1.example:5432", leadership -> {
            System.out.println("leading with token " + leadership.token());
            try (Observation states = election.observe()) { // any client can observe
                System.out.println("the leader is at " + states.next().leader().orElseThrow().valueAsString());
            }
        });
    }

    static void fakeServer() throws InterruptedException {
        try (FakeServer server = FakeServer.start()) {
            LoquetClient client = server.client();
            try (FakeServer.Hold other = server.hold("report")) {
                System.out.println("acquired: " + client.tryLock("report").isPresent());
            }
            LoquetLock lock = client.lock("report");
            server.expire("report");
            System.out.println("held: " + lock.isHeld());
        }
    }
}
