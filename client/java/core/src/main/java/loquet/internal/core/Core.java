package loquet.internal.core;

import java.net.InetAddress;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.IntFunction;

/**
 * The state of one client.
 *
 * <p>In each iteration, the driver calls {@link #advance}, reports input or starts operations, calls {@link #runReady} or
 * {@link #runTimers}, and carries out {@link #nextChanged} and {@link #nextLookup}.
 */
public final class Core {
    /**
     * The settings of a client.
     *
     * @param name the text of the INFO frame, or empty to send none
     * @param reports receives events during an iteration, and must neither block nor call the core
     * @param warnings likewise receives the constant start and the rest of each warning that is no event
     */
    public record Config(List<Endpoint> endpoints, String name, boolean tls, Consumer<Report> reports,
            BiConsumer<String, String> warnings) {
    }

    final Config config;
    final SplittableRandom random;
    final IntFunction<byte[]> entropy;
    final Scheduler scheduler = new Scheduler();
    final Router router;
    final BackgroundReleases releases = new BackgroundReleases(this);
    final RenewalQueue renewals = new RenewalQueue(scheduler);
    final EarlyNotices notices = new EarlyNotices(this);
    final Set<Operation<?>> operations = new LinkedHashSet<>();
    /** The monitored leases, by key. */
    final Map<String, Set<Lease>> leases = new HashMap<>();
    final Set<Connection> changed = new LinkedHashSet<>();
    final ArrayDeque<Endpoint> lookups = new ArrayDeque<>();
    /** Whether the client accepts no more calls. The pending releases continue until the router is closed too. */
    volatile boolean closing;
    /** The failure of the calls that closing ends or refuses. */
    Failure closure = Failure.CLOSED;
    /** Whether an unexpected error has ended the core, whose state may therefore be inconsistent. */
    boolean failed;

    private long nextId;

    /** {@code entropy} returns the given number of bytes from the operating system's random generator. */
    public Core(Config config, long seed, IntFunction<byte[]> entropy) {
        this.config = config;
        random = new SplittableRandom(seed);
        this.entropy = entropy;
        nextId = random.nextLong(1, 1L << 62);
        router = new Router(this);
    }

    /** Sets the time, in positive seconds on a monotonic clock. */
    public void advance(double now) {
        scheduler.advance(now);
    }

    /** Returns the time at which {@link #runTimers} must be called, or infinity. */
    public double due() {
        return scheduler.due;
    }

    public boolean hasReady() {
        return scheduler.hasReady();
    }

    /** Continues the operations that have something new. */
    public void runReady() {
        scheduler.runReady();
    }

    /** Also handles timeouts. The driver must first read its sockets, so that a stall of this process is not blamed on a server. */
    public void runTimers() {
        scheduler.runTimers();
    }

    /** Removes and returns a connection that is new, is closed or has output. Returns null if there is none. */
    public Connection nextChanged() {
        if (changed.isEmpty()) {
            return null;
        }
        Iterator<Connection> iterator = changed.iterator();
        Connection connection = iterator.next();
        iterator.remove();
        return connection;
    }

    /** Removes and returns an endpoint for which the driver must call {@link #resolved}. Returns null if there is none. */
    public Endpoint nextLookup() {
        return lookups.poll();
    }

    /** Reports the distinct addresses of a name. If there are none, {@code problem} says why, and the previous ones stay in use. */
    public void resolved(Endpoint endpoint, List<InetAddress> addresses, String problem) {
        router.dialer.resolved(endpoint, addresses, problem);
    }

    /** Closes the client at once after an unexpected error. {@code why} is the message of all further failures. */
    public void fail(String why) {
        failed = true;
        closure = Failure.of(Failure.Kind.STOPPED, why);
        abort(why);
    }

    /** Any thread may call this. */
    public boolean isClosing() {
        return closing;
    }

    /** Returns the background releases that no server has confirmed. */
    public List<Grant> pendingReleases() {
        return releases.pending();
    }

    /** Continues the background releases of an earlier core. */
    public void releaseInBackground(List<Grant> grants) {
        grants.forEach(releases::add);
    }

    /** Turns off the warning about never having reached a server, which is the task of a client's first core. */
    public void skipFirstContact() {
        router.firstContact.end();
    }

    /** Ends all operations, locks and connections at once. Afterwards, no operation needs a timer to finish. */
    void abort(String why) {
        beginClosing(why);
        router.close();
        releases.dropAbandons();
        operations.stream().filter(Close.class::isInstance).toList().forEach(close -> close.succeed(null));
    }

    /** For the test double: loses the locks with these tokens, as if a renewal had received NOT_HELD. */
    public void revoke(String key, Set<Long> tokens) {
        for (Lease lease : List.copyOf(leases.getOrDefault(key, Set.of()))) {
            if (tokens.contains(lease.token)) {
                lease.loseCertainly();
            }
        }
    }

    void beginClosing(String why) {
        closing = true;
        for (Operation<?> operation : List.copyOf(operations)) { // A parent precedes its children.
            if (!operation.delaysClose() && !(operation instanceof Close)) {
                operation.fail(closure);
            }
        }
        leases.values().stream().flatMap(Set::stream).toList().forEach(lease -> lease.loseByClosing(why));
    }

    /** Returns a fresh owner or watch ID. */
    long nextId() {
        return nextId++;
    }

    void report(Report report) {
        config.reports().accept(report);
    }
}
