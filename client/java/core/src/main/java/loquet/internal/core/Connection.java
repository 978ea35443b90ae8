package loquet.internal.core;

import java.net.InetSocketAddress;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import loquet.internal.core.Failure.Kind;
import loquet.internal.wire.Codec;
import loquet.internal.wire.ErrorCode;
import loquet.internal.wire.Frame;
import loquet.internal.wire.Op;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.Reason;
import loquet.internal.wire.Text;

/**
 * One connection to a server. It performs the handshake, matches responses to requests, and fails pending requests when it closes.
 *
 * <p>The driver calls the public methods. All bytes here are plaintext.
 */
public final class Connection {
    final Server server;
    final Liveness liveness;
    /** The end of the current stage of connecting, by the running clock. */
    double opensBy;
    /** The cluster's instance ID, or 0. */
    long instance;
    /** The feature level, or 0 before the first INFO. */
    int level;
    /** The number of sent requests that somebody is still waiting for, including watches. */
    int load;
    /** The part of the load that consists of waiting claims. */
    int waitingClaims;
    /** The part of the load that consists of releases. */
    int releases;
    boolean established;
    /** It was dialed beside a silent dial to the same address. */
    boolean isRedial;
    /** Whether its server has ever been ready. Until then, a failure counts as a failed dial. */
    boolean wasReady;
    /** The TLS handshake is waiting for this client, and not for the server. */
    boolean isComputing;
    /** Whether the server reports that it can commit requests. */
    boolean ready = true;
    /** A ping to this server is overdue. Any data clears the suspicion. */
    boolean suspect;
    /** A retired connection accepts no new requests, and closes after the last response. */
    boolean retired;
    /** The certificate has expired, so any new request would end the pending ones. */
    boolean expired;

    private final Core core;
    private final Router router;
    private final Scheduler scheduler;
    private final PendingRequests pending = new PendingRequests();
    private ByteBuffer output = ByteBuffer.allocate(4 * Protocol.KEY_MAX);
    private String identity;
    /** The part of the load that consists of watches, and the part of those that serves {@link EarlyNotice}. */
    private int watches;
    private int earlyNotices;
    /** True while the handshake waits for the server to say why it is not ready. */
    private boolean queryingReason;
    private boolean closed;

    Connection(Core core, Server server) {
        this.core = core;
        this.router = core.router;
        this.scheduler = core.scheduler;
        this.server = server;
        liveness = new Liveness(core, this);
        opensBy = scheduler.running + Limits.DIAL_TIMEOUT;
    }

    // What the driver needs and reports.

    public Endpoint endpoint() {
        return server.endpoint;
    }

    public InetSocketAddress address() {
        return new InetSocketAddress(server.address, server.endpoint.port());
    }

    /** Returns the bytes to send, in a buffer that is ready for appending. The driver removes what it has sent. */
    public ByteBuffer output() {
        return output;
    }

    public boolean isClosed() {
        return closed;
    }

    /** Reports that the TCP connection is open. A TLS handshake may follow. */
    public void connected() {
        opensBy = scheduler.running + (core.config.tls() ? Limits.HANDSHAKE_TIMEOUT : Limits.PING_TIMEOUT);
    }

    /** Reports that a worker thread begins or ends a slow step of the TLS handshake. */
    public void setComputing(boolean computing) {
        isComputing = computing;
        server.redialFrom = scheduler.running;
    }

    /** Reports that the transport can carry frames. {@code certificateName} is the name in the client's certificate, or null. */
    public void opened(String certificateName) {
        identity = Objects.requireNonNullElse(certificateName, "this client");
        liveness.probed();
        server.redialFrom = scheduler.running;
        Protocol.probes(core.config.endpoints().size()).forEach(nonce -> write(Frame.of(Op.PING, "", nonce)));
    }

    /** Reports a TLS failure that a retry with the same files cannot fix. */
    public void refused(String text) {
        if (established) {
            lost(text);
        } else {
            end(Failure.reported(Kind.TLS, describe(text)));
        }
    }

