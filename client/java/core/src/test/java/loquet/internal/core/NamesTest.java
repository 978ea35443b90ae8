package loquet.internal.core;

import static loquet.Support.assertContains;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Tests with a fake clock how the client follows host names that move. */
class NamesTest {
    @Test
    void anErrorNamesALookupThatHasNotEnded() {
        Scene scene = new Scene(List.of(new Endpoint("slow", 1, null)));
        Acquire acquire = scene.start(new Acquire(scene.core, "job", Scene.terms(0, 30_000, false), scene.losses::add));
        scene.pass(6);
        assertContains("cannot resolve host 'slow': the DNS lookup timed out", acquire.failure().text());
    }

    @Test
    void silentAddressesAreResolvedAgainAndANewOneIsDialedAtOnce() throws UnknownHostException {
        List<InetAddress> old = List.of(InetAddress.getByName("127.0.0.1"));
        List<InetAddress> moved = List.of(InetAddress.getByName("127.0.0.2"));
        for (int count : new int[] {1, 8}) {
            List<Endpoint> names = IntStream.range(0, count).mapToObj(i -> new Endpoint("server" + i, 1, null)).toList();
            Scene scene = new Scene(names);
            Core core = scene.core;
            scene.frozen.addAll(names);
            scene.run(() -> names.forEach(name -> core.resolved(name, old, null)));
            scene.start(new Acquire(core, "job", Scene.terms(60_000, 30_000, false), scene.losses::add));
            for (double pause : new double[] {Limits.STAGGER_MAX, 1}) {
                scene.pass(pause - 0.01);
                assertNull(core.nextLookup());
                scene.pass(0.011);
                assertEquals(count, Stream.generate(core::nextLookup).takeWhile(name -> name != null).count());
                scene.run(() -> names.forEach(name -> core.resolved(name, old, null)));
            }
            Endpoint last = core.router.servers.rotation.get(count - 1).endpoint;
            scene.frozen.remove(last);
            scene.run(() -> core.resolved(last, moved, null));
            assertEquals(moved.get(0), scene.take('Q').connection().server.address);
        }
    }
}
