package loquet.internal.io;

import java.io.IOException;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.channels.UnsupportedAddressTypeException;
import loquet.internal.core.Connection;
import loquet.internal.wire.Codec;

/**
 * A socket, with optional TLS, that moves the bytes of one connection.
 *
 * <p>The channel never blocks. That also makes it safe in an application's thread, whose interruption would close a blocking channel.
 */
final class Transport {
    /** Holds a whole TLS record after an incomplete frame. */
    private static final int INPUT_SIZE = 18 * 1024 + Codec.FRAME_MAX;

    private final Network network;
    private final Connection connection;
    private final SocketChannel channel;
    /** Null without TLS. */
    private final TlsSession tls;
    private final ByteBuffer input = ByteBuffer.allocate(INPUT_SIZE);
    private SelectionKey key;
    private boolean connecting = true;
    /** A worker thread is using the TLS session. */
    private boolean paused;

    Transport(Network network, Connection connection, SocketChannel channel, Credentials credentials) {
        this.network = network;
        this.connection = connection;
        this.channel = channel;
        tls = credentials == null ? null : new TlsSession(credentials, connection.endpoint());
    }

    void connect(Selector selector) {
        try {
            channel.configureBlocking(false);
            channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
            channel.setOption(StandardSocketOptions.SO_KEEPALIVE, true);
            key = channel.register(selector, 0, this);
            setInterest(SelectionKey.OP_CONNECT);
            channel.connect(connection.address());
            finishConnecting();
        } catch (IOException | UnsupportedAddressTypeException | SecurityException e) {
            connection.lost(Network.describe(e));
        }
    }

    /** Continues connecting, and reads and writes what is possible now. Returns whether anything was read. */
    boolean service() {
        if (connection.isClosed() || paused) {
            return false;
        }
        try {
            if (connecting) {
                finishConnecting();
                return false;
            }
            boolean hasRead = read();
            if (tls != null || key.interestOps() != SelectionKey.OP_READ) {
                flush();
            }
            return hasRead;
        } catch (IOException e) {
            report(e);
            return false;
        }
    }

    void flush() {
        if (connecting || paused || connection.isClosed()) {
            return;
        }
        try {
            boolean isSent = write(tls == null ? connection.output() : tls.encrypt(connection.output()));
            setInterest(isSent ? SelectionKey.OP_READ : SelectionKey.OP_READ | SelectionKey.OP_WRITE);
        } catch (IOException e) {
            report(reasonFor(e));
        }
    }

    void close() {
        try (channel) {
            network.noteInterestChange(); // The descriptor is closed only when the selector drops it.
            if (tls != null && !connecting && !paused) {
                write(tls.farewell());
            }
        } catch (IOException ignored) {
            // The connection is over either way.
        }
    }

    private void finishConnecting() throws IOException {
        if (!channel.finishConnect()) {
            return;
        }
        connecting = false;
        connection.connected();
        if (tls == null) {
            connection.opened(null);
        } else {
            pauseFor(tls::begin);
        }
    }

    private boolean read() throws IOException {
        int count = channel.read(tls == null ? input : tls.incoming());
        if (count < 0) {
            connection.lost(null);
        } else if (count > 0 && tls == null) {
            deliver();
        } else if (count > 0) {
            advanceTls();
        }
        return count > 0;
    }

    private void deliver() {
        connection.receive(input.flip());
        input.compact();
    }

    /** Returns whether everything was sent. */
    private boolean write(ByteBuffer unsent) throws IOException {
        if (unsent.position() > 0) {
            try {
                channel.write(unsent.flip());
            } finally {
                unsent.compact();
            }
        }
        return unsent.position() == 0;
    }

    private void advanceTls() throws IOException {
        boolean more = true;
        while (more && !connection.isClosed()) {
            TlsSession.Step step = tls.step(input);
            switch (step) {
                case OPENED -> connection.opened(tls.certificateName());
                case DECRYPTED -> deliver();
                case NEEDS_TASKS -> pauseFor(tls::runTasks);
                case CLOSED -> connection.lost(null);
                case PROGRESS, NEEDS_INPUT -> { }
            }
            more = !paused && step != TlsSession.Step.NEEDS_INPUT;
        }
    }

    /** Has a worker do the slow parts of a handshake, which read files, compute keys, and may call an application's trust manager. */
    private void pauseFor(Runnable work) {
        paused = true;
        connection.setComputing(true);
        setInterest(0);
        network.offload(work, () -> {
            paused = false;
            connection.setComputing(false);
            try {
                advanceTls();
                flush();
            } catch (IOException e) {
                report(e);
            }
        });
    }

    /** After a failed write, reads what the server said before it closed the connection. Returns the more informative error. */
    private IOException reasonFor(IOException writeError) {
        try {
            boolean more = true;
            while (more && !paused && !connection.isClosed()) {
                more = read();
            }
            return writeError;
        } catch (IOException e) {
            return e;
        }
    }

    private void report(IOException error) {
        if (connection.isClosed()) {
            return;
        }
        String refusal = TlsSession.describeRefusal(error);
        if (refusal != null) {
            connection.refused(refusal);
        } else {
            connection.lost(Network.describe(error));
        }
    }

    private void setInterest(int operations) {
        if (key.interestOps() != operations) {
            key.interestOps(operations);
            network.noteInterestChange();
        }
    }
}
