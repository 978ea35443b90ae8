package loquet.internal.core;

import static loquet.Support.assertContains;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import loquet.internal.core.Failure.Kind;
import loquet.internal.wire.Frame;
import loquet.internal.wire.Reason;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the releases that continue in the background. */
class BackgroundReleasesTest {
    private final Scene scene = new Scene();
    private final Core core = scene.core;

    private void releaseInOutage(Lease lease) {
        scene.beginOutage();
        Operation<Void> release = scene.start(lease.release());
        scene.pass(5);
        assertContains("continues in the background", release.failure().text());
    }

    /** Waits up to 2 s for a request. */
    private void endOutage() {
        scene.down.clear();
        for (int i = 0; i < 2000 && scene.inbox.isEmpty(); i++) {
            scene.pass(0.001);
        }
    }

    @Test
    void aReleaseOutlastsItsLeaseBecauseAnOutageStopsTheClustersClock() {
        releaseInOutage(scene.hold(3000, true));
        scene.pass(600);
        endOutage();
        scene.respond(scene.take('R'), 'R');
        scene.pass(20);
        assertEquals("", scene.ops());
        assertTrue(core.operations.isEmpty());
    }

    @Test
    void aReleaseEndsAnHourAfterItsLease() {
        releaseInOutage(scene.hold(90_000, true));
        scene.pass(3690);
        assertEquals(1, core.pendingReleases().size());
        scene.pass(30);
        assertEquals(List.of(), core.pendingReleases());
        assertEquals(Limits.NEVER, core.due());
    }

    @Test
    void anotherInstanceGetsNoReleaseAndItsOwnAreNotHeldUp() {
        scene.instance = 1;
        releaseInOutage(scene.hold(30_000, false));
        scene.instance = 2;
        endOutage();
        scene.pass(10);
        assertEquals("", scene.ops());
        scene.run(scene.hold(30_000, false)::releaseInBackground);
        scene.respond(scene.take('R'), 'R');
        scene.beginOutage();
        scene.instance = 1;
        endOutage();
        assertEquals(1, scene.take('R').number());
    }

    @Test
    void aReleaseWaitsUntilTheServerKnowsItsInstance() {
        scene.instance = 1;
        releaseInOutage(scene.hold(30_000, false));
        scene.instance = 0;
        endOutage();
        scene.pass(10);
        assertEquals("", scene.ops());
        scene.beginOutage();
        scene.instance = 1;
        endOutage();
        assertEquals(1, scene.take('R').number());
    }

    @Test
    void aBacklogIsSentInPortions() {
        List<Lease> leases = new ArrayList<>();
        for (int i = 0; i < 1000; i++) {
            leases.add(scene.hold(30_000, false));
        }
        scene.beginOutage();
        leases.forEach(lease -> scene.start(lease.release()));
        scene.pass(7);
        endOutage();
        assertEquals(Limits.RELEASES_MAX, scene.inbox.size());
        for (int i = 0; i < 1000; i++) {
            scene.respond(scene.take('R'), 'R');
        }
        assertEquals(List.of(), core.pendingReleases());
    }

    @Test
    void aDeniedReleaseIsNotRepeated() {
        Operation<Void> release = scene.start(scene.hold(30_000, false).release());
        scene.refuse(scene.take('R'), Reason.NO_RIGHT);
        assertEquals(Kind.DENIED, release.failure().kind());
        assertEquals(List.of(), core.pendingReleases());
    }

    @Test
    void closingWaitsForPendingReleasesAndSendsNoOthers() {
        scene.hold(30_000, false);
        releaseInOutage(scene.hold(30_000, false));
        Close close = scene.start(new Close(core));
        endOutage();
        assertFalse(close.isDone());
        scene.respond(scene.take('R'), 'R');
        scene.pass(0.01);
        assertTrue(close.isDone());
        assertEquals("", scene.ops());
    }

    @Test
    void closingIsBoundedAndNeedsNoTimerTheSecondTime() {
        releaseInOutage(scene.hold(30_000, false));
        Close close = scene.start(new Close(core));
        scene.pass(2.01);
        assertTrue(close.isDone());
        assertTrue(scene.start(new Close(core)).isDone());
        assertEquals(1, core.pendingReleases().size());
    }

