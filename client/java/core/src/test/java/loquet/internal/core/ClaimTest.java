package loquet.internal.core;

import static loquet.Support.assertContains;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.Random;
import loquet.internal.core.Failure.Kind;
import loquet.internal.core.Scene.Sent;
import loquet.internal.wire.Frame;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.Reason;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the timing and the bounds of claims with a fake clock. */
class ClaimTest {
    private static final double HALF_DAY = 43_200;

    private final Scene scene = new Scene(2);
    private final Core core = scene.core;

    private Acquire acquire(long waitMs) {
        return scene.start(new Acquire(core, "job", Scene.terms(waitMs, 30_000, false), scene.losses::add));
    }

    private void cut(Sent request) {
        scene.run(() -> request.connection().lost("reset"));
    }

    /** Returns the claim and the attempt of a Q or Z. */
    private static List<Long> attemptOf(Sent request) {
        int at = request.frame().op() == 'Q' ? 4 : 1;
        return List.of(request.frame().field(at), request.frame().field(at + 1), request.frame().field(at + 2));
    }

    private Sent takeSuccessor(Sent earlier) {
        Sent next = scene.take('Q');
        List<Long> before = attemptOf(earlier);
        assertEquals(List.of(before.get(0), before.get(1), before.get(2) + 1), attemptOf(next));
        assertNotEquals(earlier.number(), next.number());
        return next;
    }

    /** Bits that were drawn earlier would be equal in all copies of a process that are restored from one snapshot. */
    @Test
    void everyCallDrawsItsOwnClaim() {
        for (int seed = 0; seed < 3; seed++) {
            byte[] drawn = new byte[16];
            new Random(seed).nextBytes(drawn);
            scene.entropy.setSeed(seed);
            acquire(0);
            assertEquals(List.of(ByteBuffer.wrap(drawn).getLong(0), ByteBuffer.wrap(drawn).getLong(8), 1L), attemptOf(scene.take('Q')));
        }
    }

    @Test
    void aBrokenWaitIsSupersededAtOnceAndItsLeaseCountsFromThen() {
        Acquire acquire = acquire(60_000);
        Sent first = scene.take('Q');
        scene.pass(10);
        cut(first);
        Sent second = takeSuccessor(first);
        assertEquals(50_000, second.frame().field(0));
        scene.grant(second);
        assertEquals(110 + 27 - 1, acquire.result().validUntil(), 1e-9);
        scene.pass(2);
        assertEquals("", scene.ops());
    }

    @Test
    void aTimeoutAfterAnUnknownAttemptIsUnknownAndAbandoned() {
        Acquire acquire = acquire(2000);
        Sent first = scene.take('Q');
        cut(first);
        Sent second = takeSuccessor(first);
        scene.respond(second, 'T');
        assertEquals(Kind.UNKNOWN, acquire.failure().kind());
        assertContains("reset, and then the wait ended; the client is abandoning the attempt", acquire.failure().text());
        assertEquals(attemptOf(second), attemptOf(scene.take('Z')));
    }

    @Test
    void aServerThatKeepsRefusingIsRetriedAtOnceOnlyTheFirstTime() {
        acquire(60_000);
        Sent first = scene.take('Q');
        scene.refuse(first, Reason.SILENT);
        Sent second = takeSuccessor(first);
        assertEquals(first.connection(), second.connection());
        scene.refuse(second, Reason.SUPERSEDED);
        assertEquals("", scene.ops());
        scene.pass(Limits.BACKOFF_MIN);
        takeSuccessor(second);
    }

    @ParameterizedTest
    @CsvSource({"0, 0.75", "0.25, 2"})
    void aWaitLeavesAFrozenServerSoonerUntilItsFirstPingIsAnswered(double healthy, double seconds) {
        scene.hold(30_000, false);
        scene.pass(0.1);
        acquire(60_000);
        Sent first = scene.take('Q');
        scene.pass(healthy);
        scene.frozen.add(first.connection().endpoint());
        scene.pass(seconds - 0.01);
        assertEquals("", scene.ops());
        scene.pass(0.02);
        assertNotEquals(first.connection().endpoint(), takeSuccessor(first).connection().endpoint());
        assertTrue(first.connection().isClosed());
    }

    @Test
    void newWaitsDoNotHideAFrozenServer() {
        acquire(60_000);
        scene.frozen.add(scene.take('Q').connection().endpoint());
        scene.pass(0.2);
        acquire(60_000);
        scene.take('Q');
        scene.pass(0.56);
        assertEquals("QQ", scene.ops());
    }

    @Test
    void theOnlyServerGetsNoEarlyPing() {
        Scene alone = new Scene();
        alone.start(alone.hold(30_000, false).release());
        Sent release = alone.take('R');
        alone.frozen.add(release.connection().endpoint());
        alone.pass(1.5);
        assertEquals(List.of(), alone.pings);
        alone.pass(1);
        assertFalse(release.connection().isClosed());
    }

    @Test
    void aReleaseMovesOnlyOnceAnotherServerHasResponded() {
        scene.start(scene.hold(30_000, false).release());
        Sent first = scene.take('R');
        scene.frozen.addAll(core.config.endpoints());
        scene.pass(0.8);
        assertFalse(first.connection().isClosed());
        Connection other = core.router.connections.get(1);
        scene.send(other, Frame.of('I', "", 6, 1));
        scene.send(other, Frame.of('P', "", Protocol.PROBE_LIST));
        assertEquals(other, scene.take('R').connection());
    }

