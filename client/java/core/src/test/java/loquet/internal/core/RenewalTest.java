package loquet.internal.core;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import loquet.internal.core.Failure.Kind;
import loquet.internal.core.Scene.Sent;
import loquet.internal.wire.Reason;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests renewals that are refused, go unanswered or overlap. */
class RenewalTest {
    private final Scene scene = new Scene();

    RenewalTest() {
        scene.ignoresWatches = true;
    }

    /** Returns the only request, which must be a renewal of this length. */
    private Sent take(long seconds) {
        assertEquals(1, scene.inbox.size(), scene.ops());
        Sent renewal = scene.take('X');
        assertEquals(seconds * 1000, renewal.frame().field(0));
        return renewal;
    }

    /** Returns the renewal that is sent after exactly this delay. */
    private Sent takeAfter(double delay, long seconds) {
        scene.pass(delay - 0.1);
        assertEquals("", scene.ops());
        scene.pass(0.1 + 1e-6);
        return take(seconds);
    }

    private Renewal renew(Lease lease, long seconds) {
        return scene.start(Renewal.requested(lease, seconds * 1000));
    }

    private void leaveUnanswered(Lease lease, long seconds) {
        Renewal renewal = renew(lease, seconds);
        take(seconds);
        scene.run(renewal::abandon);
    }

    private void leaveShorteningUnanswered(Lease lease, long seconds) {
        Renewal renewal = renew(lease, seconds);
        scene.respond(take(seconds), 'X');
        assertEquals(seconds * 1000, scene.take('L').frame().field(0));
        scene.run(renewal::abandon);
    }

    @ParameterizedTest
    @CsvSource({"30,10,3", "240,60,10"})
    void aFailureIsRetriedAfterATenthOfTheLeaseOrTenSeconds(long seconds, double interval, double pause) {
        scene.hold(seconds * 1000, true);
        scene.refuse(takeAfter(interval, seconds), Reason.NO_RIGHT);
        takeAfter(pause, seconds);
    }

    @Test
    void aLeaseAboveALoweredMaxLeaseIsRefusedUntilAnotherLengthIsChosen() {
        Lease lease = scene.hold(30_000, true);
        scene.refuse(takeAfter(10, 30), Reason.RANGE);
        scene.refuse(takeAfter(3, 30), Reason.RANGE);
        renew(lease, 6);
        scene.respond(take(6), 'K');
        takeAfter(2, 6);
    }

    @Test
    void anAutomaticRenewalOutlastsTheTimeoutOfACall() {
        Lease lease = scene.hold(30_000, true);
        Sent renewal = takeAfter(10, 30);
        scene.pass(7);
        scene.respond(renewal, 'K');
        assertEquals(136, lease.validUntil(), 1e-9);
    }

    @Test
    void aRefusedRenewalChangesNothing() {
        Lease lease = scene.hold(30_000, true);
        lease.minHold = MinHold.of(1000, 30_000).beginAt(scene.now);
        Renewal renewal = renew(lease, 3);
        scene.refuse(take(3), Reason.NO_RIGHT);
        assertEquals(Kind.DENIED, renewal.failure().kind());
        assertEquals(126, lease.validUntil(), 1e-9);
        takeAfter(10, 30);
    }

    @Test
    void aShorterLeaseCanEndWhileItsRenewalIsInFlight() {
        Lease lease = scene.hold(30_000, false);
        Renewal renewal = renew(lease, 1);
        Sent sent = take(1);
        scene.pass(0.81);
        assertEquals(1, scene.losses.size());
        scene.respond(sent, 'K');
        assertEquals(Kind.MAYBE_LOST, renewal.failure().kind());
        assertEquals(Kind.MAYBE_LOST, renew(lease, 30).failure().kind());
        assertEquals("", scene.ops());
    }

    @Test
    void anUnansweredShorterRenewalHastensTheNextOne() {
        leaveShorteningUnanswered(scene.hold(30_000, true), 10);
        takeAfter(4, 30);
    }

