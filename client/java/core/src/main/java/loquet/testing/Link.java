package loquet.testing;

import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.function.Consumer;
import loquet.internal.wire.Codec;
import loquet.internal.wire.Frame;

/** The socket of one session. It carries frames in both directions. */
final class Link {
    private final Socket socket;

    Link(Socket socket) {
        this.socket = socket;
    }

    /** Passes each request to the handler, until the connection ends or a request is malformed. */
    void receive(Consumer<Frame> handler) {
        ByteBuffer input = ByteBuffer.allocate(2 * Codec.FRAME_MAX);
        try {
            socket.setTcpNoDelay(true);
            int count = socket.getInputStream().read(input.array());
            while (count >= 0) {
                input.position(input.position() + count).flip();
                for (Frame frame = Codec.REQUESTS.decode(input); frame != null; frame = Codec.REQUESTS.decode(input)) {
                    handler.accept(frame);
                }
                input.compact();
                count = socket.getInputStream().read(input.array(), input.position(), input.remaining());
            }
        } catch (IOException e) {
            close();
        }
    }

    void send(Frame response) {
        ByteBuffer bytes = Codec.RESPONSES.encode(response, ByteBuffer.allocate(0));
        try {
            socket.getOutputStream().write(bytes.array(), 0, bytes.position());
        } catch (IOException e) {
            close();
        }
    }

    void close() {
        try {
            socket.close();
        } catch (IOException ignored) {
            // The connection is over either way.
        }
    }
}