    @Test
    void theResponseToAReleaseEndsItsRace() {
        Operation<?> release = scene.start(scene.hold(30_000, false).release());
        scene.frozen.addAll(core.config.endpoints());
        scene.pass(1.5);
        scene.respond(scene.take('R'), 'R');
        assertTrue(release.isDone());
        assertNull(release.failure());
        assertFalse(core.router.needsConnection());
    }

    @Test
    void aWaitWithoutAnAlternativeKeepsPingingAndRecovers() {
        Acquire acquire = acquire(60_000);
        Sent first = scene.take('Q');
        scene.frozen.addAll(core.config.endpoints());
        scene.pass(4.5);
        assertEquals(List.of(100.25, 101.25, 102.25, 103.25, 104.25), scene.pings);
        scene.grant(first);
        assertNull(acquire.failure());
        scene.pass(30);
        assertEquals("", scene.ops());
        assertEquals(Limits.NEVER, core.due());
    }

    @Test
    void anotherInstanceGetsNeitherAnAttemptNorAnAbandon() {
        Acquire acquire = acquire(60_000);
        Sent first = scene.take('Q');
        scene.instance = 8;
        cut(first);
        assertEquals(Kind.UNKNOWN, acquire.failure().kind());
        assertFalse(acquire.failure().text().contains("abandoning"));
        scene.pass(30 + Limits.RELEASE_GRACE);
        assertEquals(1, core.releases.abandons.size());
        scene.pass(5);
        assertEquals("", scene.ops());
        assertTrue(core.operations.isEmpty());
    }

    @Test
    void anAbandonWaitsForAServerThatIsCatchingUp() {
        acquire(0);
        Sent only = scene.take('Q');
        scene.level = 4;
        cut(only);
        scene.pass(2);
        scene.send(core.router.connections.get(0), Frame.of('I', "", 6, 1));
        scene.pass(1);
        assertEquals(attemptOf(only), attemptOf(scene.take('Z')));
    }

    @Test
    void pendingAbandonsAreBoundedAndEndWithTheClient() {
        for (int i = 0; i < Limits.ABANDONS_MAX - Limits.RELEASES_MAX - 10; i++) {
            core.releases.abandons.add(new Grant("earlier", i, null, 0, 0));
        }
        for (int i = 0; i < Limits.RELEASES_MAX + 20; i++) {
            acquire(0);
        }
        scene.frozen.addAll(core.config.endpoints());
        cut(scene.take('Q'));
        assertEquals(Limits.ABANDONS_MAX, core.releases.abandons.size());
        assertEquals(Limits.RELEASES_MAX, core.router.queue.snapshot().size());
        Close close = scene.start(new Close(core));
        scene.pass(Limits.CLOSE_TIMEOUT + 0.01);
        assertTrue(close.isDone() && core.operations.isEmpty());
    }

    @Test
    void closingAbandonsAWaitOnAFrozenServerElsewhere() {
        scene.hold(30_000, false);
        acquire(60_000);
        Sent wait = scene.take('Q');
        scene.frozen.add(wait.connection().endpoint());
        Close close = scene.start(new Close(core));
        scene.take('C');
        scene.pass(1.5);
        Sent abandon = scene.take('Z');
        assertNotEquals(wait.connection().endpoint(), abandon.connection().endpoint());
        assertFalse(close.isDone());
        scene.respond(abandon, 'Z');
        scene.pass(0.01);
        assertTrue(close.isDone());
    }

    /** Lets half a day pass, and returns the attempt that then continues the wait. */
    private Sent takeContinuation(Sent earlier) {
        scene.pass(HALF_DAY - 1);
        assertEquals("", scene.ops());
        scene.pass(1);
        Sent next = takeSuccessor(earlier);
        assertEquals(Protocol.DAY_MS, next.frame().field(0));
        assertFalse(earlier.connection().isClosed());
        return next;
    }

    @Test
    void anUnlimitedWaitKeepsItsClaimAndIgnoresAGrantThatCrossesTheNextAttempt() {
        Acquire acquire = acquire(Terms.UNLIMITED);
        Sent attempt = scene.take('Q');
        for (int i = 0; i < 5; i++) {
            Sent next = takeContinuation(attempt);
            scene.refuse(attempt, Reason.SUPERSEDED);
            attempt = next;
        }
        Sent last = takeContinuation(attempt);
        scene.grant(attempt);
        assertFalse(acquire.isDone());
        scene.grant(last);
        assertEquals(2, acquire.result().token());
        assertEquals("", scene.ops());
        assertEquals(List.of(), scene.warnings);
    }

    @Test
    void aCampaignThatIsCanceledAfterAContinuationIsAbandoned() {
        Campaign campaign = scene.start(new Campaign(core, "job", Campaign.terms(30_000, 0, new byte[0]), scene.losses::add));
        Sent second = takeContinuation(scene.take('Q'));
        scene.run(campaign::abandon);
        scene.respond(scene.take('C'), 'T');
        assertEquals(attemptOf(second), attemptOf(scene.take('Z')));
    }

    @Test
    void aCampaignAsksForTheLongestWait() {
        scene.start(new Campaign(core, "job", Campaign.terms(30_000, 0, new byte[0]), scene.losses::add));
        assertEquals(Protocol.DAY_MS, scene.take('Q').frame().field(0));
    }
}
