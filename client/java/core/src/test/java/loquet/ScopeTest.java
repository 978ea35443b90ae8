package loquet;

import static loquet.Support.PATIENT;
import static loquet.Support.assertContains;
import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import kotlin.coroutines.EmptyCoroutineContext;
import kotlinx.coroutines.CoroutineScope;
import kotlinx.coroutines.CoroutineStart;
import kotlinx.coroutines.GlobalScope;
import kotlinx.coroutines.future.FutureKt;
import loquet.testing.FakeServer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** Tests the scoped asynchronous calls, also with Reactor and Kotlin coroutines. */
class ScopeTest {
    /** The lease outlasts the test, so only a release frees a key. */
    private static final LockOptions OPTIONS = PATIENT.withLease(Duration.ofSeconds(250));

    private final FakeServer server = FakeServer.start();
    private final LoquetClient client = server.client();
    private final CompletableFuture<LoquetLock> started = new CompletableFuture<>();
    private final CompletableFuture<String> work = new CompletableFuture<>();

    @AfterEach
    void stop() {
        server.close();
    }

    private boolean isFree(String key) {
        return server.holders(key).isEmpty() && server.waiters(key) == 0;
    }

    private CompletableFuture<String> scope(Function<LoquetLock, CompletionStage<String>> body) {
        return client.withLockAsync("job", OPTIONS, lock -> {
            CompletionStage<String> stage = body.apply(lock);
            started.complete(lock);
            return stage;
        });
    }

    private static Throwable failure(CompletableFuture<?> future) {
        return assertThrows(ExecutionException.class, future::get).getCause();
    }

    /** Is {@code scope.future { body(this).await() }}. */
    private static <T> CompletableFuture<T> coroutine(CoroutineScope scope, Function<CoroutineScope, CompletionStage<T>> body) {
        return FutureKt.future(scope, EmptyCoroutineContext.INSTANCE, CoroutineStart.DEFAULT,
                (inner, continuation) -> FutureKt.await(body.apply(inner), continuation));
    }

    /** Cancels many calls, with a timeout that seeks the moment of the grant. */
    private void assertNoLeak(BiConsumer<Supplier<CompletableFuture<String>>, Duration> callWithTimeout) throws Exception {
        Set<String> reached = ConcurrentHashMap.newKeySet();
        List<String> keys = IntStream.range(0, 500).mapToObj(i -> "key" + i).toList();
        double nanos = 1e6;
        for (String key : keys) {
            callWithTimeout.accept(() -> client.withLockAsync(key, OPTIONS, lock -> {
                reached.add(key);
                return CompletableFuture.completedFuture(key);
            }), Duration.ofNanos((long) nanos));
            nanos = Math.max(1e3, nanos * (reached.contains(key) ? 0.9 : 1.1));
        }
        assertFalse(reached.isEmpty());
        eventually("all keys are free", () -> keys.stream().allMatch(this::isFree));
    }

    @Test
    void theResultComesAfterTheRelease() throws Exception {
        CompletableFuture<String> result = scope(lock -> work);
        assertTrue(started.get().isHeld());
        work.complete("done");
        assertEquals("done", result.get());
        assertTrue(isFree("job"));
        assertEquals(2, client.withLocksAsync(List.of("a", "b"), OPTIONS, set -> work.thenApply(unused -> set.tokens().size())).get());
        assertTrue(isFree("a") && isFree("b"));
    }

    @Test
    void everyFailureOfTheWorkReleasesTheLock() {
        IOException error = new IOException("deliberate");
        assertSame(error, failure(scope(lock -> CompletableFuture.failedFuture(error))));
        assertSame(error, failure(scope(lock -> Support.throwUnchecked(error))));
        assertInstanceOf(NullPointerException.class, failure(scope(lock -> null)));
        assertTrue(isFree("job"));
    }

    @Test
    void aHeldKeyAndALossAreFailures() throws Exception {
        server.hold("held");
        assertInstanceOf(LockHeldException.class, failure(client.withLockAsync("held", LockOptions.defaults(), lock -> work)));
        CompletableFuture<String> result = scope(lock -> work);
        started.get();
        server.expire("job");
        work.complete("unprotected");
        assertInstanceOf(LockLostException.class, failure(result));
    }

    @Test
    void cancelingAWaitLeavesTheQueue() throws Exception {
        server.hold("job");
        CompletableFuture<String> result = scope(lock -> work);
        eventually("the wait", () -> server.waiters("job") == 1);
        assertTrue(result.cancel(false));
        eventually("the withdrawal", () -> server.waiters("job") == 0);
        assertFalse(started.isDone());
    }

    @Test
    void canceledWorkLearnsItAndKeepsTheKeyUntilItEnds() throws Exception {
        CompletableFuture<String> result = scope(lock -> work);
        LoquetLock lock = started.get();
        result.cancel(true);
        assertContains("canceled", assertThrows(LockLostException.class, lock::check).getMessage());
        assertTrue(client.who("job").isPresent()); // A release would precede this query on the connection.
        assertFalse(work.isDone());
        work.complete("stopped");
        eventually("the release", () -> isFree("job"));
    }

