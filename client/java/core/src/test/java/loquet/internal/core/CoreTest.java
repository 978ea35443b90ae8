package loquet.internal.core;

import static loquet.Support.assertContains;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import loquet.KeyState;
import loquet.internal.core.Failure.Kind;
import loquet.internal.core.Scene.Sent;
import loquet.internal.wire.Frame;
import loquet.internal.wire.Op;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.Reason;
import org.junit.jupiter.api.Test;

/** Tests with a fake clock what the conformance suite cannot see or would take too long for. */
class CoreTest {
    private final Scene scene = new Scene();
    private final Core core = scene.core;

    private Acquire acquire(long waitMs, long leaseMs) {
        return scene.start(new Acquire(core, "job", Scene.terms(waitMs, leaseMs, false), scene.losses::add));
    }

    @Test
    void aLeaseCountsFromTheSendLessTenPercentAndTheTimeToStop() {
        Acquire acquire = acquire(0, 100_000);
        scene.pass(3);
        scene.grant(scene.take('Q'));
        assertEquals(100 + 90 - 1, acquire.result().validUntil(), 1e-9);
        scene.pass(85.99);
        assertEquals(List.of(), scene.losses);
        scene.pass(0.02);
        assertEquals(List.of(Kind.MAYBE_LOST), scene.losses.stream().map(Failure::kind).toList());
    }

    @Test
    void aDeferredLossAllowsALateRenewalButNoLateWork() {
        Lease lease = scene.hold(100_000, false);
        scene.run(lease::deferLoss);
        scene.pass(99.9);
        assertEquals(Kind.MAYBE_LOST, lease.check().kind());
        scene.start(Renewal.requested(lease, 50_000));
        scene.respond(scene.take('X'), 'K');
        assertNull(lease.check());
        scene.pass(49.9);
        assertEquals(List.of(), scene.losses);
        scene.pass(0.2);
        assertEquals(1, scene.losses.size());
        assertTrue(core.leases.isEmpty());
    }

    @Test
    void theLossOfARenewedLockIsNeverDeferred() {
        scene.run(scene.hold(100_000, true)::deferLoss);
        scene.stall(89.1);
        assertEquals(1, scene.losses.size());
    }

    @Test
    void aMaximumHoldThatBeginsAfterTheGrantEndsOnTime() {
        Lease lease = scene.hold(100_000, false);
        scene.run(() -> lease.limitHold(2000));
        scene.pass(2.01);
        assertEquals(1, scene.losses.size());
    }

    @Test
    void aShorteningRenewalIsAwaitedAlthoughAnotherServerExists() {
        Scene two = new Scene(2);
        Renewal renewal = two.start(Renewal.requested(two.hold(100_000, false), 30_000));
        two.respond(two.take('X'), 'X');
        two.pass(4.9);
        two.respond(two.take('L'), 'K');
        assertTrue(renewal.isDone() && renewal.failure() == null);
    }

    @Test
    void aLeaseOfADayStartsShortAndIsExtended() {
        Acquire acquire = acquire(0, Protocol.DAY_MS);
        scene.respond(scene.take('L'), 'N');
        Sent first = scene.take('Q');
        assertEquals(60_000, first.frame().field(1));
        scene.grant(first);
        assertFalse(acquire.isDone());
        scene.respond(scene.take('X'), 'K');
        assertEquals(100 + 86_400 * 0.9 - 1, acquire.result().validUntil(), 1e-6);
    }

    @Test
    void aLongLeaseIsRenewedEveryMinute() {
        scene.ignoresWatches = true;
        scene.hold(240_000, true);
        scene.pass(59.9);
        assertEquals("", scene.ops());
        scene.pass(0.2);
        assertEquals("X", scene.ops());
    }

    @Test
    void anIdleClientSetsNoTimerAndKeepsNoState() {
        Operation<Void> release = scene.start(scene.hold(30_000, true).release());
        scene.respond(scene.take('R'), 'R');
        scene.pass(1);
        assertTrue(release.isDone() && core.operations.isEmpty() && core.leases.isEmpty());
        assertEquals(0, core.router.renewing);
        assertEquals(Limits.NEVER, core.due());
    }

    @Test
    void aLossAfterAStallSaysSo() {
        scene.hold(3000, true);
        scene.stall(10);
        assertContains("blocked for at least 9.7 s", scene.losses.get(0).text());
    }

    @Test
    void aConfirmationThatWaitedDuringAStallKeepsTheLock() {
        scene.ignoresWatches = true;
        Lease lease = scene.hold(30_000, true);
        scene.pass(10.1);
        scene.now += 20;
        scene.respond(scene.take('X'), 'K');
        scene.run(core::runTimers);
        assertNull(lease.check());
    }

    @Test
    void requestedRenewalsRunOneAtATime() {
        Lease lease = scene.hold(30_000, false);
        scene.start(Renewal.requested(lease, 50_000));
        Renewal abandoned = scene.start(Renewal.requested(lease, 40_000));
        Renewal last = scene.start(Renewal.requested(lease, 2000));
        scene.run(abandoned::abandon);
        assertEquals("X", scene.ops());
        scene.respond(scene.take('X'), 'K');
        scene.respond(scene.take('X'), 'X');
        scene.respond(scene.take('L'), 'K');
        assertTrue(last.isDone() && last.failure() == null);
        assertEquals(100 + 1.6, lease.validUntil(), 1e-9);
    }

