package loquet.spring;

import static java.util.concurrent.TimeUnit.DAYS;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static loquet.Support.assertContains;
import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.Collections;
import java.util.ConcurrentModificationException;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.Lock;
import loquet.LockLostException;
import loquet.LoquetClient;
import loquet.ServerBusyException;
import loquet.UnavailableException;
import loquet.testing.FakeServer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.dao.CannotAcquireLockException;
import org.springframework.integration.leader.Context;
import org.springframework.integration.leader.DefaultCandidate;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;
import org.springframework.integration.support.locks.DistributedLock;
import org.springframework.integration.support.locks.LockRegistry;

/** Tests the registry for the version of Spring Integration that is on the class path. */
class RegistryTest {
    static final boolean IS_VERSION_7 = LockRegistry.class.getTypeParameters().length > 0;
    private static final String KEY = "app/job";

    private final FakeServer server = FakeServer.start();
    private final LoquetClient client = server.client();
    private final AbstractLoquetLockRegistry loquet = create(Duration.ofMinutes(1));
    private final LockRegistry<?> registry = (LockRegistry<?>) loquet;
    private final Lock lock = registry.obtain("job");
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private int counter;

    @AfterEach
    void stop() {
        threads.shutdownNow();
        server.close();
    }

    private AbstractLoquetLockRegistry create(Duration lease) {
        return IS_VERSION_7 ? new LoquetLockRegistry(client, "app/", lease) : new LoquetLockRegistry6(client, "app/", lease);
    }

    private boolean isLocked() {
        return !server.holders(KEY).isEmpty();
    }

    private long leaseMinutes() throws InterruptedException {
        return client.who(KEY).orElseThrow().remaining().plusSeconds(30).toMinutes();
    }

    private void awaitWaiters(int number) throws Exception {
        eventually(number + " waiters", () -> server.waiters(KEY) == number);
    }

    @Test
    void aLockIsReentrantAndBelongsToItsThread() throws Exception {
        lock.lock();
        assertTrue(registry.obtain("job").tryLock());
        assertEquals(lock, registry.obtain("job"));
        assertEquals(server.holders(KEY).get(0).token(), loquet.token("job"));
        threads.submit(() -> {
            assertFalse(lock.tryLock() || lock.tryLock(20, MILLISECONDS));
            assertThrows(IllegalMonitorStateException.class, lock::unlock);
            return assertThrows(IllegalMonitorStateException.class, () -> loquet.token("job"));
        }).get();
        lock.unlock();
        assertTrue(isLocked());
        lock.unlock();
        assertFalse(isLocked());
        assertThrows(IllegalMonitorStateException.class, lock::unlock);
        assertThrows(UnsupportedOperationException.class, lock::newCondition);
    }

    @Test
    void threadsExcludeEachOtherAndLeaveNoState() throws Exception {
        Callable<Void> task = () -> {
            for (int i = 0; i < 25; i++) {
                registry.executeLocked("job", () -> {
                    int before = counter;
                    Thread.yield();
                    counter = before + 1;
                });
            }
            return null;
        };
        for (Future<Void> future : threads.invokeAll(Collections.nCopies(8, task))) {
            future.get();
        }
        assertEquals(200, counter);
        assertEquals(Map.of(), loquet.holds);
    }

    @Test
    void anyTimeoutGetsAResponse() throws Exception {
        for (long nanos : List.of(1L, 0L, Long.MIN_VALUE, Long.MAX_VALUE)) {
            assertTrue(lock.tryLock(nanos, NANOSECONDS));
            lock.unlock();
        }
        server.hold(KEY);
        for (long nanos = 1; nanos < 50_000_000; nanos *= 2) {
            assertFalse(lock.tryLock(nanos, NANOSECONDS));
        }
        assertThrows(TimeoutException.class, () -> registry.executeLocked("job", Duration.ofMillis(5), () -> counter++));
    }

    @Test
    void aFailureIsNeverReportedAsHeld() {
        server.failNextAcquire(FakeServer.Fault.BUSY);
        assertInstanceOf(ServerBusyException.class, assertThrows(CannotAcquireLockException.class, lock::tryLock).getCause());
        Lock tooLong = ((LockRegistry<?>) create(Duration.ofHours(2))).obtain("job");
        assertContains("max_lease", assertThrows(CannotAcquireLockException.class, tooLong::lock).getMessage());
        assertFalse(isLocked());
        server.setAvailable(false);
        assertInstanceOf(UnavailableException.class, assertThrows(CannotAcquireLockException.class, lock::tryLock).getCause());
    }

    @Test
    void aWaitThatEndsInAnOutageIsAnError() throws Exception {
        server.hold(KEY);
        Future<Boolean> waiter = threads.submit(() -> lock.tryLock(2, SECONDS));
        awaitWaiters(1);
        server.setAvailable(false);
        assertInstanceOf(CannotAcquireLockException.class, assertThrows(ExecutionException.class, waiter::get).getCause());
    }

