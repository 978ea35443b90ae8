package loquet.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import loquet.ClientBuilder;
import loquet.InvalidRequestException;
import loquet.LockHeldException;
import loquet.LoquetClient;
import loquet.PoolMismatchException;
import loquet.internal.core.Pool;
import loquet.internal.io.Clock;
import loquet.internal.io.Driver;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.Text;

/**
 * A lock server inside the JVM, for the tests of applications. It serves real clients on a free loopback port, with the queues, limits,
 * pools, tokens, token checks, leases, claims, values, watches and run records of a real server, but no reservations. It is thread-safe,
 * and its threads are daemon threads.
 *
 * <pre>{@code
 * try (FakeServer server = FakeServer.start()) {
 *     server.hold("nightly");
 *     assertTrue(server.client().tryLock("nightly").isEmpty());
 * }
 * }</pre>
 */
public final class FakeServer implements AutoCloseable {
    /** How {@link #failNextAcquire} fails. */
    public enum Fault {
        /** The acquire throws ServerBusyException. */
        BUSY,
        /** The connection breaks, and the call throws UnknownOutcomeException, even if it waits. The lock is not granted. */
        UNKNOWN,
        /**
         * The acquire is executed, and its connection breaks in place of the response. As with a real server, a waiting call continues with
         * another attempt. Any other throws UnknownOutcomeException, and the client abandons its attempt.
         */
        LOST_RESPONSE
    }

    /**
     * One holder of a key.
     *
     * @param name the client's name
     * @param token its fencing token
     * @param limit its limit
     * @param value its value, as UTF-8
     */
    public record Grant(String name, long token, int limit, String value) {
    }

    /** A lock that a simulated other client holds. Closing releases it. */
    public final class Hold implements AutoCloseable {
        private final String key;
        private final Attempt attempt;
        private final Pool pool;

        private Hold(String key, Attempt attempt, Pool pool) {
            this.key = key;
            this.attempt = attempt;
            this.pool = pool;
        }

        /** Returns the fencing token. */
        public long token() {
            return attempt.token;
        }

        /** Returns the slot, or nothing without a pool. */
        public OptionalInt slot() {
            return pool.isPresent() ? OptionalInt.of(attempt.slots.get(0)) : OptionalInt.empty();
        }

        /** Returns the item of the slot, or nothing unless the pool has items. */
        public Optional<String> item() {
            return pool.assign(attempt.slots).items().stream().findFirst();
        }

        @Override
        public void close() {
            run(() -> service.table.remove(key, List.of(attempt)));
        }
    }

    /** The interval between checks for expired leases and waits. */
    private static final int TICK_MS = 10;
    private static final int BACKLOG = 256;

    private final ReentrantLock mutex = new ReentrantLock();
    private final List<LoquetClient> clients = new CopyOnWriteArrayList<>();
    private final Service service;
    private final ServerSocket listener;

    private FakeServer(Duration maxLease) throws IOException {
        service = new Service(maxLease.toMillis());
        listener = new ServerSocket(0, BACKLOG, InetAddress.getByAddress(new byte[] {127, 0, 0, 1}));
        listener.setSoTimeout(TICK_MS);
    }

    /** Starts a server with the default {@code max_lease} of one hour. */
    public static FakeServer start() {
        return start(Duration.ofHours(1));
    }