    @Test
    void earlyNoticeStartsAfterOneSecondAndRenewsOncePerBurst() {
        Lease lease = scene.hold(30_000, true);
        scene.pass(0.99);
        assertEquals("", scene.ops());
        scene.pass(0.02);
        Sent watch = scene.take('O');
        assertEquals(Protocol.WATCH_CHANGES, watch.frame().field(0));
        for (int revision = 1; revision <= 3; revision++) {
            scene.event(watch, 7, revision, 1);
        }
        scene.respond(scene.take('X'), 'K');
        scene.respond(scene.take('X'), 'K');
        assertEquals("", scene.ops());
        scene.start(lease.release());
        assertEquals("UR", scene.ops());
    }

    @Test
    void abandoningAFinishedAcquireReleasesOnce() {
        Acquire acquire = acquire(0, 30_000);
        scene.grant(scene.take('Q'));
        scene.run(acquire::abandon);
        scene.run(acquire::abandon);
        assertEquals("R", scene.ops());
    }

    @Test
    void abandoningAnAdoptionKeepsTheToken() {
        Adopt adopt = scene.start(new Adopt(core, "job", 5, Scene.terms(0, 30_000, true), scene.losses::add));
        scene.respond(scene.take('X'), 'K');
        scene.run(adopt::abandon);
        scene.pass(60);
        assertEquals("", scene.ops());
    }

    @Test
    void anAdoptedLockIsWatchedOnlyForForcedReleases() {
        scene.start(new Adopt(core, "job", 5, Scene.terms(0, 30_000, true), scene.losses::add));
        scene.respond(scene.take('X'), 'K');
        scene.pass(1.1);
        assertEquals(Protocol.WATCH_FORCED, scene.take('O').frame().field(0));
    }

    @Test
    void aDetachedLockIsNeitherRenewedNorReleasedNorLost() {
        Lease lease = scene.hold(3000, true);
        scene.run(lease::detach);
        assertNull(scene.start(lease.release()).failure());
        scene.pass(10);
        assertEquals("", scene.ops());
        assertEquals(List.of(), scene.losses);
        assertContains("detached", lease.check().text());
    }

    @Test
    void aCampaignOutlastsATimeoutWithANewOwner() {
        Campaign campaign = scene.start(new Campaign(core, "job", Campaign.terms(30_000, 0, new byte[] {1}), scene.losses::add));
        Sent first = scene.take('Q');
        scene.respond(first, 'T');
        scene.pass(1);
        assertNotEquals(first.number(), scene.take('Q').number());
        assertFalse(campaign.isDone());
    }

    @Test
    void aSetWhoseLastGrantArrivesAsItsFirstKeyExpiresIsReleased() {
        scene.ignoresWatches = true;
        AcquireAll all = scene.start(new AcquireAll(core, List.of("b", "a"), Scene.terms(60_000, 10_000, true), scene.losses::add));
        scene.grant(scene.take('Q'));
        Sent second = scene.take('Q');
        scene.now += 1;
        core.leases.get("a").forEach(lease -> lease.until = scene.now);
        scene.grant(second);
        assertEquals("a", all.failure().key());
        assertEquals("RR", scene.ops());
        assertEquals(List.of(), scene.losses);
    }

    @Test
    void concurrentClosesEndTogetherBecauseTheFirstStopsTheTimers() {
        scene.start(scene.hold(30_000, false).release());
        Close first = scene.start(new Close(core));
        scene.pass(0.002);
        Close second = scene.start(new Close(core));
        scene.respond(scene.take('R'), 'R');
        while (!first.isDone() && !second.isDone()) {
            scene.pass(0.0001);
        }
        assertTrue(first.isDone() && second.isDone());
    }

    @Test
    void aWatchDoesNotCostAConnectionThatIsBrieflyNotReady() {
        scene.hold(30_000, true);
        scene.pass(1.1);
        Connection connection = scene.take('O').connection();
        scene.send(connection, Frame.of('I', "", 6, 0));
        scene.pass(0.3);
        assertFalse(connection.isClosed());
        assertEquals("UO", scene.ops());
    }

    @Test
    void anObserverDropsStaleAndRepeatedStatesAndMarksResets() {
        List<KeyState> states = new ArrayList<>();
        scene.start(new Observer(core, "job", states::add));
        Sent watch = scene.take('O');
        scene.event(watch, 7, 10, 1);
        scene.event(watch, 7, 10, 0);
        scene.refuse(watch, Reason.STOPPING);
        scene.pass(1);
        watch = scene.take('O');
        scene.event(watch, 7, 20, 1);
        scene.event(watch, 7, 15, 0);
        scene.event(watch, 7, -1, 1);
        scene.event(watch, 8, 1, 1);
        assertEquals(List.of("10 false", "-1 false", "1 true"), states.stream().map(each -> each.revision() + " " + each.reset()).toList());
    }

    @Test
    void aHalfStartedOperationDoesNotKeepAFailedCoreFromReportingLosses() {
        scene.hold(30_000, true);
        IdempotentRequest halfStarted = new IdempotentRequest(core, Op.EXTEND_ONLY, 1, "job", 5);
        core.operations.add(halfStarted); // Memory ran out before it had its first request.
        Acquire waiter = acquire(60_000, 30_000);
        scene.run(() -> core.fail("out of memory"));
        assertTrue(halfStarted.isDone());
        assertEquals(Kind.STOPPED, waiter.failure().kind());
        assertEquals(1, scene.losses.size());
        assertContains("NullPointerException", scene.warnings.toString());
    }
}
