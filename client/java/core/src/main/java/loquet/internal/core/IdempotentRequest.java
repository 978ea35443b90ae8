package loquet.internal.core;

import loquet.internal.core.Failure.Kind;
import loquet.internal.wire.Op;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.Text;

/** A release, renewal, abandon or query. It is safe to repeat, so it is retried until it is answered. The result is that request. */
final class IdempotentRequest extends Operation<Request> {
    // Parameters, which the creator may set before the start.
    Request.Retry retry = Request.Retry.UNLESS_DENIED;
    /** An additional limit in real time. The constructor's timeout does not count stalls of this process. */
    double deadline = Limits.NEVER;
    long leaseMs;
    /** See {@link Request#extendMs}. */
    long extendMs;
    /** See {@link Request#leaseEnds}. */
    double leaseEnds = Limits.NEVER;
    /** If EXTEND_ONLY leaves a longer lease than requested, whether to follow it with one EXTEND, which is not retried. */
    boolean mustShorten;
    Claim claim;
    /** See {@link Request#token}. */
    long token;
    /** See {@link Request#instance}. */
    long instance;

    /** Whether an attempt got no response, so that it may have been executed or may be executed later. */
    boolean unanswered;
    /** Whether that attempt was a RENEW or EXTEND, which may shorten the lease if it arrives late. */
    boolean mayShorten;
    /** The latest attempt. */
    Request request;

    private final long number;
    private final double seconds;
    private char op;
    /** The end of the timeout, by the running clock. */
    private double ends;
    /** How long to wait for one server. */
    private double patience;
    private boolean shortening;

    IdempotentRequest(Core core, char op, long number, String key, double seconds) {
        super(core, key);
        this.op = op;
        this.number = number;
        this.seconds = seconds;
    }

    @Override
    boolean delaysClose() {
        return op == Op.RELEASE || op == Op.ABANDON || leaseEnds < Limits.NEVER;
    }

    @Override
    void begin() {
        ends = scheduler.running + seconds;
        patience = Math.max(Math.min(seconds, Limits.REQUEST_TIMEOUT) / 3, Limits.RESPONSE_TIMEOUT_MIN);
        attempt();
    }

    @Override
    void cleanUp() {
        settle();
    }

    /** Returns whether the finished call has a response, or a refusal that every server of the cluster would repeat. */
    boolean isSettled() {
        Failure last = request.failure;
        boolean isRefusal = last != null && (last.kind() == Kind.DENIED || last.kind() == Kind.INVALID);
        return request.response != null || isRefusal && request.connection != null;
    }

    private void attempt() {
        boolean needsFreshId = op == Op.WATCH || op == Op.ABANDON || op == Op.CHECK;
        request = new Request(this, op, needsFreshId ? core.nextId() : number, realDeadline());
        request.retry = retry;
        request.leaseMs = leaseMs;
        request.extendMs = extendMs;
        request.leaseEnds = leaseEnds;
        request.claim = claim;
        request.token = token;
        request.instance = instance;
        request.mode = Protocol.WATCH_ONCE;
        core.router.submit(request);
        poll();
    }

    private double realDeadline() {
        return Math.min(ends + scheduler.stalled, deadline);
    }

    /** Waits until the request completes, the deadline passes, or the server is slow and there is another one to try. */
    private void poll() {
        request.deadline = realDeadline();
        double left = Math.min(request.sentRunning - scheduler.running, 0) + patience;
        boolean isSlow = left <= Limits.EPSILON;
        boolean triesAnother = isSlow && core.router.servers.hasSeveral();
        if (!request.isOpen() || scheduler.now >= request.deadline || triesAnother) {
            conclude();
            return;
        }
        if (isSlow) { // There is no other server, so keep waiting, but ping in case this connection is dead.
            request.connection.liveness.check(Limits.RESPONSE_TIMEOUT_MIN, Limits.RESPONSE_TIMEOUT_MIN);
            left = Math.max((request.deadline - scheduler.now) / 3, Limits.RESPONSE_TIMEOUT_MIN);
        }
        await(Math.min(scheduler.now + left, request.deadline), this::poll);
    }

    private void conclude() {
        if (request.failure == Failure.INSTANCE_CONFLICT) {
            attemptAfter(new InstanceConflict(core, key, realDeadline()));
        } else if (request.response == null) {
            boolean timedOut = request.isOpen() && request.connection != null;
            settle();
            retryOrFail(timedOut ? blameServer() : request.failure);
        } else if (mustShorten && request.response.op() == Op.EXTEND_ONLY) {
            op = Op.EXTEND;
            leaseMs = request.leaseMs;
            extendMs = 0;
            shortening = true;
            patience = Limits.NEVER;
            attempt();
        } else {
            succeed(request);
        }
    }

    private void attemptAfter(InstanceConflict check) {
        call(check, () -> {
            if (check.failure() != null) {
                fail(check.failure());
            } else {
                attempt();
            }
        });
    }

    /** Stops waiting for the current attempt, and records whether it may still take effect. */
    private void settle() {
        if (request.response == null) {
            core.router.withdraw(request);
            if (request.failure == null || request.failure.kind() == Kind.UNKNOWN) {
                unanswered = true;
                mayShorten |= (request.op == Op.RENEW || request.op == Op.EXTEND) && request.leaseMs > 0;
            }
        }
    }

    private Failure blameServer() {
        Connection connection = request.connection;
        Failure failure = Failure.of(Kind.UNKNOWN, connection.describe("did not respond in time"));
        if (scheduler.running >= request.sentRunning + Limits.RESPONSE_TIMEOUT_MIN - Limits.EPSILON) {
            connection.blame(failure);
        }
        return failure;
    }

    private void retryOrFail(Failure failure) {
        boolean isUnknown = failure.kind() == Kind.UNKNOWN;
        boolean again = isUnknown ? !shortening : failure.kind() == Kind.UNAVAILABLE && retry != Request.Retry.ONE_ROUND;
        boolean canChangeLock = op != Op.WHO && op != Op.WATCH && number != 0;
        if (again && scheduler.now < realDeadline()) {
            attempt();
        } else if (unanswered && canChangeLock) {
            String verb = op == Op.RELEASE ? "released" : "renewed";
            fail(Failure.of(Kind.UNKNOWN, "it is unknown whether " + Text.quoted(key) + " was " + verb + ": " + failure.text()));
        } else {
            fail(isUnknown ? Failure.of(Kind.UNAVAILABLE, failure.text()) : failure);
        }
    }
}