    @Test
    void theShortestUnansweredRenewalLimitsADeferredLoss() {
        Lease lease = scene.hold(30_000, false);
        scene.run(lease::deferLoss);
        leaveShorteningUnanswered(lease, 5);
        leaveShorteningUnanswered(lease, 20);
        scene.pass(4.9);
        assertEquals(List.of(), scene.losses);
        scene.pass(0.2);
        assertEquals(1, scene.losses.size());
    }

    @Test
    void aShorterLeaseCoversTheMinimumHoldAndAppliesAfterIt() {
        Lease lease = scene.hold(30_000, true);
        lease.minHold = MinHold.of(9000, 30_000).beginAt(scene.now);
        renew(lease, 3);
        scene.respond(take(9), 'K');
        scene.respond(takeAfter(3, 6), 'K');
        scene.respond(takeAfter(2, 4), 'K');
        scene.pass(1.4);
        take(3);
    }

    @Test
    void aLeaseThatIsNoWholeNumberOfSecondsKeepsItsLength() {
        scene.start(Renewal.requested(scene.hold(30_000, false), 2500));
        assertEquals(2500, scene.take('X').frame().field(0));
    }

    @Test
    void aRenewalWaitsForItsTurnBeyondItsTimeout() {
        Lease lease = scene.hold(200_000, false);
        renew(lease, 50);
        renew(lease, 40);
        Renewal abandoned = renew(lease, 35);
        renew(lease, 30);
        scene.run(abandoned::abandon);
        scene.pass(3);
        scene.respond(take(50), 'K');
        scene.pass(3);
        scene.respond(take(40), 'K');
        take(30);
    }

    @Test
    void aDetachedLockGivesUpItsAutomaticRenewal() {
        Lease lease = scene.hold(30_000, true);
        Sent renewal = takeAfter(10, 30);
        scene.run(lease::detach);
        scene.refuse(renewal, Reason.STOPPING);
        scene.pass(5);
        assertEquals("", scene.ops());
    }

    @Test
    void aRenewalThatAReleaseOvertakesIsNoLoss() {
        Lease lease = scene.hold(30_000, false);
        Renewal renewal = renew(lease, 30);
        Sent sent = take(30);
        scene.start(lease.release());
        scene.respond(scene.take('R'), 'R');
        scene.respond(sent, 'N');
        assertEquals(Kind.LOST, renewal.failure().kind());
        assertNull(scene.start(lease.release()).failure());
    }

    @Test
    void aReleaseIsRetriedForTheLongestLeaseOnTheInstanceThatConfirmedTheToken() {
        Adopt adopt = scene.start(new Adopt(scene.core, "job", 5, Scene.terms(0, 30_000, false), scene.losses::add));
        scene.respond(take(30), 'K');
        leaveUnanswered(adopt.result(), 200);
        leaveUnanswered(adopt.result(), 40);
        assertEquals(Grant.of("job", 5, 7, 200_000, scene.now), adopt.result().grant());
    }

    @ParameterizedTest
    @CsvSource({"0,20", "15000,15"})
    void aLockEndsOnTimeAfterItsClientWasClosed(long maxHoldMs, double seconds) {
        Lease lease = scene.hold(30_000, false);
        leaveShorteningUnanswered(lease, 20);
        leaveUnanswered(lease, 200);
        scene.run(lease::deferLoss);
        scene.run(() -> lease.limitHold(maxHoldMs));
        scene.start(new Close(scene.core));
        Scene next = new Scene();
        Lease copy = lease.copyTo(next.core);
        next.pass(0);
        assertEquals(lease.grant(), copy.grant());
        next.pass(seconds - 0.1);
        assertNull(copy.checkEnded());
        next.pass(0.2);
        assertTrue(copy.checkEnded() != null && copy.leftUnanswered);
    }
}