    /** Starts a server that refuses leases above {@code maxLease}. */
    public static FakeServer start(Duration maxLease) {
        try {
            FakeServer server = new FakeServer(maxLease);
            startThread(server::accept);
            return server;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns the address as HOST:PORT, for an application that creates its own client. */
    public String endpoint() {
        return "127.0.0.1:" + listener.getLocalPort();
    }

    /** Returns a builder for clients of this server. */
    public ClientBuilder builder() {
        return LoquetClient.builder().endpoints(endpoint()).tls(false);
    }

    /** Returns a new client, which {@link #close} closes. */
    public LoquetClient client() {
        LoquetClient client = builder().build();
        clients.add(client);
        return client;
    }

    /** Acquires the key exclusively as a client named "other". See {@link #hold(String, String, int, String)}. */
    public Hold hold(String key) {
        return hold(key, "other", 1, "");
    }

    /**
     * Acquires the key as another client, without a lease.
     *
     * @throws LockHeldException if the key is held
     */
    public Hold hold(String key, String name, int limit, String value) {
        Attempt attempt = new Attempt(name, limit, Double.POSITIVE_INFINITY, value.getBytes(UTF_8), granted -> { });
        if (limit < 1 || limit > Protocol.LIMIT_MAX || attempt.value.length > Protocol.VALUE_MAX) {
            throw new InvalidRequestException("the limit must be from 1 to 65535, and the value at most 1024 bytes", key);
        }
        return call(() -> grant(key, attempt, Pool.NONE));
    }

    /**
     * Acquires the lowest free slot of a pool as a client named "other", without a lease.
     *
     * @throws LockHeldException if no slot is free
     * @throws PoolMismatchException if a holder or waiter of the key uses a pool that does not agree
     */
    public Hold holdSlot(String key, List<String> items) {
        return holdSlot(key, Pool.ofItems(items));
    }

    /** Like {@link #holdSlot(String, List)}, for a pool that is only a size. */
    public Hold holdSlot(String key, int size) {
        return holdSlot(key, Pool.ofSize(size));
    }

    private Hold holdSlot(String key, Pool pool) {
        Attempt attempt = new Attempt("other", pool.size(), Double.POSITIVE_INFINITY, new byte[0], granted -> { });
        attempt.pool = new FakePool(pool.digest(), pool.size(), 1, pool.list());
        return call(() -> grant(key, attempt, pool));
    }

    /**
     * Takes the key from all its holders, and returns their number. Clients in this JVM know of the loss before the next waiter is granted
     * the key.
     */
    public int forceRelease(String key) {
        return call(() -> {
            List<Attempt> attempts = List.copyOf(service.table.entry(key).holders());
            Set<Long> tokens = attempts.stream().map(attempt -> attempt.token).collect(Collectors.toSet());
            Driver.using(endpoint()).forEach(driver -> driver.runCaughtUp(() -> driver.core().revoke(key, tokens)));
            service.table.remove(key, attempts);
            if (!attempts.isEmpty()) {
                service.announce(key, Protocol.WATCH_FORCED);
            }
            return attempts.size();
        });
    }

    /** Ends the leases of all holders of the key. Clients cannot tell this from {@link #forceRelease}. */
    public int expire(String key) {
        return forceRelease(key);
    }

    /** Deletes the record of a scheduled job's latest run, so that the next call runs the job again. Returns whether there was one. */
    public boolean forget(String key) {
        return call(() -> service.runs.forget(key));
    }

    /** Starts or ends an outage, like that of a cluster without a leader. Locks outlast it if their leases do. */
    public void setAvailable(boolean available) {
        run(() -> {
            service.available = available;
            service.sessions.forEach(Session::reportReadiness);
        });
    }

    /** Makes the next acquire fail. Repeated calls affect successive acquires. */
    public void failNextAcquire(Fault fault) {
        run(() -> service.faults.add(fault));
    }

    /** Returns the holders of the key, oldest first. */
    public List<Grant> holders(String key) {
        return call(() -> service.table.entry(key).holders().stream()
                .map(attempt -> new Grant(attempt.name, attempt.token, attempt.limit, new String(attempt.value, UTF_8))).toList());
    }

    /** Returns the number of waiters for the key. */
    public int waiters(String key) {
        return call(() -> service.table.entry(key).waiters().size());
    }

    /** Closes the clients that {@link #client} returned, and stops the server. */
    @Override
    public void close() {
        clients.forEach(LoquetClient::close);
        try {
            listener.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } finally {
            run(() -> List.copyOf(service.sessions).forEach(Session::close));
        }
    }

    private static void startThread(Runnable task) {
        Thread thread = new Thread(task, "loquet-fake-server");
        thread.setDaemon(true);
        thread.start();
    }

    private Hold grant(String key, Attempt attempt, Pool pool) {
        if (service.table.entry(key).hasOtherPool(attempt.pool)) {
            throw new PoolMismatchException("cannot hold " + Text.quoted(key) + ": other clients use a different pool", key);
        }
        if (!service.table.acquire(key, attempt, false)) {
            throw new LockHeldException("cannot hold " + Text.quoted(key) + ": it is already held", key, null);
        }
        return new Hold(key, attempt, pool);
    }

    private void accept() {
        while (!listener.isClosed()) {
            try {
                Link link = new Link(listener.accept());
                startThread(() -> serve(link));
            } catch (SocketTimeoutException e) {
                run(() -> { });
            } catch (IOException e) {
                close();
            }
        }
    }

    private void serve(Link link) {
        Session session = new Session(service, link::send, link::close);
        try {
            if (call(() -> !listener.isClosed() && service.sessions.add(session))) {
                link.receive(request -> run(() -> {
                    if (service.sessions.contains(session)) {
                        session.handle(request);
                    }
                }));
            }
        } finally {
            run(session::close);
        }
    }

    private void run(Runnable action) {
        call(() -> {
            action.run();
            return null;
        });
    }

    /** Runs an action under the mutex, after ending the leases and waits that have expired. */
    private <T> T call(Supplier<T> action) {
        mutex.lock();
        try {
            service.advance(Clock.now());
            return action.get();
        } finally {
            mutex.unlock();
        }
    }
}
