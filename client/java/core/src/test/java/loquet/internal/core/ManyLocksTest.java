package loquet.internal.core;

import static loquet.Support.assertContains;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.util.List;
import java.util.stream.IntStream;
import loquet.internal.core.Scene.Sent;
import loquet.internal.wire.Reason;
import org.junit.jupiter.api.Test;

/** Tests the bounds on renewals and watches. */
class ManyLocksTest {
    private final Scene scene = new Scene();
    private final Core core = scene.core;

    private List<Lease> hold(int count, long leaseMs) {
        return IntStream.range(0, count).mapToObj(unused -> scene.hold(leaseMs, true)).toList();
    }

    @Test
    void renewalsAreBoundedAndTheEarliestExpiryGoesFirst() {
        scene.ignoresWatches = true;
        hold(Limits.RENEWALS_MAX + 100, 60_000);
        scene.pass(11);
        Lease sooner = scene.hold(30_000, true);
        scene.pass(10.1);
        assertEquals(Limits.RENEWALS_MAX, scene.inbox.size());
        scene.respond(scene.take('X'), 'K');
        assertEquals(Limits.RENEWALS_MAX, scene.inbox.size());
        assertEquals(sooner.token, scene.inbox.get(Limits.RENEWALS_MAX - 1).number());
    }

    @Test
    void aShortLeaseDoesNotWaitForRenewalsThatAreStuck() {
        scene.ignoresWatches = true;
        hold(Limits.RENEWALS_MAX + 1, 60_000);
        scene.pass(20.1);
        scene.inbox.clear();
        Lease brief = scene.hold(1000, true);
        scene.pass(0.34);
        assertEquals(brief.token, scene.take('X').number());
        assertEquals("", scene.ops());
    }

    @Test
    void aQueuedRenewalStartsWhenItBecomesUrgent() {
        scene.ignoresWatches = true;
        hold(Limits.RENEWALS_MAX, 60_000);
        scene.pass(20.1);
        scene.inbox.clear();
        Lease brief = scene.hold(11_000, true);
        scene.pass(3.7);
        assertEquals("", scene.ops());
        scene.pass(0.2);
        assertEquals(brief.token, scene.take('X').number());
    }

    @Test
    void onlyAutomaticRenewalsThatStartCountTowardTheBound() {
        scene.ignoresWatches = true;
        scene.start(Renewal.requested(scene.hold(240_000, false), 0));
        scene.respond(scene.take('X'), 'K');
        List<Lease> leases = hold(Limits.RENEWALS_MAX + 2, 60_000);
        scene.pass(20.1);
        assertEquals(Limits.RENEWALS_MAX, scene.inbox.size());
        scene.run(() -> leases.stream().filter(lease -> lease.renewal == null).forEach(Lease::detach));
        scene.respond(scene.take('X'), 'K');
        scene.inbox.clear();
        scene.run(scene.hold(60_000, true)::hint);
        assertEquals("X", scene.ops());
    }

    @Test
    void aQueuedLeaseThatTheApplicationRenewsIsStillRenewedLater() {
        scene.ignoresWatches = true;
        List<Lease> others = hold(Limits.RENEWALS_MAX, 60_000);
        Lease lease = scene.hold(63_000, true);
        scene.pass(21.1);
        scene.inbox.clear();
        scene.start(Renewal.requested(lease, 0));
        scene.respond(scene.take('X'), 'K');
        scene.run(() -> others.forEach(Lease::detach));
        scene.pass(21.1);
        assertEquals("X", scene.ops());
    }

    @Test
    void everyLossInAnOutageNamesTheCause() {
        scene.ignoresWatches = true;
        hold(3 * Limits.RENEWALS_MAX, 30_000);
        scene.beginOutage();
        scene.pass(27);
        assertEquals(3 * Limits.RENEWALS_MAX, scene.losses.size());
        scene.losses.forEach(loss -> assertContains("Connection refused", loss.text()));
    }

    @Test
    void aLockBeyondTheLimitIsWatchedWhenAnotherEnds() {
        List<Lease> leases = hold(Limits.EARLY_NOTICES_MAX + 2, 60_000);
        scene.pass(2);
        assertEquals("O".repeat(Limits.EARLY_NOTICES_MAX), scene.ops());
        scene.inbox.clear();
        scene.run(leases.get(0)::detach);
        scene.pass(1);
        assertEquals("UO", scene.ops());
    }

    @Test
    void refusedObserversTakeTheRoomOfLocksForAMinute() {
        hold(4, 240_000);
        scene.pass(2);
        scene.inbox.clear();
        Observer first = scene.start(new Observer(core, "a", state -> { }));
        Observer second = scene.start(new Observer(core, "b", state -> { }));
        List<Sent> watches = List.of(scene.take('O'), scene.take('O'));
        watches.forEach(watch -> scene.refuse(watch, Reason.MAX_WATCHES));
        scene.pass(57);
        assertEquals("UUOO", scene.ops());
        assertFalse(first.isDone() || second.isDone());
        scene.inbox.clear();
        scene.pass(3.1);
        assertEquals("OO", scene.ops().replace("X", ""));
    }

    @Test
    void anObserverFailsOnceNoLockIsWatched() {
        hold(1, 240_000);
        scene.pass(2);
        scene.take('O');
        Observer observe = scene.start(new Observer(core, "a", state -> { }));
        scene.refuse(scene.take('O'), Reason.MAX_WATCHES);
        scene.take('U');
        scene.pass(1);
        scene.refuse(scene.take('O'), Reason.MAX_WATCHES);
        assertEquals(Failure.Kind.BUSY, observe.failure().kind());
    }
}
