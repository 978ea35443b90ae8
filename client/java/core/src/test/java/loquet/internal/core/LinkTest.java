package loquet.internal.core;

import static loquet.Support.assertContains;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import loquet.internal.core.Failure.Kind;
import loquet.internal.core.Scene.Sent;
import loquet.internal.wire.Frame;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.Reason;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests what the conformance suite cannot arrange for links, because it needs a fake clock or an exact order of events. */
class LinkTest {
    private final Scene scene = new Scene(2);

    @BeforeEach
    void allowLinks() {
        scene.level = Protocol.LEVEL_LINKS;
        scene.ignoresWatches = true;
    }

    private AcquireAll acquire(Terms terms) {
        return scene.start(new AcquireAll(scene.core, List.of("a", "b", "c"), terms, scene.losses::add));
    }

    private AcquireAll acquire(long leaseMs) {
        return acquire(Scene.terms(60_000, leaseMs, true));
    }

    /** Takes all requests, which must have these opcodes and keys, in any order. */
    private List<Sent> take(String... expected) {
        List<Sent> requests = List.copyOf(scene.inbox);
        scene.inbox.clear();
        assertEquals(List.of(expected), requests.stream().map(each -> each.frame().op() + " " + each.frame().key()).sorted().toList());
        return requests;
    }

    private List<Sent> takeChain() {
        return take("Q a", "n b", "n c");
    }

    @Test
    void aSetStartsToLinkWhenTheLevelRisesDuringTheCall() {
        scene.level = Protocol.LEVEL_RUNS;
        AcquireAll all = acquire(30_000);
        Sent first = take("Q a").get(0);
        scene.send(first.connection(), Frame.of('I', "", Protocol.LEVEL_LINKS, Protocol.READY));
        scene.grant(first);
        List<Sent> rest = take("Q b", "n c");
        assertNotEquals(first.frame().claimHigh(), rest.get(0).frame().claimHigh());
        rest.forEach(scene::grant);
        assertEquals(List.of(1L, 2L, 3L), all.result().leases().stream().map(Lease::token).toList());
    }

    @Test
    void aRetryAtAServerThatLagsBehindTheRaiseAbandonsTheLinks() {
        acquire(30_000);
        Sent first = takeChain().get(0);
        scene.level = Protocol.LEVEL_RUNS;
        scene.run(() -> first.connection().lost("reset"));
        scene.grant(take("Q a").get(0));
        take("Q b", "Z b", "Z c");
    }

    @Test
    void aBrokenConnectionAbandonsEveryKeyOfManySets() {
        for (int i = 0; i < 100; i++) {
            String prefix = i + "/";
            List<String> keys = IntStream.range(0, 64).mapToObj(each -> prefix + each).sorted().toList();
            scene.start(new AcquireAll(scene.core, keys, Scene.terms(0, 30_000, true), scene.losses::add));
        }
        Set<String> stranded = new HashSet<>();
        scene.inbox.forEach(each -> stranded.add(each.frame().key()));
        assertEquals(6400, stranded.size());
        Connection broken = scene.inbox.get(0).connection();
        scene.inbox.clear();
        scene.run(() -> broken.lost("reset"));
        while (!scene.inbox.isEmpty()) {
            Sent abandon = scene.take('Z');
            stranded.remove(abandon.frame().key());
            scene.respond(abandon, 'Z');
        }
        assertEquals(0, stranded.size());
    }

    @Test
    void aChainCountsAsOneWait() {
        for (int i = 0; i < Limits.WAITS_PER_CONNECTION; i++) {
            acquire(30_000);
        }
        assertEquals(1, scene.inbox.stream().map(Sent::connection).distinct().count());
    }

    @Test
    void aCallThatIsCanceledJustAfterItsResponseReleasesAndAbandonsOnce() {
        AcquireAll all = acquire(30_000);
        Sent unknown = takeChain().get(0);
        scene.run(() -> unknown.connection().lost("reset"));
        List<Sent> chain = takeChain();
        scene.refuse(chain.get(2), Reason.NOT_LINKED);
        scene.grant(chain.get(1));
        scene.core.scheduler.post(all::abandon); // It runs between the last response and the step that the response wakes.
        scene.grant(chain.get(0));
        take("R a", "R b", "Z c");
    }

    @Test
    void oneUnconfirmedLongLeaseReleasesAllKeys() {
        AcquireAll all = acquire(600_000);
        scene.respond(take("L a").get(0), 'N');
        takeChain().forEach(scene::grant);
        List<Sent> renewals = take("X a", "X b", "X c");
        scene.respond(renewals.get(0), 'K');
        scene.refuse(renewals.get(1), Reason.RANGE);
        assertFalse(all.isDone());
        scene.respond(renewals.get(2), 'K');
        take("R a", "R b", "R c");
        assertEquals(Kind.INVALID, all.failure().kind());
        assertEquals("b", all.failure().key());
        assertContains("could not be confirmed", all.failure().text());
    }

    @Test
    void cancelingEndsAllConfirmations() {
        AcquireAll all = acquire(1000);
        List<Sent> chain = takeChain();
        scene.pass(0.6);
        chain.forEach(scene::grant);
        take("X a", "X b", "X c");
        scene.run(all::abandon);
        take("R a", "R b", "R c").forEach(each -> scene.respond(each, 'R'));
        assertTrue(scene.core.operations.isEmpty());
    }

    @Test
    void aMinimumHoldRenewsOnlyTheKeysOfEarlierAttempts() {
        AcquireAll all = acquire(new Terms(60_000, 30_000, 1, true, new byte[0], false, 0, Pool.NONE, MinHold.of(20_000, 30_000)));
        List<Sent> chain = takeChain();
        scene.grant(chain.get(0));
        chain.subList(1, 3).forEach(link -> scene.refuse(link, Reason.NOT_LINKED));
        take("Q b", "n c").forEach(scene::grant);
        assertNotNull(all.result());
        take("X a");
    }
}
