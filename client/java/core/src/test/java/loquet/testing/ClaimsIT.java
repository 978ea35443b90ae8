package loquet.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import loquet.RealServer;
import loquet.Support;
import loquet.internal.wire.Codec;
import loquet.internal.wire.Frame;
import org.junit.jupiter.api.Test;

/** Sends the same random attempts and abandons to the test double and a real server, and compares the responses. */
class ClaimsIT {
    private static final int KEYS = 40;
    private static final int STEPS = 25;

    /** A connection to one server. */
    private static final class Side implements AutoCloseable {
        private final Socket socket;
        private final ByteBuffer input = ByteBuffer.allocate(2 * Codec.FRAME_MAX).flip();
        /** By owner, since the servers issue different tokens. */
        private final Map<Long, Long> tokens = new HashMap<>();

        Side(String endpoint) throws IOException {
            socket = new Socket("127.0.0.1", Integer.parseInt(endpoint.split(":")[1]));
            socket.setTcpNoDelay(true);
            socket.setSoTimeout((int) Support.TIMEOUT.toMillis());
        }

        void sendRandomRequest(Random random, String key, long owner) throws IOException {
            long claim = random.nextInt(1, 5);
            long attempt = 1 + random.nextInt(2 + (int) (owner % STEPS) / 3);
            long earlier = owner - random.nextInt(1, 6);
            send(switch (random.nextInt(10)) {
                case 0 -> Frame.of('Z', key, owner, 0, claim, attempt);
                case 1 -> Frame.of('C', key, earlier);
                case 2 -> Frame.of('R', key, tokens.getOrDefault(earlier, 0L));
                case 3 -> Frame.of('X', key, 900_000, tokens.getOrDefault(earlier, 0L));
                default -> Frame.of('Q', key, random.nextInt(4) * 600_000L, 600_000, random.nextInt(1, 3), owner, 0, claim, attempt, 0);
            });
        }

        /** Returns the responses that arrive before that of a query. */
        Set<String> collect(String key) throws IOException {
            send(Frame.of('Y', key, 0, 0));
            Set<String> responses = new TreeSet<>();
            for (Frame frame = read(); frame.op() != 'Y'; frame = read()) {
                if (frame.op() == 'A') {
                    tokens.put(frame.lastField(), frame.field(0));
                }
                boolean hasOwner = "ATFZ".indexOf(frame.op()) >= 0;
                responses.add(frame.op() == 'X' ? "K" : frame.op() + (hasOwner ? " " + frame.lastField() : ""));
            }
            return responses;
        }

        private void send(Frame request) throws IOException {
            ByteBuffer output = Codec.REQUESTS.encode(request, ByteBuffer.allocate(0));
            socket.getOutputStream().write(output.array(), 0, output.position());
        }

        private Frame read() throws IOException {
            Frame frame = Codec.RESPONSES.decode(input);
            while (frame == null) {
                input.compact();
                int count = socket.getInputStream().read(input.array(), input.position(), input.remaining());
                assertTrue(count > 0, "the server closed the connection");
                frame = Codec.RESPONSES.decode(input.position(input.position() + count).flip());
            }
            return frame;
        }

        @Override
        public void close() throws IOException {
            socket.close();
        }
    }

    @Test
    void theDoubleDecidesClaimsLikeARealServer() throws Exception {
        long seed = Support.random().nextLong();
        Random forReal = new Random(seed);
        Random forFake = new Random(seed);
        Set<Character> seen = new TreeSet<>();
        try (RealServer realServer = new RealServer(); FakeServer fakeServer = FakeServer.start();
                Side real = new Side(realServer.endpoint()); Side fake = new Side(fakeServer.endpoint())) {
            for (int step = 0; step < KEYS * STEPS; step++) {
                String key = "job" + step / STEPS;
                real.sendRandomRequest(forReal, key, step);
                fake.sendRandomRequest(forFake, key, step);
                Set<String> actual = fake.collect(key);
                Set<String> expected = new TreeSet<>();
                // A real server may grant the next waiters in a separate step, after the query.
                Support.eventually("step " + step + " has caused " + actual, () -> {
                    expected.addAll(real.collect(key));
                    return expected.size() >= actual.size();
                });
                assertEquals(expected, actual, "step " + step);
                expected.forEach(response -> seen.add(response.charAt(0)));
            }
        }
        assertEquals("[A, F, K, N, R, T, Z]", seen.toString());
    }
}
