package loquet.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Predicate;
import loquet.internal.wire.Frame;
import loquet.internal.wire.Protocol;

/** The fake server's side of one connection. It applies requests to the table and produces responses, without any I/O. */
final class Session {
    private static final String IDENTITY = "127.0.0.1";
    private static final int LEVEL = 3;

    /** Identifies a wait by its owner, or a watch by its ID. */
    private record Id(long number, String key) {
    }

    private record Wait(Frame request, Claim claim, double deadline) {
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

    Session(Service service, Consumer<Frame> output, Runnable hangUp) {
        this.service = service;
        this.table = service.table;
        this.output = output;
        this.hangUp = hangUp;
    }

    void handle(Frame request) {
        Id id = request.op() == 'I' ? null : new Id(request.lastField(), request.key());
        switch (request.op()) {
            case 'I' -> name = request.key();
            case 'P' -> pong(request.field(0));
            case 'C' -> endWaits(wait -> wait == waits.get(id), wait -> respond('T', wait.request));
            case 'U' -> watches.remove(id);
            default -> execute(request, id);
        }
    }

    void close() {
        watches.clear();
        endWaits(wait -> true, wait -> { });
        service.sessions.remove(this);
        hangUp.run();
    }

    void expireWaits() {
        endWaits(wait -> wait.deadline <= table.now(), wait -> respond('T', wait.request));
    }

    /** Reports the server's readiness. An outage ends all waits and watches. */
    void reportReadiness() {
        if (probed) {
            output.accept(Frame.of('I', "fake", LEVEL, service.available ? 1 : 0));
        }
        if (!service.available) {
            watches.keySet().forEach(id -> output.accept(Frame.of('F', id.key, 'O', Protocol.F_NO_LEADER, id.number)));
            watches.clear();
            endWaits(wait -> true, wait -> refuse(wait.request, Protocol.F_NO_LEADER));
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
        if (nonce == Protocol.PROBE || nonce == Protocol.PROBE_3) {
            probed = true;
            reportReadiness();
        }
        output.accept(Frame.of('P', "", nonce));
    }

    private void execute(Frame request, Id id) {
        if (!service.available) {
            refuse(request, Protocol.F_NO_LEADER);
            return;
        }
        switch (request.op()) {
            case 'A' -> acquire(request, id, request.field(0) * 1000, request.field(1) * 1000, 1);
            case 'S', 'V' -> acquire(request, id, request.field(0), request.field(1), (int) request.field(2));
            case 'R' -> release(request);
            case 'W' -> describe(request.key(), (int) request.field(0));
            case 'O' -> {
                watches.put(id, (int) request.field(0));
                watches.remove(id, Protocol.WATCH_ONCE);
                sendEvent(id);
            }
            default -> renew(request, request.op() == 'K' ? request.field(0) * 1000 : request.field(0));
        }
    }

    private void acquire(Frame request, Id id, long waitMs, long leaseMs, int limit) {
        if (leaseMs > service.maxLeaseMs) {
            refuse(request, Protocol.F_RANGE);
            return;
        }
        FakeServer.Fault fault = service.faults.poll();
        if (fault == FakeServer.Fault.BUSY) {
            respond('B', request);
        } else if (fault == FakeServer.Fault.UNKNOWN) {
            close();
        } else {
            Claim claim = new Claim(name, limit, leaseMs / 1000.0, request.value(), token -> {
                waits.remove(id);
                output.accept(Frame.of('A', id.key, token, id.number));
            });
            waits.put(id, new Wait(request, claim, table.now() + waitMs / 1000.0));
            if (!table.acquire(id.key, claim, waitMs > 0)) {
                waits.remove(id);
                respond('T', request);
            }
        }
    }

    private void endWaits(Predicate<Wait> isOver, Consumer<Wait> respond) {
        List<Wait> over = waits.values().stream().filter(isOver).toList();
        waits.values().removeAll(over);
        over.forEach(respond);
        // All are withdrawn at once, since withdrawing one could grant another.
        List<Claim> claims = over.stream().map(Wait::claim).toList();
        over.forEach(wait -> table.remove(wait.request.key(), claims));
    }

    private void release(Frame request) {
        Claim claim = table.holder(request.key(), request.lastField());
        respond(claim == null ? 'N' : 'R', request);
        if (claim != null) {
            table.remove(request.key(), List.of(claim));
        }
    }

    private void renew(Frame request, long leaseMs) {
        Claim claim = table.holder(request.key(), request.lastField());
        double lease = leaseMs == 0 && claim != null ? claim.lease : leaseMs / 1000.0;
        if (leaseMs > service.maxLeaseMs) {
            refuse(request, Protocol.F_RANGE);
        } else if (claim == null) {
            respond('N', request);
        } else if (request.op() == 'X' && claim.expiresAt > table.now() + lease) {
            respond('X', request);
        } else {
            claim.lease = lease;
            claim.expiresAt = table.now() + lease;
            respond('K', request);
        }
    }

    private void describe(String key, int index) {
        Table.Entry entry = table.entry(key);
        int holders = entry.holders().size();
        if (index >= holders) {
            output.accept(Frame.of('W', key, index, holders, 0, entry.waiters().size(), 0, 0));
            return;
        }
        Claim claim = entry.holders().get(index);
        long heldMs = (long) ((table.now() - claim.grantedAt) * 1000);
        long leftMs = Math.min((long) ((claim.expiresAt - table.now()) * 1000), service.maxLeaseMs);
        Frame response = Frame.of('W', key, index, holders, entry.limit(), entry.waiters().size(), heldMs, leftMs);
        output.accept(response.with(nameOf(claim), new byte[0]));
    }

    private void sendEvent(Id id) {
        List<Claim> holders = table.entry(id.key).holders();
        Frame event = Frame.of('O', id.key, id.number, service.instance, service.revision, holders.size());
        output.accept(holders.isEmpty() ? event : event.with(nameOf(holders.get(0)), holders.get(0).value));
    }

    private static String nameOf(Claim claim) {
        String whole = (IDENTITY + " " + claim.name).strip();
        while (whole.getBytes(UTF_8).length > Protocol.NAME_MAX) {
            whole = whole.substring(0, whole.offsetByCodePoints(whole.length(), -1));
        }
        return whole;
    }

    private void respond(char op, Frame request) {
        output.accept(Frame.of(op, request.key(), request.lastField()));
    }

    private void refuse(Frame request, int reason) {
        output.accept(Frame.of('F', request.key(), request.op(), reason, request.lastField()));
    }
}