    /** Reports that the transport failed, or that the server closed it if {@code cause} is null. */
    public void lost(String cause) {
        String text = cause == null ? "closed the connection" : (established ? "dropped the connection: " : "is unreachable: ") + cause;
        if (cause == null && !established) {
            text += " during the handshake: is the server running, and is this its client port?";
        }
        boolean wasIdle = established && ready && load == earlyNotices && !retired;
        if (wasIdle) {
            close(); // Losing an idle connection does not mean that the server has failed.
            router.reportIdleLoss(this, describe(text));
        } else {
            fail(text);
        }
    }

    /** Reports that no socket could be created, usually for lack of file descriptors. */
    public void cannotOpen(String cause) {
        router.shareConnections();
        end(Failure.of(Kind.UNAVAILABLE, "cannot open a connection to " + server.endpoint + ": " + cause));
    }

    /** Consumes the complete frames in a heap buffer. */
    public void receive(ByteBuffer input) {
        liveness.received();
        if (suspect) {
            suspect = false;
            reportState(Refusals.NOT_READY);
        }
        try {
            while (!closed) {
                Frame frame = Codec.RESPONSES.decode(input);
                if (frame == null) {
                    break;
                }
                handle(frame);
            }
        } catch (ProtocolException e) {
            fail("sent " + e.getMessage() + ": is this the client port of a Loquet server?");
        }
        if (retired) {
            retire();
        }
        if (router.needsConnection()) {
            router.dispatch();
        }
    }

    // State and closing.

    boolean isUsable() {
        return established && ready && !retired && !suspect;
    }

    String describe(String text) {
        return server.endpoint + " " + text;
    }

    /** Closes the connection and marks its server as failed. The outcome of the pending requests is unknown. */
    void fail(String text) {
        end(Failure.of(Kind.UNKNOWN, describe(text)));
    }

    void failForSilence() {
        if (suspect && load == earlyNotices) {
            lost("no response to a ping"); // The race has replaced this connection, perhaps at the same server.
        } else {
            fail("did not respond to a ping");
        }
    }

    /** Moves on to another server because a response is overdue. The other pending requests may still get theirs. */
    void blame(Failure failure) {
        if (!retired) {
            retire();
            router.connections.forEach(each -> each.liveness.suspectIfSilent());
            router.reportFailure(this, failure);
        }
    }

    private void end(Failure failure) {
        boolean wasRetired = retired;
        close(failure);
        if (!wasRetired) {
            router.reportFailure(this, failure);
        }
    }

    void close() {
        close(Failure.of(Kind.UNKNOWN, "the connection was closed before a response arrived"));
    }

    private void close(Failure failure) {
        if (closed) {
            return;
        }
        closed = true;
        retired = true;
        pending.snapshot().forEach(request -> request.fail(failure));
        pending.clear();
        if (!established) {
            server.dials--;
        }
        router.connections.remove(this);
        core.changed.add(this);
    }

    void retire() {
        retired = true;
        moveWatches(); // A watch has no last response.
        if (load == 0) {
            close();
        }
    }

    /** Prepares for other uses once this is no longer the shared connection. Waiting acquires must not join its pending requests. */
    void stopSharing() {
        if (load > watches) {
            retire();
        } else {
            moveWatches();
        }
    }

    /** Fails the watches, so that they resume on another connection. */
    private void moveWatches() {
        if (watches == 0) {
            return;
        }
        for (Request request : pending.snapshot()) {
            if (request.isWatch()) {
                endWatch(request);
                request.fail(Failure.of(Kind.UNAVAILABLE, describe("is no longer used")));
            }
        }
    }

    private void endWatch(Request request) {
        forget(request);
        if (!expired) {
            write(Frame.of(Op.UNWATCH, request.key, request.number));
        }
    }

    // Sending requests.

