package loquet.internal.io;

import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import loquet.internal.core.Connection;
import loquet.internal.core.Core;
import loquet.internal.core.Endpoint;
import loquet.internal.core.Limits;

/** Carries out the core's outputs: opens, flushes and closes transports, and resolves names. Needs the driver's mutex unless noted. */
final class Network {
    /** Bounds the reads of one catch-up, so that a flooding peer cannot block the iteration. */
    private static final int READS_MAX = 64;

    private final Driver driver;
    private final Core core;
    private final Credentials credentials;
    private final Selector selector;
    private final Map<Connection, Transport> transports = new HashMap<>();
    /** Belongs to the poller. */
    private final List<Transport> selected = new ArrayList<>();
    private final Consumer<SelectionKey> onSelected = key -> selected.add((Transport) key.attachment());
    /** Whether a thread has asked the current or the next wait to end. */
    private final AtomicBoolean isWaking = new AtomicBoolean();
    private boolean interestChanged;

    Network(Driver driver, Core core, Credentials credentials) throws IOException {
        this.driver = driver;
        this.core = core;
        this.credentials = credentials;
        selector = Selector.open();
    }

    static String describe(Exception error) {
        return Objects.requireNonNullElse(error.getMessage(), error.getClass().getSimpleName());
    }

    /** Waits for sockets for at most the given time, which may be infinite. Needs no mutex, but only the poller may call it. */
    void select(double seconds) throws IOException {
        selected.clear();
        if (seconds <= 0) {
            selector.selectNow(onSelected);
        } else {
            selector.select(onSelected, seconds < Limits.NEVER ? (long) Math.ceil(seconds * 1000) : 0);
        }
        isWaking.set(false);
    }

    /** Ends the wait of {@link #select}. Needs no mutex. */
    void wakeUp() {
        // The selector has a monitor, which the poller needs too. It must not queue there behind a virtual thread without a carrier.
        if (isWaking.compareAndSet(false, true)) {
            try {
                selector.wakeup();
            } catch (StackOverflowError e) { // Otherwise no other thread would try.
                isWaking.set(false);
                throw e;
            }
        }
    }

    void serviceSelected() {
        selected.forEach(Transport::service);
    }

    void readAll() {
        for (Transport transport : transports.values()) {
            int reads = 0;
            while (reads < READS_MAX && transport.service()) {
                reads++;
            }
        }
    }

    /** Records that the selector must start a new wait to notice a change. */
    void noteInterestChange() {
        interestChanged = true;
    }

    boolean takeInterestChange() {
        boolean changed = interestChanged;
        interestChanged = false;
        return changed;
    }

    /** Carries out the outputs. A failure may make operations ready. */
    void sync() {
        for (Connection connection = core.nextChanged(); connection != null; connection = core.nextChanged()) {
            Transport transport = transports.get(connection);
            if (transport == null) {
                if (!connection.isClosed()) {
                    open(connection);
                }
            } else if (connection.isClosed()) {
                transports.remove(connection).close();
            } else {
                transport.flush();
            }
        }
        for (Endpoint endpoint = core.nextLookup(); endpoint != null; endpoint = core.nextLookup()) {
            lookUp(endpoint);
        }
    }

    /** Runs {@code work} in a worker thread, and afterwards {@code then} in an iteration. */
    void offload(Runnable work, Runnable then) {
        driver.execute(() -> {
            try {
                work.run();
            } finally {
                driver.run(then);
            }
        });
    }

    void close() {
        transports.values().forEach(Transport::close);
        transports.clear();
        try {
            selector.close();
        } catch (IOException e) {
            driver.reporter().submitDefect(e);
        }
    }

    private void open(Connection connection) {
        Transport transport;
        try {
            transport = new Transport(this, connection, SocketChannel.open(), credentials);
        } catch (IOException e) {
            connection.cannotOpen(describe(e));
            return;
        }
        transports.put(connection, transport);
        transport.connect(selector);
    }

    private void lookUp(Endpoint endpoint) {
        driver.execute(() -> {
            try {
                InetAddress[] found = NameLookup.resolve(endpoint.host());
                List<InetAddress> addresses = Arrays.stream(found).distinct().limit(Limits.ADDRESSES_MAX).toList();
                driver.run(() -> core.resolved(endpoint, addresses, null));
            } catch (UnknownHostException | RuntimeException e) { // An application's own resolver may throw anything.
                driver.run(() -> core.resolved(endpoint, List.of(), describe(e).replace(endpoint.host() + ": ", "")));
            }
        });
    }
}
