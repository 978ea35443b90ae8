package loquet.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Predicate;
import loquet.internal.wire.Frame;
import loquet.internal.wire.Op;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.Reason;
import loquet.internal.wire.RunAnswer;
import loquet.internal.wire.RunStep;

/** The fake server's side of one connection. It applies requests to the table and produces responses, without any I/O. */
final class Session {
    private static final String IDENTITY = "127.0.0.1";
    /** The shortest silence, in seconds, after which a waiter leaves the queue. */
    private static final double SILENCE_MIN = 3;

    /** Identifies a wait by its owner, or a watch by its ID. */
    private record Id(long number, String key) {
    }

    private record Wait(Frame request, Attempt attempt, double deadline) {
    }

    private final Service service;
    private final Table table;
    private final Consumer<Frame> output;
    private final Runnable hangUp;
    private final Map<Id, Wait> waits = new LinkedHashMap<>();
    /** The mode of each watch. */
    private final Map<Id, Integer> watches = new LinkedHashMap<>();
    private String name = "";
    private boolean probed;
    private double heardAt;
    /** The acquires whose responses are to be lost. */
    private final Set<Id> doomed = new HashSet<>();

    Session(Service service, Consumer<Frame> output, Runnable hangUp) {
        this.service = service;
        this.table = service.table;
        this.output = output;
        this.hangUp = hangUp;
    }

    void handle(Frame request) {
        heardAt = table.now();
        Id id = request.op() == Op.INFO ? null : idOf(request);
        switch (request.op()) {
            case Op.INFO -> name = request.key();
            case Op.PING -> pong(id.number);
            case Op.CANCEL -> endWaits(wait -> wait == waits.get(id), wait -> respond(Op.TIMEOUT, wait.request));
            case Op.UNWATCH -> watches.remove(id);
            default -> execute(request, id);
        }
    }

    void close() {
        watches.clear();
        endWaits(wait -> true, wait -> service.claims.keepPosition(wait.attempt));
        service.sessions.remove(this);
        hangUp.run();
    }

    void expireWaits() {
        endWaits(wait -> wait.deadline <= table.now(), wait -> respond(Op.TIMEOUT, wait.request));
        endWaits(wait -> table.now() - heardAt >= Math.max(wait.attempt.lease / 2, SILENCE_MIN), wait -> evict(wait, Reason.SILENT));
    }

    /** Reports the server's readiness. An outage ends all waits and watches. */
    void reportReadiness() {
        if (probed) {
            output.accept(Frame.of(Op.INFO, "fake", Protocol.LEVEL_SCHEDULES, service.available ? Protocol.READY : Protocol.NOT_READY));
        }
        if (!service.available) {
            watches.keySet().forEach(id -> output.accept(Frame.of(Op.FAILED, id.key, Op.WATCH, Reason.NO_LEADER, id.number)));
            watches.clear();
            endWaits(wait -> true, wait -> evict(wait, Reason.NO_LEADER));
        }
    }

    void announce(String key, int mode) {
        watches.forEach((id, its) -> {
            if (its == mode && id.key.equals(key)) {
                sendEvent(id);
            }
        });
    }

    private void pong(long nonce) {
        if (nonce == Protocol.PROBE) {
            probed = true;
            reportReadiness();
        }
        output.accept(Frame.of(Op.PING, "", nonce));
    }

    private void execute(Frame request, Id id) {
        if (!service.available) {
            refuse(request, Reason.NO_LEADER);
            return;
        }
        switch (request.op()) {
            case Op.CLAIM, Op.POOL -> acquire(request, id);
            case Op.LINK -> link(request, id);
            case Op.ABANDON -> {
                service.failing.remove(claimOf(request));
                service.claims.abandon(claimOf(request), request.attempt());
                respond(Op.ABANDON, request);
            }
            case Op.RELEASE -> release(request);
            case Op.DETAILS -> describe(id.key, (int) id.number);
            case Op.CHECK -> check(id, table.holder(id.key, request.token()));
            case Op.RUN -> step(id, RunStep.of(request), request.token());
            case Op.WATCH -> {
                watches.put(id, request.watchMode());
                watches.remove(id, Protocol.WATCH_ONCE);
                sendEvent(id);
            }
            default -> renew(request, request.leaseMs());
        }
    }

