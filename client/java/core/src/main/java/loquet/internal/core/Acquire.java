package loquet.internal.core;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import loquet.HolderDetails;
import loquet.internal.core.Failure.Kind;
import loquet.internal.wire.Frame;
import loquet.internal.wire.Op;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.Text;

/**
 * Acquires one key. The result is a monitored lease. For a set, each attempt also asks for the later keys, and gets those that are free
 * up to the first one that is not.
 *
 * <pre>
 * [check a long lease] --&gt; attempt --&gt; [cancel at the deadline] --grant--&gt; [confirm] --&gt; deliver
 *                             ^                 |      +--TIMEOUT--&gt; [query the holder] --&gt; fail
 *                             +-----------------+ no effect, or an unknown attempt that the next one can supersede
 * </pre>
 *
 * <p>An unlimited wait supersedes each attempt halfway through its wait, and so keeps its position (the "campaign until canceled" rule).
 *
 * <p>Every failure withdraws the request, releases what was granted, and abandons what may have been.
 */
public final class Acquire extends Operation<Lease> {
    /** The longest wait of one request, in seconds. */
    private static final double DAY = Protocol.DAY_MS / 1000.0;

    private final Terms terms;
    private final Claim claim = new Claim();
    private final Consumer<Failure> onLoss;
    /** Empty until the grant. */
    private final List<Lease> leases = new ArrayList<>(1);
    private final boolean waits;
    private final Request.Retry retry;
    /** One deadline covers the whole call. */
    private double deadline;
    /** The lease that the attempts ask for. */
    private long leaseMs;
    private Request request;
    private Request holderQuery;
    /** Null until a ready server has refused an attempt. */
    private Backoff backoff;
    /** Whether a server has asked for the pool's list. */
    private boolean sendsList;
    private boolean undone;
    private String label = "";
    private List<String> later = List.of();

    public Acquire(Core core, String key, Terms terms, Consumer<Failure> onLoss) {
        super(core, key);
        this.terms = terms;
        this.onLoss = onLoss;
        leaseMs = terms.leaseMs();
        waits = terms.waitMs() > 0;
        retry = waits ? Request.Retry.UNLESS_DENIED : Request.Retry.ONE_ROUND;
    }

    /** Sets the {@link Request#label}, before the start. */
    public Acquire labeled(String text) {
        label = text;
        return this;
    }

    /** Sets the keys that follow this one in its set, before the start. */
    Acquire followedBy(List<String> keys) {
        later = keys;
        return this;
    }

    /** After a success, returns the result and then the leases of the later keys that came with it. */
    List<Lease> leases() {
        return leases;
    }

    @Override
    public void abandon() {
        super.abandon();
        undo();
    }

    @Override
    void begin() {
        deadline = scheduler.now + (waits ? terms.waitMs() / 1000.0 : Limits.REQUEST_TIMEOUT);
        if (terms.leaseMs() <= Limits.LEASE_DIRECT_MAX_MS) {
            attempt();
            return;
        }
        // The lease will be acquired in two steps (the "start with a short lease" rule). Renewing token 0 shows whether it is allowed.
        leaseMs = Limits.FIRST_LEASE_MS;
        IdempotentRequest check = new IdempotentRequest(core, Op.EXTEND, 0, key, deadline - scheduler.now);
        check.leaseMs = terms.leaseMs();
        check.retry = retry;
        check.deadline = deadline;
        attemptAfter(check);
    }

    private void attemptAfter(Operation<?> check) {
        call(check, () -> {
            if (check.failure() != null) {
                giveUp(check.failure());
            } else {
                attempt();
            }
        });
    }

    private void attempt() {
        if (core.closing) {
            fail(core.closure);
            return;
        }
        request = new Request(this, terms.pool().isPresent() ? Op.POOL : Op.CLAIM, core.nextId(), deadline);
        request.claim = claim;
        request.retry = retry;
        request.later = later;
        request.leaseMs = leaseMs;
        request.limit = terms.limit();
        request.pool = terms.pool();
        request.sendsList = sendsList;
        request.value = terms.value();
        request.waits = waits;
        request.label = label;
        core.router.submit(request);
        awaitResponse();
    }