    void send(Request request) {
        request.cutLease(scheduler.now);
        Failure obstacle = scheduler.now >= request.deadline ? router.servers.explain() : request.obstacle(this, router);
        if (obstacle != null) {
            request.fail(obstacle);
            return;
        }
        if (request.isAcquire()) {
            request.beginAttempt(this);
        }
        if (load == 0) {
            liveness.silentSince = scheduler.running;
            router.sweepSoon();
        }
        if (request.op == Op.RELEASE || request.waits) {
            liveness.planEarlyPing();
        }
        count(request, 1);
        request.sentAt = scheduler.now;
        request.sentRunning = scheduler.running;
        request.connection = this;
        pending.add(request);
        request.writeTo(this, identity);
    }

    void write(Frame frame) {
        output = Codec.REQUESTS.encode(frame, output);
        liveness.wroteAt = scheduler.now;
        core.changed.add(this);
    }

    /** Ends a watch, or stops waiting for a response. A late response is still matched to its request. */
    void abandon(Request request) {
        if (!request.isOpen() || request.abandoned) {
            return;
        }
        if (request.isWatch()) {
            endWatch(request);
        } else {
            count(request, -1);
        }
        request.abandoned = true;
        if (retired) {
            retire();
        }
    }

    /** Gives up the pending releases, so that they are resent to another server. The other requests may still get their responses. */
    void moveReleases() {
        Failure failure = Failure.of(Kind.UNKNOWN, describe("did not respond in time"));
        blame(failure);
        for (Request request : pending.snapshot()) {
            if (request.op == Op.RELEASE && !request.abandoned) {
                abandon(request);
                request.fail(failure);
            }
        }
    }

    private void forget(Request request) {
        pending.remove(request);
        if (!request.abandoned) {
            count(request, -1);
        }
    }

    private void count(Request request, int change) {
        load += change;
        watches += request.isWatch() ? change : 0;
        waitingClaims += request.waits ? change : 0;
        releases += request.op == Op.RELEASE ? change : 0;
        earlyNotices += request.isEarlyNotice ? change : 0;
    }

    // The handshake and notifications.

    private void handle(Frame frame) throws ProtocolException {
        switch (frame.op()) {
            case Op.PING -> {
                if (established && pending.match(frame) != null) {
                    handleResponse(frame);
                } else {
                    handlePong(frame.number());
                }
            }
            case Op.INFO -> handleInfo(frame.level(), frame.readiness());
            case Op.ERROR -> handleError(frame.errorCode(), frame.key());
            case Op.INSTANCE -> {
                instance = frame.instance();
                router.compareInstances();
            }
            default -> {
                if (queryingReason && (frame.op() == Op.FAILED || frame.op() == Op.NOT_HELD)) {
                    handleNotReadyReason(frame.op() == Op.FAILED ? frame.reason() : Reason.NONE);
                } else {
                    handleResponse(frame);
                }
            }
        }
    }

    private void handleInfo(int newLevel, int readiness) {
        level = newLevel;
        ready = readiness != Protocol.NOT_READY;
        liveness.unreadySince = ready ? Limits.NEVER : Math.min(liveness.unreadySince, scheduler.running);
        if (established && readiness == Protocol.READY_EXPIRED) {
            expired = true;
            retired = true;
        }
        reportState(Refusals.NOT_READY);
    }

    private void handlePong(long nonce) throws ProtocolException {
        List<Long> probes = Protocol.probes(core.config.endpoints().size());
        if (established || probes.subList(0, probes.size() - 1).contains(nonce)) {
            return; // The handshake ends with the last probe, to which a single server may object.
        }
        if (!probes.contains(nonce)) {
            throw new ProtocolException("an unexpected pong");
        }
        String key = ready ? null : router.queue.oldestKey();
        if (level == 0) {
            end(Failure.reported(Kind.INVALID, Refusals.levelTooLow(this, Protocol.LEVEL_MIN).text()));
        } else if (key != null) {
            // Ask why the server is not ready. Renewing token 0 changes nothing, and the response has the reason.
            queryingReason = true;
            write(Frame.of(Op.EXTEND_ONLY, key, 0, 0));
        } else {
            finishHandshake();
            reportState(Refusals.NOT_READY);
        }
    }

