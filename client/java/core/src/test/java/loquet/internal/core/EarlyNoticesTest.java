package loquet.internal.core;

import static loquet.Support.assertContains;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.api.Test;

/** Tests what the client tells an application that has stopped paying attention. */
class EarlyNoticesTest {
    private final Scene scene = new Scene(2);
    private final Core core = scene.core;

    private static Terms limited(long leaseMs, long maxHoldMs) {
        return new Terms(60_000, leaseMs, 1, true, new byte[0], false, maxHoldMs, Pool.NONE, MinHold.NONE);
    }

    @Test
    void theMaximumHoldTimeCountsFromTheGrantAndReleasesNothing() {
        scene.ignoresWatches = true;
        Acquire acquire = scene.start(new Acquire(core, "job", limited(60_000, 7000), scene.losses::add));
        scene.pass(5);
        scene.grant(scene.take('Q'));
        assertEquals(112, acquire.result().validUntil(), 1e-9);
        scene.pass(6.99);
        assertEquals(List.of(), scene.losses);
        scene.pass(0.02);
        assertContains("maximum hold time of 7 s", scene.losses.get(0).text());
        scene.pass(30);
        assertEquals("", scene.ops());
        scene.start(acquire.result().release());
        assertEquals("R", scene.ops());
    }

    @Test
    void theMaximumHoldTimeOfASetCountsFromItsLastGrant() {
        scene.ignoresWatches = true;
        AcquireAll all = scene.start(new AcquireAll(core, List.of("a", "b"), limited(60_000, 2000), scene.losses::add));
        scene.grant(scene.take('Q'));
        scene.pass(5);
        scene.grant(scene.take('Q'));
        scene.pass(1.99);
        assertEquals(List.of(), scene.losses);
        scene.pass(0.02);
        assertEquals(1, scene.losses.size());
        scene.start(all.result().release());
        assertEquals("RR", scene.ops());
    }

    @Test
    void aClientThatNeverConnectedNamesEachCauseOnce() {
        scene.down.add(core.config.endpoints().get(0));
        scene.frozen.add(core.config.endpoints().get(1));
        scene.pass(60);
        assertEquals(List.of(), scene.warnings);
        scene.start(new Observer(core, "job", state -> { }));
        scene.pass(5);
        assertContains("server:1 is unreachable: Connection refused", scene.warnings.get(0));
        assertContains("server:2 did not respond in time", scene.warnings.get(0));
        scene.pass(600);
        assertEquals(1, scene.warnings.size());
    }

    @Test
    void oneReadyServerIsEnoughAndALaterOutageIsNoMistake() {
        scene.down.add(core.config.endpoints().get(0));
        scene.start(new Observer(core, "job", state -> { }));
        scene.pass(10);
        scene.beginOutage();
        scene.pass(10);
        assertEquals(List.of(), scene.warnings);
    }
}