    @Test
    void theLockOfCanceledWorkIsStillRenewed() throws Exception {
        Semaphore renewals = new Semaphore(0);
        ClientBuilder builder = server.builder().onEvent(event -> renewals.release(event.kind() == Event.Kind.RENEWED ? 1 : 0));
        try (LoquetClient hooked = builder.build()) {
            CompletableFuture<String> result = hooked.withLockAsync("job", OPTIONS.withLease(Duration.ofSeconds(3)), lock -> {
                started.complete(lock);
                return work;
            });
            CompletableFuture<LockLostException> told = new CompletableFuture<>();
            started.get().onLost(told::complete);
            result.cancel(true);
            assertContains("canceled", told.get().getMessage());
            renewals.drainPermits();
            eventually("a renewal", renewals::tryAcquire);
            assertFalse(started.get().isHeld());
            work.complete("stopped");
            eventually("the release", () -> isFree("job"));
        }
    }

    /** Ignores interrupts, like a JDBC query. */
    private String block(LoquetLock lock) {
        started.complete(lock);
        return work.join();
    }

    private Mono<String> work(LoquetLock lock) {
        return Mono.deferContextual(context -> Mono.fromCallable(() -> block(lock) + context.getOrDefault("user", "")))
                .subscribeOn(Schedulers.boundedElastic());
    }

    private Mono<String> reactorRecipe(String key, LockOptions options) {
        return Mono.deferContextual(context -> Mono.fromFuture(() -> client.withLockAsync(key, options,
                lock -> work(lock).contextWrite(context).toFuture())));
    }

    /** Cancels one call while it waits, and one while its work blocks. */
    private void assertCancelsSafely(Supplier<Future<String>> call) throws Exception {
        FakeServer.Hold other = server.hold("job");
        Future<String> waiting = call.get();
        eventually("the wait", () -> server.waiters("job") == 1);
        waiting.cancel(true);
        eventually("the withdrawal", () -> server.waiters("job") == 0);
        other.close();
        assertFalse(started.isDone());

        Future<String> working = call.get();
        started.get();
        working.cancel(true);
        assertThrows(LockHeldException.class, () -> client.lock("job", Duration.ofMillis(300)));
        work.complete("stopped");
        eventually("the release", () -> isFree("job"));
    }

    @Test
    void theReactorRecipeIsThatOfTheJavadocAndPassesTheContext() throws Exception {
        String comments = Files.readString(Support.ROOT.resolve("client/java/core/src/main/java/loquet/LoquetClient.java"));
        String snippet = comments.replace("\n     * ", "\n").split("@code\n(?=Mono)")[1].split("\n}</pre>")[0];
        assertContains("return " + snippet.replace("\n", "\n        ") + ";",
                Files.readString(Support.ROOT.resolve("client/java/core/src/test/java/loquet/ScopeTest.java")));
        work.complete("done for ");
        assertEquals("done for ann", reactorRecipe("job", OPTIONS).contextWrite(context -> context.put("user", "ann")).block());
    }

    @Test
    void theReactorRecipeCancelsSafely() throws Exception {
        assertCancelsSafely(() -> reactorRecipe("job", OPTIONS).toFuture());
    }

    @Test
    void theKotlinRecipeCancelsSafely() throws Exception {
        assertCancelsSafely(() -> coroutine(GlobalScope.INSTANCE, inner -> client.withLockAsync("job", OPTIONS,
                lock -> coroutine(inner, unused -> CompletableFuture.completedFuture(block(lock))))));
    }

    @Test
    void anInterruptCancelsALockedBlockSafely() throws Exception {
        assertCancelsSafely(() -> {
            FutureTask<String> task = new FutureTask<>(() -> {
                try (LoquetLock lock = client.lock("job", OPTIONS)) {
                    return block(lock);
                }
            });
            new Thread(task).start();
            return task;
        });
    }

    @Test
    void aCoroutineStopsEndlessWorkInItsScope() throws Exception {
        CompletableFuture<String> job = coroutine(GlobalScope.INSTANCE, inner -> scope(lock -> coroutine(inner, unused -> work)));
        started.get();
        job.cancel(false);
        eventually("the release", () -> isFree("job"));
    }

    @Test
    void aReactorTimeoutThatMeetsTheGrantLeaksNothing() throws Exception {
        assertNoLeak((call, timeout) -> Mono.fromFuture(call).timeout(timeout, Mono.just("timeout")).block());
    }

    @Test
    void aCoroutineThatIsCanceledAtTheGrantLeaksNothing() throws Exception {
        assertNoLeak((call, timeout) -> {
            CompletableFuture<String> job = coroutine(GlobalScope.INSTANCE, unused -> call.get());
            LockSupport.parkNanos(TimeUnit.NANOSECONDS.convert(timeout));
            job.cancel(false);
        });
    }
}