    @Test
    void aWaitContinuesIfItsServerFails() throws Exception {
        FakeServer.Hold other = server.hold(KEY);
        server.failNextAcquire(FakeServer.Fault.UNKNOWN);
        Future<Boolean> waiter = threads.submit(() -> lock.tryLock(60, SECONDS));
        eventually("a new wait", () -> waiter.isDone() || server.waiters(KEY) == 1);
        other.close();
        assertTrue(waiter.get());
    }

    @Test
    void lockOutlastsTheFailureOfItsFirstAttempt() {
        for (FakeServer.Fault fault : List.of(FakeServer.Fault.UNKNOWN, FakeServer.Fault.LOST_RESPONSE)) {
            server.failNextAcquire(fault);
            lock.lock();
            lock.unlock();
            assertFalse(isLocked());
        }
    }

    @Test
    void anUntimedTryLockOutlastsANodeFailureButWaitsForNoHolder() {
        for (FakeServer.Fault fault : List.of(FakeServer.Fault.UNKNOWN, FakeServer.Fault.LOST_RESPONSE)) {
            server.failNextAcquire(fault);
            assertTrue(lock.tryLock());
            lock.unlock();
        }
        server.hold(KEY);
        server.setAvailable(false);
        CompletableFuture.delayedExecutor(300, MILLISECONDS).execute(() -> server.setAvailable(true));
        assertFalse(lock.tryLock());
    }

    @Test
    void waitsThatStartInAnOutageOutlastIt() throws Exception {
        server.setAvailable(false);
        List<Future<Integer>> waiters = List.of(threads.submit(() -> registry.executeLocked("job", () -> ++counter)),
                threads.submit(() -> registry.executeLocked("job", Duration.ofMinutes(1), () -> ++counter)));
        assertThrows(CannotAcquireLockException.class, () -> lock.tryLock(300, MILLISECONDS));
        server.setAvailable(true);
        assertEquals(3, waiters.get(0).get() + waiters.get(1).get());
    }

    @Test
    void aSilentServerDelaysAShortTimeoutOnlyBriefly() throws Exception {
        try (ServerSocket silent = new ServerSocket(0, 8, InetAddress.getByName("127.0.0.1"));
                LoquetClient stuck = server.builder().endpoints("127.0.0.1:" + silent.getLocalPort()).build()) {
            Lock unreachable = new LoquetLockRegistry6(stuck).obtain("job");
            long start = System.nanoTime();
            assertThrows(CannotAcquireLockException.class, () -> unreachable.tryLock(100, MILLISECONDS));
            assertTrue(System.nanoTime() - start < SECONDS.toNanos(4), "an attempt without a wait takes 5 s");
        }
    }

    @Test
    void closingWaitsForAnUnlockButReleasesNothing() throws Exception {
        lock.lock();
        assertFalse(loquet.awaitIdle(Duration.ofMillis(20)));
        assertTrue(isLocked());
        lock.unlock();
        assertTrue(loquet.awaitIdle(Duration.ZERO));
    }

    @Test
    void anUnlockAfterTheClientWasClosedFreesTheKey() throws Exception {
        assertTrue(lock.tryLock(2, DAYS));
        client.close();
        lock.unlock();
        assertFalse(isLocked());
    }

    @Test
    void aContextThatClosesWaitsForAThreadToUnlock() throws Exception {
        Thread testThread = Thread.currentThread();
        try (GenericApplicationContext context = new GenericApplicationContext()) {
            context.registerBean(AbstractLoquetLockRegistry.class, () -> loquet);
            context.refresh();
            threads.submit(() -> registry.executeLocked("job", () -> {
                eventually("the shutdown", () -> List.of(testThread.getStackTrace()).stream()
                        .anyMatch(frame -> frame.getMethodName().equals("awaitIdle")));
                return null;
            }));
            eventually("the lock", () -> !loquet.unfinished.isEmpty());
        }
        assertFalse(isLocked());
    }

    @Test
    void classProxiesWork() throws Exception {
        AbstractLoquetLockRegistry proxy = proxy(IS_VERSION_7 ? new LoquetLockRegistry(proxy(client), "app/", Duration.ofMinutes(1))
                : new LoquetLockRegistry6(proxy(client), "app/", Duration.ofMinutes(1)));
        ((LockRegistry<?>) proxy).executeLocked("job", () -> assertEquals(server.holders(KEY).get(0).token(), proxy.token("job")));
    }

    @SuppressWarnings("unchecked")
    private static <T> T proxy(T target) {
        ProxyFactory factory = new ProxyFactory(target);
        factory.setProxyTargetClass(true);
        return (T) factory.getProxy();
    }

