package loquet;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** An in-memory loquetd on a loopback port. Closing it also closes the clients that it has created. */
public final class RealServer implements AutoCloseable {
    private static final Pattern LISTENING = Pattern.compile("msg=listening .*?address=(\\S+)\\s");

    private final List<String> options;
    private final Path log = Files.createTempFile("loquetd", ".log");
    private final List<LoquetClient> clients = new ArrayList<>();
    private Process process;
    private String endpoint = "127.0.0.1:0";

    public RealServer(String... options) throws Exception {
        this.options = List.of(options);
        start();
    }

    public String endpoint() {
        return endpoint;
    }

    public LoquetClient client(String name) {
        return open(Support.builder().name(name));
    }

    public LoquetClient open(ClientBuilder builder) {
        LoquetClient client = builder.endpoints(endpoint).build();
        clients.add(client);
        return client;
    }

    /** Starts the server, on the same port as before. */
    public void start() throws Exception {
        List<String> command = new ArrayList<>(List.of(Support.findLoquetd(), "--in-memory", "--listen", endpoint, "--admin", ""));
        command.addAll(options);
        process = Support.process(command, log).start();
        Support.eventually("the server's start", () -> {
            assertTrue(process.isAlive(), Files.readString(log));
            Matcher match = LISTENING.matcher(Files.readString(log));
            boolean isListening = match.find();
            endpoint = isListening ? match.group(1) : endpoint;
            return isListening;
        });
    }

    public void kill() {
        process.destroyForcibly().onExit().join();
    }

    @Override
    public void close() throws IOException {
        clients.forEach(LoquetClient::close);
        kill();
        Files.delete(log);
    }
}
