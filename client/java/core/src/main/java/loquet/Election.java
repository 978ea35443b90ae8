package loquet;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import loquet.internal.core.Campaign;
import loquet.internal.core.Lease;
import loquet.internal.core.Query;
import loquet.internal.core.Terms;
import loquet.internal.io.Driver;
import loquet.internal.io.Supervisor;
import loquet.internal.wire.Text;

/**
 * A leader election on one key. The holder of the key is the leader, and candidates wait in its queue. The leader publishes a value of up
 * to 1024 bytes, such as its address. Any key can be observed. It is thread-safe.
 */
public final class Election {
    private final Supervisor supervisor;
    private final String key;
    private final long leaseMs;
    private final long maxHoldMs;

    Election(Supervisor supervisor, String key, long leaseMs, long maxHoldMs) {
        this.supervisor = supervisor;
        this.key = key;
        this.leaseMs = leaseMs;
        this.maxHoldMs = maxHoldMs;
    }

    /** Returns the same election, with terms that are lost after this time. See {@link LockOptions#withMaxHold}. */
    public Election withMaxHold(Duration time) {
        return new Election(supervisor, key, leaseMs, Arguments.maxHoldMs(time));
    }

    /** Returns the key. */
    public String key() {
        return key;
    }

    /**
     * Waits until this candidate is elected, through any outage.
     *
     * @throws DeniedException if a permission is missing or TLS failed
     * @throws InvalidRequestException if the servers do not allow the lease or support values
     * @throws ClientClosedException if the client is closed
     */
    public Leadership campaign(byte[] value) throws InterruptedException {
        while (true) {
            try {
                return newCampaign(value).await();
            } catch (UnknownOutcomeException ignored) {
                // Only an unexpected error, such as a full heap, ends a campaign this way. The client has recovered from it.
            }
        }
    }

    /** Like {@link #campaign(byte[])}, with text as UTF-8. */
    public Leadership campaign(String value) throws InterruptedException {
        return campaign(value.getBytes(UTF_8));
    }

    /** Like {@link #campaign(byte[])}. Cancel the future to withdraw. */
    public CompletableFuture<Leadership> campaignAsync(byte[] value) {
        return newCampaign(value).start();
    }

    /** Like {@link #campaignAsync(byte[])}, with text as UTF-8. */
    public CompletableFuture<Leadership> campaignAsync(String value) {
        return campaignAsync(value.getBytes(UTF_8));
    }

    /**
     * Campaigns, and runs the task for each term. If the term is lost, it interrupts the task, waits for it to end, and campaigns again. If
     * the task ends while it is still the leader, this method resigns and returns.
     *
     * <p>Each term runs in a new thread, and terms never overlap. This method also throws like {@link #campaign(byte[])}.
     *
     * @throws InterruptedException if the caller is interrupted. It has then interrupted the task, waited for it, and resigned
     * @throws ExecutionException if the task failed while it was the leader
     */
    public void run(byte[] value, LeaderTask task) throws InterruptedException, ExecutionException {
        requireNonNull(task);
        byte[] copy = Arguments.value(value);
        boolean wasLost;
        do {
            wasLost = new Term(campaign(copy), task).serve();
        } while (wasLost);
    }

    /** Like {@link #run(byte[], LeaderTask)}, with text as UTF-8. */
    public void run(String value, LeaderTask task) throws InterruptedException, ExecutionException {
        run(value.getBytes(UTF_8), task);
    }

    /** Returns the current state, by a linearizable read that may take 5 s. */
    public KeyState leader() throws InterruptedException {
        Driver driver = supervisor.driver();
        Query<KeyState> query = Query.state(driver.core(), key);
        driver.await(query);
        return OperationFuture.outcome(query);
    }

    /** Like {@link #leader}. */
    public CompletableFuture<KeyState> leaderAsync() {
        Driver driver = supervisor.driver();
        return OperationFuture.start(driver, Query.state(driver.core(), key));
    }

    /** Starts observing the key. Close the result when it is no longer needed. */
    public Observation observe() {
        return Observation.start(supervisor, key);
    }

    @Override
    public String toString() {
        return "Election[" + Text.quoted(key) + "]";
    }

    private Acquisition<Lease, Leadership> newCampaign(byte[] value) {
        Terms terms = Campaign.terms(leaseMs, maxHoldMs, Arguments.value(value));
        return new Acquisition<>(supervisor, (core, onLoss) -> new Campaign(core, key, terms, onLoss), Leadership::new);
    }
}
