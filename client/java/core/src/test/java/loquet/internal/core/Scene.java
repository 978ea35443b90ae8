package loquet.internal.core;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.net.InetAddress;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import loquet.internal.wire.Codec;
import loquet.internal.wire.Frame;
import loquet.internal.wire.Protocol;

/** Drives a core with a fake clock and scripted servers, which handle the handshake and pings by themselves. */
final class Scene {
    /** A request that the server has received. */
    record Sent(Connection connection, Frame frame) {
        /** Returns the number that the response repeats. */
        long number() {
            return frame.requestNumber();
        }
    }

    final Core core;
    final List<Sent> inbox = new ArrayList<>();
    final List<Failure> losses = new ArrayList<>();
    final List<String> warnings = new ArrayList<>();
    /** The servers that refuse connections. */
    final Set<Endpoint> down = new HashSet<>();
    /** The servers that respond to nothing. */
    final Set<Endpoint> frozen = new HashSet<>();
    /** When the servers received pings. */
    final List<Double> pings = new ArrayList<>();
    final Random entropy = new Random(1);
    /** At 0, the servers do not know the probe. */
    int level = 6;
    int ready = 1;
    long instance = 7;
    /** Whether to keep watches out of the inbox. They then get no event. */
    boolean ignoresWatches;
    double now = 100;

    private final Set<Connection> opened = new HashSet<>();
    private long lastToken;

    Scene() {
        this(1);
    }

    Scene(int servers) {
        this(IntStream.rangeClosed(1, servers).mapToObj(port -> new Endpoint("server", port, InetAddress.getLoopbackAddress())).toList());
    }

    Scene(List<Endpoint> endpoints) {
        core = new Core(new Core.Config(endpoints, "", false, report -> { }, (start, rest) -> warnings.add(start + rest)), 1, this::draw);
    }

    static Terms terms(long waitMs, long leaseMs, boolean renews) {
        return new Terms(waitMs, leaseMs, 1, renews, new byte[0], false, 0, Pool.NONE, MinHold.NONE);
    }

    void run(Runnable action) {
        core.advance(now);
        action.run();
        core.runReady();
        for (Connection connection = core.nextChanged(); connection != null; connection = core.nextChanged()) {
            if (down.contains(connection.endpoint()) && !connection.isClosed()) {
                connection.lost("Connection refused");
            } else if (opened.add(connection) && !connection.isClosed()) {
                connection.opened(null);
            }
            serve(connection);
            core.runReady();
        }
    }

    <T extends Operation<?>> T start(T operation) {
        run(operation::detach);
        return operation;
    }

    /** Lets time pass while the process is running. */
    void pass(double seconds) {
        double end = now + seconds;
        while (core.due() <= end) {
            now = Math.max(now, core.due());
            run(core::runTimers);
        }
        now = end;
        run(core::runTimers);
    }

    /** Breaks all connections, and refuses new ones until {@link #down} is cleared. */
    void beginOutage() {
        down.addAll(core.config.endpoints());
        run(() -> core.changed.addAll(core.router.connections));
    }

    /** Lets time pass while the process is stopped. */
    void stall(double seconds) {
        now += seconds;
        run(core::runTimers);
    }

    /** Returns the opcodes of the requests that the test has not taken. */
    String ops() {
        return inbox.stream().map(sent -> String.valueOf(sent.frame.op())).collect(Collectors.joining());
    }

    Sent take(char op) {
        assertEquals(String.valueOf(op), ops().substring(0, Math.min(1, inbox.size())), ops());
        return inbox.remove(0);
    }

    void send(Connection connection, Frame response) {
        run(() -> deliver(connection, response));
    }

    void respond(Sent request, char op) {
        send(request.connection, Frame.of(op, request.frame.key(), request.number()));
    }

    void refuse(Sent request, int reason) {
        send(request.connection, Frame.of('F', request.frame.key(), request.frame.op(), reason, request.number()));
    }

    void grant(Sent request) {
        send(request.connection, Frame.of('A', request.frame.key(), ++lastToken, request.number()));
    }

    void event(Sent watch, long instance, long revision, int holders) {
        send(watch.connection, Frame.of('O', watch.frame.key(), watch.frame.lastField(), instance, revision, holders));
    }

    Lease hold(long leaseMs, boolean renews) {
        Acquire acquire = start(new Acquire(core, "job", terms(0, leaseMs, renews), losses::add));
        grant(take('Q'));
        assertNull(acquire.failure());
        return acquire.result();
    }

    private byte[] draw(int count) {
        byte[] bytes = new byte[count];
        entropy.nextBytes(bytes);
        return bytes;
    }

    private static void deliver(Connection connection, Frame response) {
        connection.receive(Codec.RESPONSES.encode(response, ByteBuffer.allocate(0)).flip());
    }

    private void serve(Connection connection) {
        ByteBuffer output = connection.output().flip();
        ByteBuffer input = ByteBuffer.allocate(output.remaining()).put(output).flip();
        output.clear();
        try {
            while (input.hasRemaining() && !connection.isClosed()) {
                Frame request = Codec.REQUESTS.decode(input);
                if (ignoresWatches && (request.op() == 'O' || request.op() == 'U')) {
                    continue;
                }
                if (request.op() != 'P') {
                    inbox.add(new Sent(connection, request));
                    continue;
                }
                if (request.field(0) != Protocol.PROBE && request.field(0) != Protocol.PROBE_LIST) {
                    pings.add(now);
                }
                if (frozen.contains(connection.endpoint())) {
                    continue;
                }
                if (request.field(0) == Protocol.PROBE && level > 0) {
                    deliver(connection, Frame.of('D', "", instance));
                    deliver(connection, Frame.of('I', "", level, ready));
                }
                deliver(connection, request);
            }
        } catch (ProtocolException e) {
            throw new AssertionError(e);
        }
    }
}
