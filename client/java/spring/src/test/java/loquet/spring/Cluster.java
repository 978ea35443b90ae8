package loquet.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.Proxy;
import java.net.ServerSocket;
import java.net.URI;
import java.net.URLConnection;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import loquet.Support;

/** Three loquetd processes on loopback ports. */
final class Cluster implements AutoCloseable {
    private static final int NODES = 3;
    private static final Pattern LEADER = Pattern.compile("\"role\":\\s*\"leader\"");

    /** The client addresses of all nodes, then their peer addresses, then their admin addresses. */
    private final List<String> addresses = freeAddresses(3 * NODES);
    private final List<Process> nodes = new ArrayList<>();

    Cluster(Path folder) throws IOException {
        String members = "1=%s,2=%s,3=%s".formatted(addresses.subList(NODES, 2 * NODES).toArray());
        for (int i = 0; i < NODES; i++) {
            nodes.add(Support.process(List.of(Support.findLoquetd(),
                    "--node-id", String.valueOf(i + 1), "--data-dir", folder.resolve("node" + i).toString(), "--listen", addresses.get(i),
                    "--peer", addresses.get(NODES + i), "--admin", addresses.get(2 * NODES + i), "--initial-cluster", members,
                    "--bootstrap", "--create-delay-ms", "100"), folder.resolve("node" + i + ".log")).start());
        }
    }

    private static List<String> freeAddresses(int count) throws IOException {
        List<ServerSocket> sockets = new ArrayList<>();
        try {
            while (sockets.size() < count) {
                sockets.add(new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1")));
            }
            return sockets.stream().map(socket -> "127.0.0.1:" + socket.getLocalPort()).toList();
        } finally {
            for (ServerSocket socket : sockets) {
                socket.close();
            }
        }
    }

    String endpoints() {
        return String.join(",", addresses.subList(0, NODES));
    }

    /** Returns the process of the Raft leader, or null. */
    Process findLeader() {
        for (int i = 0; i < NODES; i++) {
            if (nodes.get(i).isAlive() && LEADER.matcher(status(i)).find()) {
                return nodes.get(i);
            }
        }
        return null;
    }

    /** Returns an empty text if the node does not respond. */
    private String status(int node) {
        try {
            URLConnection request = URI.create("http://" + addresses.get(2 * NODES + node) + "/v1/status").toURL()
                    .openConnection(Proxy.NO_PROXY);
            request.setReadTimeout(5000);
            try (InputStream body = request.getInputStream()) {
                return new String(body.readAllBytes(), UTF_8);
            }
        } catch (IOException e) {
            return "";
        }
    }

    @Override
    public void close() {
        nodes.forEach(node -> node.destroyForcibly().onExit().join());
    }
}
