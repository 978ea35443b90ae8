package loquet.internal.io;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NameLookupTest {
    @Test
    void theSpellingsDifferOnlyInCase() {
        assertEquals(List.of("d-1.b", "D-1.b", "d-1.B", "D-1.B", "d-1.b"),
                IntStream.range(0, 5).mapToObj(number -> NameLookup.spell("d-1.B", number)).toList());
    }

    @Test
    void anotherSpellingMissesTheCacheOfThisJvm() throws Exception {
        InetAddress cached = InetAddress.getByName("localhost");
        assertSame(cached, InetAddress.getByName("localhost"));
        InetAddress fresh = InetAddress.getByName(NameLookup.spell("localhost", 5));
        assertEquals(cached, fresh);
        assertNotSame(cached, fresh);
    }

    @Test
    void aHostsFileHasAliasesAndComments(@TempDir Path folder) throws Exception {
        Path file = Files.writeString(folder.resolve("hosts"), "# 127.0.0.9 a\n\n127.0.0.2 b A # c\n ::1\ta\n127.0.0.3 aa\n");
        assertEquals("[/127.0.0.2, /0:0:0:0:0:0:0:1]", Arrays.toString(NameLookup.readHosts(file, "a")));
        assertThrows(UnknownHostException.class, () -> NameLookup.readHosts(file, "c"));
    }
}