    private void awaitResponse() {
        if (!request.isOpen()) {
            conclude();
        } else if (scheduler.now >= continuesAt()) {
            claim.giveUp(request, Failure.of(Kind.UNKNOWN, "an attempt was superseded to continue the wait"));
            request.connection.abandon(request); // A grant for it is ignored, because the next attempt replaces that grant.
            attempt();
        } else if (scheduler.now < deadline) {
            await(Math.min(deadline, continuesAt()), this::awaitResponse);
        } else if (request.connection == null) {
            core.router.withdraw(request);
            conclude();
        } else if (waits) { // the "cancel at the deadline" rule
            request.connection.write(Frame.of(Op.CANCEL, key, request.number));
            awaitLateResponse(scheduler.running + Limits.DEADLINE_MARGIN);
        } else { // A stall may have used up the deadline. The server still gets its time, so that it is not blamed.
            awaitLateResponse(request.sentRunning + Limits.RESPONSE_TIMEOUT_MIN);
        }
    }

    /** Returns when an unlimited wait needs its next attempt. While the request is queued, that is the earliest possible time. */
    private double continuesAt() {
        return terms.waitMs() > Protocol.DAY_MS ? Math.min(request.sentAt, scheduler.now) + DAY / 2 : Limits.NEVER;
    }

    /** {@code ends} is by the running clock. */
    private void awaitLateResponse(double ends) {
        double left = ends - scheduler.running;
        if (request.isOpen() && left > Limits.EPSILON) {
            await(scheduler.now + left, () -> awaitLateResponse(ends));
            return;
        }
        if (request.isOpen()) {
            request.connection.fail("did not respond in time");
        }
        conclude();
    }

    private void conclude() {
        if (request.response == null) {
            retryOrFail(request.failure);
        } else if (request.isGranted()) {
            confirm();
        } else if (request.response.op() == Op.TIMEOUT && claim.isUnknown()) {
            giveUp(Failure.of(Kind.HELD, "the wait ended"));
        } else if (request.response.op() == Op.TIMEOUT) {
            queryHolder();
        } else {
            String limit = request.response.op() == Op.FAILED ? ": " + Refusals.limit(request.response.reason()) : "";
            giveUp(Failure.of(Kind.BUSY,
                    request.connection.describe("is at a resource limit and cannot accept " + Text.quoted(key) + limit)));
        }
    }

    private void retryOrFail(Failure failure) {
        claim.giveUp(request, failure);
        // The "prefer a ready server" and "supersede an unknown attempt" rules.
        boolean mayRetry = failure.kind() == Kind.UNAVAILABLE || failure.kind() == Kind.UNKNOWN;
        if (failure == Failure.INSTANCE_CONFLICT) {
            attemptAfter(new InstanceConflict(core, key, deadline));
        } else if (failure == Failure.NEEDS_LIST && scheduler.now < deadline) { // the "validate a pool" rule
            sendsList = true;
            attempt();
        } else if (mayRetry && waits && scheduler.now < deadline) {
            retry();
        } else {
            giveUp(failure);
        }
    }

    /** The router backs off from a server that has failed. One that stays ready gets the next attempt at once, unless it keeps refusing. */
    private void retry() {
        if (request.connection == null || !request.connection.isUsable()) {
            attempt();
        } else if (backoff == null || scheduler.now - request.sentAt > Limits.BACKOFF_MAX) {
            backoff = new Backoff();
            attempt();
        } else {
            attemptAt(Math.min(scheduler.now + backoff.next(core.random), deadline));
        }
    }

    private void attemptAt(double time) {
        if (scheduler.now < time) {
            await(time, () -> attemptAt(time));
        } else if (scheduler.now < deadline) {
            attempt();
        } else {
            giveUp(request.failure);
        }
    }

    private void giveUp(Failure failure) {
        fail(claim.explain(key, failure));
    }

    /** Asks the server that refused the acquire who holds the key, and waits briefly for the response. */
    private void queryHolder() {
        boolean isOwn = core.leases.containsKey(key);
        Connection connection = request.connection;
        if (!terms.namesHolder() || connection.isClosed() || connection.expired) {
            failAsHeld(null, isOwn);
            return;
        }
        holderQuery = new Request(this, Op.DETAILS, 0, scheduler.now + Limits.HOLDER_QUERY_TIMEOUT);
        holderQuery.retry = Request.Retry.ONE_ROUND;
        connection.send(holderQuery);
        awaitHolder(isOwn);
    }

