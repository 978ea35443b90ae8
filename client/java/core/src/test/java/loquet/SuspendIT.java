package loquet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.logging.Level;
import java.util.logging.Logger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests which system clocks measure a lease, in a JVM that reads the wall clock's offset and /proc/uptime from two files. */
class SuspendIT {
    /** Holds locks for an hour while the wall clock is set, and then while the machine seems to be suspended. */
    static final class Holding {
        public static void main(String[] arguments) throws Exception {
            Logger.getLogger("").setLevel(Level.OFF);
            LockOptions options = LockOptions.defaults().withLease(Duration.ofHours(1)).withAutoRenew(false);
            LoquetLock polled = LoquetClient.create().lock("polled", options);
            CompletableFuture<LockLostException> loss = new CompletableFuture<>();
            LoquetClient.create().lock("watched", options).onLost(loss::complete);
            for (String offset : new String[] {"-1d", "+1d"}) {
                setWallClock(offset);
                assertEquals(52, polled.remaining().toMinutes(), 2.0);
            }
            Files.writeString(Path.of("uptime"), "87400.00 0.00\n");
            setWallClock("+2d");
            assertFalse(polled.isHeld());
            loss.get(60, TimeUnit.SECONDS);
        }

        private static void setWallClock(String offset) throws IOException {
            Files.move(Files.writeString(Path.of("next"), offset), Path.of("wall"), StandardCopyOption.ATOMIC_MOVE);
        }
    }

    @Test
    void aSuspendEndsALeaseButSettingTheWallClockDoesNot(@TempDir Path folder) throws Exception {
        Optional<Path> library;
        try (Stream<Path> folders = Files.list(Path.of("/usr/lib"))) {
            library = folders.map(each -> each.resolve("faketime/libfaketimeMT.so.1")).filter(Files::exists).findAny();
        }
        assumeTrue(library.isPresent(), "there is no libfaketime (package libfaketime)");
        assumeTrue(new ProcessBuilder("unshare", "-rm", "true").start().waitFor() == 0, "no namespaces here");
        Files.writeString(folder.resolve("wall"), "+0");
        Files.writeString(folder.resolve("uptime"), "1000.00 0.00\n");
        try (RealServer server = new RealServer()) {
            Map<String, String> environment = Map.of("LOQUET_ENDPOINTS", server.endpoint(), "FAKETIME_TIMESTAMP_FILE", "wall",
                    "FAKETIME_NO_CACHE", "1", "FAKETIME_DONT_FAKE_MONOTONIC", "1", "FAKETIME_FORCE_MONOTONIC_FIX", "0");
            Support.run(folder, environment,
                    "unshare", "-rm", "sh", "-ec", "mount --bind uptime /proc/uptime; exec env \"$@\"", "-", "LD_PRELOAD=" + library.get(),
                    Support.JAVA, "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"), Holding.class.getName());
        }
    }
}