    @Test
    void onlyTheInterruptibleMethodsEndOnAnInterrupt() throws Exception {
        FakeServer.Hold other = server.hold(KEY);
        CompletableFuture<Boolean> stillInterrupted = new CompletableFuture<>();
        Thread thread = new Thread(() -> stillInterrupted.completeAsync(() -> {
            assertThrows(InterruptedException.class, lock::lockInterruptibly);
            Thread.currentThread().interrupt();
            assertFalse(lock.tryLock());
            lock.lock();
            lock.unlock();
            return Thread.interrupted();
        }, Runnable::run));
        thread.start();
        awaitWaiters(1);
        thread.interrupt();
        eventually("the wait in lock()", () -> stillInterrupted.isDone() || server.waiters(KEY) == 1
                && List.of(thread.getStackTrace()).stream().anyMatch(frame -> frame.getMethodName().equals("lock")));
        thread.interrupt();
        other.close();
        assertTrue(stillInterrupted.get());
        eventually("a free key", () -> !isLocked());
    }

    @Test
    void aLossIsReportedAndStillExcludesTheOtherThreads() throws Exception {
        lock.lock();
        long token = loquet.token("job");
        server.forceRelease(KEY);
        assertThrows(LockLostException.class, () -> loquet.check("job"));
        assertThrows(IllegalStateException.class, () -> loquet.renewLock("job"));
        assertInstanceOf(LockLostException.class, assertThrows(CannotAcquireLockException.class, lock::tryLock).getCause());
        assertEquals(token, loquet.token("job"));
        Future<Long> successor = threads.submit(() -> registry.executeLocked("job", () -> loquet.token("job")));
        assertFalse(threads.submit(() -> lock.tryLock(200, MILLISECONDS)).get());
        assertFalse(successor.isDone());
        eventually("a key that is free for other processes", () -> !isLocked());
        assertInstanceOf(LockLostException.class, assertThrows(ConcurrentModificationException.class, lock::unlock).getCause());
        assertTrue(successor.get() > token);
    }

    @Test
    void aLockOutlastsItsLease() throws Exception {
        ((LockRegistry<?>) create(Duration.ofSeconds(2))).executeLocked("job", () -> {
            Thread.sleep(2200);
            assertTrue(isLocked());
        });
    }

    @Test
    void renewLockChangesTheLease() throws Exception {
        lock.lock();
        loquet.renewLock("job", Duration.ofMinutes(10));
        loquet.renewLock("job");
        assertEquals(10, leaseMinutes());
        loquet.renewLock("job", Duration.ofHours(2));
        assertEquals(60, leaseMinutes());
        lock.unlock();
    }

    @Test
    void aTtlIsTheLease() throws Exception {
        assumeTrue(IS_VERSION_7, "version 6 has no DistributedLock");
        ((DistributedLock) lock).lock(Duration.ofMinutes(10));
        assertEquals(10, leaseMinutes());
        lock.unlock();
        assertTrue(((DistributedLock) lock).tryLock(Duration.ofDays(365_000), Duration.ofMillis(1)));
        assertEquals(0, leaseMinutes());
        lock.unlock();
        for (Duration tooLong : List.of(Duration.ofHours(2), Duration.ofDays(2))) {
            ((DistributedLock) lock).lock(tooLong);
            assertEquals(60, leaseMinutes());
            lock.unlock();
        }
    }

    @Test
    void aKeyMustHaveTheSameTextInEveryProcess() throws Exception {
        for (Object key : List.of(UUID.randomUUID(), 42L, SECONDS)) {
            assertEquals(1, registry.executeLocked(key, () -> server.holders("app/" + key).size()));
        }
        assertThrows(IllegalArgumentException.class, () -> registry.obtain(new Object()));
    }

    @Test
    void aLeaderInitiatorNoticesALossAndIsElectedAgain() throws Exception {
        BlockingQueue<String> terms = new LinkedBlockingQueue<>();
        LockRegistryLeaderInitiator initiator = new LockRegistryLeaderInitiator(registry, new DefaultCandidate("me", "job") {
            @Override
            public void onGranted(Context context) {
                terms.add("granted " + loquet.token("job"));
            }

            @Override
            public void onRevoked(Context context) {
                terms.add("revoked");
            }
        });
        initiator.setHeartBeatMillis(20);
        initiator.start();
        try {
            for (int term = 0; term < 3; term++) {
                String granted = terms.take();
                assertEquals("granted " + server.holders(KEY).get(0).token(), granted);
                server.forceRelease(KEY);
                assertEquals("revoked", terms.take());
            }
            assertContains("granted", terms.take());
        } finally {
            initiator.stop();
        }
        assertEquals("revoked", terms.take());
        assertFalse(isLocked());
    }
}
