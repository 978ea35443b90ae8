package loquet.internal.core;

import static loquet.Support.assertContains;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import loquet.internal.core.Scene.Sent;
import loquet.internal.wire.Frame;
import loquet.internal.wire.Reason;
import loquet.internal.wire.RunStep;
import org.junit.jupiter.api.Test;

/** Tests what the client sends to servers at lower feature levels. */
class LevelTest {
    private final Scene scene = new Scene();
    private final Core core = scene.core;

    private Acquire waitForKey() {
        return new Acquire(core, "job", Scene.terms(60_000, 30_000, false), scene.losses::add);
    }

    private void announce(int level) {
        scene.level = level;
        scene.ready = 1;
        List.copyOf(core.router.connections).forEach(each -> scene.send(each, Frame.of('I', "", level, 1)));
    }

    @Test
    void aServerWithoutInfoIsDisconnected() {
        scene.level = 0;
        Failure failure = scene.start(waitForKey()).failure();
        assertEquals(Failure.Kind.INVALID, failure.kind());
        assertContains("server:1 is below feature level 5: upgrade all servers", failure.text());
        assertEquals("", scene.ops());
        assertTrue(core.router.connections.isEmpty());
    }

    @Test
    void everyCallIsRefusedAtOnceUntilTheLevelIsRaised() {
        scene.level = 4;
        for (Operation<?> call : List.of(waitForKey(), Query.status(core, "job", 0), Query.check(core, "job", 1), new MaxLease(core, "job"),
                new Campaign(core, "job", Campaign.terms(30_000, 0, new byte[0]), scene.losses::add),
                new Adopt(core, "job", 1, Scene.terms(0, 30_000, false), scene.losses::add), new Observer(core, "job", state -> { }))) {
            assertEquals(Failure.Kind.INVALID, scene.start(call).failure().kind());
            assertContains("server:1 is below feature level 5: upgrade all servers, then run 'loquet cluster raise'",
                    call.failure().text());
        }
        assertEquals("", scene.ops());
        announce(5);
        scene.hold(30_000, false);
    }

    @Test
    void onlyAStepOfARunNeedsLevelSix() {
        scene.level = 5;
        Failure failure = scene.start(Query.run(core, "job", 0, RunStep.around(1000, 750), 5)).failure();
        assertEquals(Failure.Kind.INVALID, failure.kind());
        assertContains("is below feature level 6, which scheduled runs need", failure.text());
        assertEquals("", scene.ops());
        scene.hold(30_000, false);
    }

    @Test
    void eachResendOfAStepIsCutForItsOwnConnection() {
        RunStep step = RunStep.around(1000, 750).with(new RunStep.Schedule(4000, 7200, -3600));
        scene.level = 8;
        scene.start(Query.run(core, "job", 0, step, 60));
        for (int level : List.of(7, 8, 6, 8)) {
            Sent sent = scene.take('r');
            assertEquals(scene.level == 8 ? step : step.with(null), RunStep.of(sent.frame()));
            scene.level = level;
            scene.run(() -> sent.connection().lost("reset"));
            scene.pass(1);
        }
    }

    @Test
    void releasesAndPingsPass() {
        Lease lease = scene.hold(30_000, false);
        announce(4);
        Query<Void> ping = scene.start(Query.ping(core));
        assertTrue(ping.isDone());
        assertNull(ping.failure());
        scene.start(lease.release());
        assertEquals("R", scene.ops());
    }

    @Test
    void aRestartingNodeIsNotMistakenForAnOldOne() {
        scene.level = 1;
        scene.ready = 0;
        Acquire acquire = scene.start(waitForKey());
        Sent inquiry = scene.take('X');
        scene.refuse(inquiry, Reason.NO_LEADER);
        assertFalse(acquire.isDone());
        announce(6);
        scene.grant(scene.take('Q'));
        assertEquals(1, acquire.result().token());
    }
}