    private void acquire(Frame request, Id id) {
        if (request.leaseMs() > service.maxLeaseMs) {
            refuse(request, Reason.RANGE);
            return;
        }
        if (request.op() == Op.POOL && !request.text().isEmpty()) {
            service.lists.put(request.poolDigest(), request.text());
        } else if (request.op() == Op.POOL && request.hasList() && !service.lists.containsKey(request.poolDigest())) {
            refuse(request, Reason.NEEDS_LIST); // This comes first, so that a fault applies to the attempt that follows.
            return;
        }
        Claims.Id claim = claimOf(request);
        FakeServer.Fault fault = service.failing.contains(claim) ? FakeServer.Fault.BUSY : service.faults.poll();
        if (fault == FakeServer.Fault.BUSY) {
            respond(Op.BUSY, request);
        } else if (fault == FakeServer.Fault.UNKNOWN) {
            service.failing.add(claim);
            close();
        } else {
            if (fault == FakeServer.Fault.LOST_RESPONSE) {
                doomed.add(id);
            }
            enter(request, new Attempt(name, request.limit(), request.leaseMs() / 1000.0, request.value(), granted -> {
                waits.remove(id);
                conclude(id, grantOf(request.op(), id, granted));
            }), request.waitMs());
        }
    }

    /** A fault applies to the first key of a set, and so to its links. */
    private void link(Frame request, Id id) {
        Attempt attempt = new Attempt(name, request.limit(), request.leaseMs() / 1000.0, request.value(),
                granted -> conclude(id, grantOf(Op.LINK, id, granted)));
        attempt.claim = claimOf(request);
        attempt.number = request.attempt();
        if (service.claims.hasHad(attempt.claim, attempt.number)) {
            refuse(request, Reason.SUPERSEDED);
        } else if (request.leaseMs() > service.maxLeaseMs) {
            refuse(request, Reason.RANGE);
        } else if (!service.claims.link(attempt, request.text())) {
            refuse(request, Reason.NOT_LINKED);
        }
    }

    private static Frame grantOf(char op, Id id, Attempt granted) {
        if (op == Op.POOL) {
            return Frame.of(Op.POOL, id.key, granted.token, id.number).with("", granted.pool.assign(granted.slots).encode(Op.POOL));
        }
        return Frame.of(Op.GRANTED, id.key, granted.token, id.number);
    }

    private void enter(Frame request, Attempt attempt, long waitMs) {
        Id id = idOf(request);
        attempt.claim = claimOf(request);
        attempt.number = request.attempt();
        if (request.op() == Op.POOL) {
            long digest = request.poolDigest();
            attempt.pool = new FakePool(digest, attempt.limit, request.count(), service.lists.getOrDefault(digest, ""));
        }
        attempt.onSuperseded = () -> {
            waits.remove(id);
            refuse(request, Reason.SUPERSEDED);
        };
        if (service.claims.hasHad(attempt.claim, attempt.number)) {
            refuse(request, Reason.SUPERSEDED);
            return;
        }
        if (table.entry(id.key).hasOtherPool(attempt.pool)) {
            respond(Op.MISMATCH, request);
            return;
        }
        waits.put(id, new Wait(request, attempt, table.now() + waitMs / 1000.0));
        if (!service.claims.acquire(attempt, waitMs > 0)) {
            waits.remove(id);
            respond(Op.TIMEOUT, request);
        }
    }

    private void evict(Wait wait, int reason) {
        service.claims.keepPosition(wait.attempt);
        refuse(wait.request, reason);
    }

    private void endWaits(Predicate<Wait> isOver, Consumer<Wait> respond) {
        List<Wait> over = waits.values().stream().filter(isOver).toList();
        waits.values().removeAll(over);
        over.forEach(respond);
        // All are withdrawn at once, since withdrawing one could grant another.
        List<Attempt> attempts = over.stream().map(Wait::attempt).toList();
        over.forEach(wait -> table.remove(wait.request.key(), attempts));
    }

    private void release(Frame request) {
        Attempt attempt = table.holder(request.key(), request.token());
        respond(attempt == null ? Op.NOT_HELD : Op.RELEASE, request);
        if (attempt != null) {
            table.remove(request.key(), List.of(attempt));
        }
    }

