package loquet.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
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

    Cluster(Path folder) throws Exception {
        String members = "1=%s,2=%s,3=%s".formatted(addresses.subList(NODES, 2 * NODES).toArray());
        for (int i = 0; i < NODES; i++) {
            nodes.add(Support.process(List.of(Support.findLoquetd(),
                    "--node-id", String.valueOf(i + 1), "--data-dir", folder.resolve("node" + i).toString(), "--listen", addresses.get(i),
                    "--peer", addresses.get(NODES + i), "--admin", addresses.get(2 * NODES + i), "--initial-cluster", members,
                    "--create-delay-ms", "0"), folder.resolve("node" + i + ".log")).start());
        }
        for (int i = 0; i < NODES; i++) {
            int node = i;
            Support.eventually("init of node " + (node + 1), () -> init(node));
        }
    }

    /** Sends the request of {@code loquet cluster init}. Returns false if the node has not accepted it. */
    private boolean init(int node) {
        try {
            HttpURLConnection request = open(node, "/v1/cluster/init");
            request.setDoOutput(true);
            request.setRequestProperty("Content-Type", "application/json");
            request.getOutputStream().write("{\"cluster_id\": \"00000000000000c1\"}".getBytes(UTF_8));
            return request.getResponseCode() == HttpURLConnection.HTTP_OK;
        } catch (IOException e) {
            return false;
        }
    }

    private HttpURLConnection open(int node, String path) throws IOException {
        URLConnection request = URI.create("http://" + addresses.get(2 * NODES + node) + path).toURL().openConnection(Proxy.NO_PROXY);
        request.setReadTimeout(5000);
        return (HttpURLConnection) request;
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
        try (InputStream body = open(node, "/v1/status").getInputStream()) {
            return new String(body.readAllBytes(), UTF_8);
        } catch (IOException e) {
            return "";
        }
    }

    @Override
    public void close() {
        nodes.forEach(node -> node.destroyForcibly().onExit().join());
    }
}