    /** Completes the handshake with a server that was not ready. A cluster in quarantine is not ready, but accepts releases. */
    private void handleNotReadyReason(int reason) {
        finishHandshake();
        if (!ready && reason != Reason.NO_LEADER && reason != Reason.STOPPING) {
            router.sendReleases(this);
        }
        reportState(reason == Reason.QUARANTINE ? Refusals.outage(reason) : Refusals.NOT_READY);
    }

    private void finishHandshake() {
        if (!core.config.name().isEmpty()) {
            write(Frame.of(Op.INFO, core.config.name()));
        }
        established = true;
        queryingReason = false;
        server.dials--;
        if (ready) {
            router.dialer.redials.end(this);
        }
    }

    private void reportState(String whyNotReady) {
        if (isUsable()) {
            router.reportReady(this);
        } else if (established && !retired) {
            router.reportFailure(this, Failure.reported(Kind.UNAVAILABLE, describe(whyNotReady)));
        }
    }

    private void handleError(int code, String text) {
        String reason = Refusals.closing(code);
        if (code == ErrorCode.NEEDS_TLS && !established) {
            refused("requires TLS: call tls(true) or caFile, and for mTLS also certFile and keyFile");
        } else if (code == ErrorCode.SINGLE_SERVER && !established) {
            end(Failure.reported(Kind.INVALID, describe(Refusals.SINGLE_SERVER)));
        } else if (reason == null) {
            fail("closed the connection with error " + code + ": " + Text.printable(text));
        } else {
            if (code == ErrorCode.CONNECTION_QUOTA) {
                router.shareConnections();
            }
            // A server responds to every request that it has executed before it sends ERROR.
            end(Failure.reported(Kind.UNAVAILABLE, describe(reason)));
        }
    }

    // Responses.

    private void handleResponse(Frame frame) throws ProtocolException {
        Request request = pending.match(frame);
        if (request != null) {
            request.collect(frame).ifPresent(response -> conclude(request, response));
        } else if ((frame.op() == Op.FAILED ? frame.failedOp() : frame.op()) != Op.WATCH) { // A watch may have been ended meanwhile.
            throw new ProtocolException("a response that matches no request");
        }
    }

    private void conclude(Request request, Frame frame) {
        boolean failed = frame.op() == Op.FAILED;
        boolean wasSilent = failed && request.isAcquire() && frame.reason() == Reason.SILENT;
        if (wasSilent && scheduler.now >= request.deadline) {
            // No time is left for another attempt, and the key was held for as long as this one waited.
            forget(request);
            request.complete(Frame.of(Op.TIMEOUT, request.key, request.number));
            return;
        }
        if (frame.op() == Op.MISMATCH) {
            forget(request);
            request.fail(Refusals.otherPool(request.key, frame.text()));
            return;
        }
        boolean isBusy = failed && request.isAcquire() && Refusals.limit(frame.reason()) != null;
        if (failed && !isBusy) {
            forget(request);
            handleFailed(request, frame.reason());
            return;
        }
        server.backoff.reset();
        if (request.isWatch()) {
            scheduler.post(() -> request.onEvent.accept(frame));
            return;
        }
        forget(request);
        double took = scheduler.running - request.sentRunning;
        server.responseTime = request.waits ? Math.min(server.responseTime, took) : took;
        request.complete(frame);
    }

    private void handleFailed(Request request, int reason) {
        Failure failure = Refusals.failure(request, reason, identity);
        request.fail(failure);
        boolean isOutage = failure.kind() == Kind.UNAVAILABLE && reason != Reason.SILENT && failure != Failure.NEEDS_LIST;
        boolean mayChangeServer = request.retry != Request.Retry.ONE_ROUND && !request.isEarlyNotice;
        if (isOutage && mayChangeServer && isUsable()) {
            ready = false; // Stop using this connection until the server reports that it is ready. The operation retries the request.
            router.reportFailure(this, failure);
        }
    }
}