    private void awaitHolder(boolean isOwn) {
        if (holderQuery.isOpen() && scheduler.now < holderQuery.deadline) {
            await(holderQuery.deadline, () -> awaitHolder(isOwn));
        } else {
            HolderDetails details = holderQuery.response == null ? null : Query.parseDetails(holderQuery.response);
            failAsHeld(details == null || details.status().holder().isEmpty() ? null : details, isOwn);
        }
    }

    private void failAsHeld(HolderDetails holder, boolean isOwn) {
        String text = Text.quoted(key) + " is held by " + (holder == null ? "another client" : holder);
        if (isOwn) {
            text = (holder == null ? Text.quoted(key) : text + ". It")
                    + " is held by this client: by another thread or task, or by the caller itself (locks are not reentrant)";
        }
        fail(new Failure(Kind.HELD, text, true, key, holder));
    }

    /** Takes charge of what the last attempt was granted. For the other keys, it may not have superseded an unknown attempt. */
    private void takeGrants() {
        for (Frame grant : request.grants()) {
            Lease lease = new Lease(core, grant.key(), terms, onLoss);
            lease.grantedBy(request, grant);
            lease.countFrom(request);
            leases.add(lease);
        }
        core.releases.abandonIfUnknown(request);
    }

    /**
     * Renews the new locks if their leases are shorter than wanted, or if a long wait has left the start of the leases unclear. In turn,
     * the last ones would expire first.
     */
    private void confirm() {
        takeGrants();
        boolean isLong = terms.leaseMs() > leaseMs;
        double left = deadline - scheduler.now;
        boolean needsNoRenewal = !isLong && scheduler.now - request.sentAt <= leaseMs / 2000.0;
        if (left <= 0 || needsNoRenewal) {
            deliver();
            return;
        }
        double least = Math.min(left, isLong ? Limits.REQUEST_TIMEOUT : Limits.DEADLINE_MARGIN);
        // It may be as slow as the later renewals.
        double timeout = Math.max(least, Math.min(leaseMs / 3000.0, left - Limits.DELIVERY_MARGIN));
        List<Extension> extensions = leases.stream().map(lease -> new Extension(lease, terms.leaseMs(), timeout)).toList();
        extensions.forEach(each -> each.call.deadline = deadline);
        call(new Parallel(core, extensions), () -> {
            for (Extension each : extensions) {
                Failure failure = each.failure();
                if (failure != null && (isLong || each.lease.check() != null)) {
                    String text = Text.quoted(each.key) + " was granted, but its lease could not be confirmed: " + failure.text();
                    fail(Failure.of(failure.isFinal() ? failure.kind() : Kind.UNKNOWN, text).about(each.key));
                    return;
                }
            }
            deliver();
        });
    }

    private void deliver() {
        for (Lease lease : leases) {
            if (scheduler.now >= deadline || lease.check() != null) { // the "release a late grant" rule
                fail(Failure.of(Kind.UNKNOWN, Text.quoted(lease.key) + " was granted too late and is being released").about(lease.key));
                return;
            }
        }
        for (Lease lease : leases) {
            lease.limitHold(terms.maxHoldMs());
            lease.minHold = terms.minHold().beginAt(scheduler.now);
            lease.monitor();
        }
        succeed(leases.get(0));
    }

    @Override
    void cleanUp() {
        if (holderQuery != null) {
            core.router.withdraw(holderQuery);
        }
        if (failure() != null) {
            undo();
        }
    }

    /** Withdraws the acquire at any stage, without disturbing other requests on its connection. */
    private void undo() {
        if (request == null || undone) {
            return;
        }
        undone = true;
        request.unwanted = true;
        if (request.isGranted()) {
            if (leases.isEmpty()) {
                takeGrants();
            }
            leases.forEach(Lease::dropMinHold);
            leases.forEach(Lease::releaseInBackground);
        } else if (request.connection != null && request.isOpen()) {
            new Withdrawal(core, request).detach();
        } else {
            core.router.withdraw(request);
            core.releases.abandonIfUnknown(request);
        }
    }
}