    private void renew(Frame request, long leaseMs) {
        Attempt attempt = table.holder(request.key(), request.token());
        double lease = leaseMs / 1000.0;
        if (leaseMs > service.maxLeaseMs) {
            refuse(request, Reason.RANGE);
        } else if (attempt == null) {
            respond(Op.NOT_HELD, request);
        } else if (request.op() == Op.EXTEND_ONLY && attempt.expiresAt > table.now() + lease) {
            attempt.renewed = true;
            respond(Op.EXTEND_ONLY, request);
        } else {
            attempt.renewed = true;
            attempt.lease = lease;
            attempt.expiresAt = table.now() + lease;
            respond(Op.RENEWED, request);
        }
    }

    private void describe(String key, int index) {
        Table.Entry entry = table.entry(key);
        int holders = entry.holders().size();
        if (index >= holders) {
            output.accept(Frame.of(Op.DETAILS, key, index, holders, 0, entry.waiters().size(), 0, 0, 0));
            return;
        }
        Attempt attempt = entry.holders().get(index);
        long heldMs = (long) ((table.now() - attempt.grantedAt) * 1000);
        Frame response = Frame.of(Op.DETAILS, key, index, holders, entry.limit(), entry.waiters().size(), heldMs, leftMs(attempt), 0);
        output.accept(response.with(nameOf(attempt), attempt.pool.assign(attempt.slots).encode(Op.DETAILS)));
    }

    private void check(Id id, Attempt holder) {
        int slot = holder == null || holder.slots.isEmpty() ? Protocol.NO_SLOT : holder.slots.get(0);
        output.accept(holder == null ? Frame.of(Op.CHECK, id.key, id.number, 0, 0, slot)
                : Frame.of(Op.CHECK, id.key, id.number, 1, leftMs(holder), slot));
    }

    private void step(Id id, RunStep step, long token) {
        Attempt holder = table.holder(id.key, token);
        boolean isExclusive = holder != null && holder.limit == 1 && holder.slots.isEmpty();
        RunAnswer.Verdict verdict = service.runs.apply(id.key, step, token, isExclusive ? nameOf(holder) : null);
        Runs.Entry run = service.runs.get(id.key);
        RunAnswer answer = new RunAnswer(verdict, service.instance, run.name(), System.currentTimeMillis(), run.launched(), run.attempts(),
                run.status());
        output.accept(answer.toFrame(id.key, id.number));
    }

    private long leftMs(Attempt holder) {
        return Math.min((long) ((holder.expiresAt - table.now()) * 1000), service.maxLeaseMs);
    }

    private void sendEvent(Id id) {
        List<Attempt> holders = table.entry(id.key).holders();
        Frame event = Frame.of(Op.WATCH, id.key, id.number, service.instance, service.revision, holders.size());
        output.accept(holders.isEmpty() ? event : event.with(nameOf(holders.get(0)), holders.get(0).value));
    }

    /** Like a server, cuts a long name before a short last word. */
    private static String nameOf(Attempt attempt) {
        String whole = (IDENTITY + " " + attempt.name).strip();
        String start = whole.replaceFirst(" [!-~]{1,12}\\z", "");
        String ending = whole.substring(start.length());
        while ((start + ending).getBytes(UTF_8).length > Protocol.NAME_MAX) {
            start = start.substring(0, start.offsetByCodePoints(start.length(), -1));
        }
        return start.stripTrailing() + ending;
    }

    private static Id idOf(Frame request) {
        return new Id(request.requestNumber(), request.key());
    }

    private static Claims.Id claimOf(Frame request) {
        return new Claims.Id(request.key(), request.claimHigh(), request.claimLow());
    }

    private void respond(char op, Frame request) {
        Id id = idOf(request);
        conclude(id, Frame.of(op, id.key, id.number));
    }

    private void refuse(Frame request, int reason) {
        Id id = idOf(request);
        conclude(id, Frame.of(Op.FAILED, id.key, request.op(), reason, id.number));
    }

    private void conclude(Id id, Frame response) {
        if (doomed.remove(id)) {
            hangUp.run(); // The table may be in the middle of a change, so the session closes later, when its link ends.
        } else {
            output.accept(response);
        }
    }
}