    @Test
    void closingShortensALingeringLeaseToWhatIsLeftWhenAServerReturns() {
        Lease lease = scene.hold(200_000, false);
        scene.beginOutage();
        scene.run(() -> lease.lingerUntil(scene.now + 60));
        Close close = scene.start(new Close(core, 20));
        scene.pass(12);
        endOutage();
        assertFalse(close.isDone());
        Scene.Sent shortening = scene.take('L');
        assertEquals(Math.ceil(160 - scene.now) * 1000, shortening.frame().field(0));
        scene.respond(shortening, 'K');
        scene.pass(0.01);
        assertTrue(close.isDone());
    }

    /** Returns the requests at the time of a delayed release, which is as long after the grant as a lease of 20 s, or {@code later}. */
    private String releaseAfterLease(double later) {
        Lease lease = scene.hold(20_000, false);
        scene.run(() -> lease.releaseAt(scene.now + 20 + later));
        scene.pass(20 + later);
        return scene.ops();
    }

    @ParameterizedTest
    @CsvSource({"0,0,0,''", "-0.02,1,20,''", "5,0,0,''", "0,1,6000,R"})
    void aDelayedReleaseLeavesALeaseThatIsOverButNotOneThatAnOutageHasProlonged(double later, int held, int leftMs, String next) {
        assertEquals("H", releaseAfterLease(later));
        Scene.Sent check = scene.take('H');
        assertEquals(1, check.frame().field(0));
        scene.send(check.connection(), Frame.of('H', "job", check.frame().lastField(), held, leftMs, 0));
        assertEquals(next, scene.ops());
        assertFalse(core.operations.stream().anyMatch(DelayedRelease.class::isInstance));
    }

    @ParameterizedTest
    @CsvSource({"0,30,R", "0.04,100,''", "0.04,110,R", "0.2,250,''", "0.2,251,R"})
    void aDelayedReleaseIsSentIfItCanArriveBeforeTheLeaseEnds(double roundTrip, int leftMs, String next) {
        assertEquals("H", releaseAfterLease(-0.02));
        Scene.Sent check = scene.take('H');
        scene.pass(roundTrip);
        scene.send(check.connection(), Frame.of('H', "job", check.frame().lastField(), 1, leftMs, 0));
        assertEquals(next, scene.ops());
    }

    @Test
    void closingDuringTheCheckOfADelayedReleaseSendsTheRelease() {
        assertEquals("H", releaseAfterLease(0));
        Close close = scene.start(new Close(core));
        assertEquals("HR", scene.ops());
        scene.respond(scene.inbox.get(1), 'R');
        scene.pass(0.01);
        assertTrue(close.isDone());
    }

    @Test
    void aDelayedReleaseNeedsNoCheckIfItIsEarly() {
        assertEquals("R", releaseAfterLease(-0.3));
    }

    @Test
    void aDelayedReleaseIsSentIfItsCheckFails() {
        assertEquals("H", releaseAfterLease(0));
        scene.refuse(scene.take('H'), Reason.NO_RIGHT);
        assertEquals("R", scene.ops());
    }

    @Test
    void aDelayedReleaseOfALostLockIsSentSoThatTheLossCounts() {
        Lease lease = scene.hold(20_000, false);
        scene.pass(21);
        scene.run(() -> lease.releaseAt(scene.now));
        assertEquals("R", scene.ops());
    }

    @Test
    void closingShortensTheLeaseOfADelayedReleaseButExtendsNone() {
        Lease early = scene.hold(60_000, false);
        Lease exact = scene.hold(60_000, false);
        Lease late = scene.hold(60_000, false);
        Lease lost = scene.hold(60_000, false);
        scene.run(() -> {
            lost.lose("its lease may have expired");
            lost.releaseAt(scene.now + 20);
            early.releaseAt(scene.now + 20);
            exact.releaseAt(scene.now + 60);
            late.lingerUntil(scene.now + 100);
        });
        Close close = scene.start(new Close(core));
        assertEquals(20_000, scene.take('L').frame().field(0));
        scene.pass(2);
        assertTrue(close.isDone());
        assertEquals("", scene.ops());
        assertTrue(core.operations.isEmpty());
    }

    @Test
    void aFailedCoreKeepsItsReleasesForTheNextOne() {
        releaseInOutage(scene.hold(30_000, false));
        scene.run(() -> core.fail("out of memory"));
        Scene next = new Scene();
        next.run(() -> next.core.releaseInBackground(core.pendingReleases()));
        assertEquals("R", next.ops());
    }
}
