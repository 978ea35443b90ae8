package loquet.shedlock;

import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import loquet.LockOptions;
import loquet.LoquetException;
import loquet.LoquetLock;
import loquet.internal.bridge.Bridge;
import net.javacrumbs.shedlock.core.LockConfiguration;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Carries a lockAtLeastFor above max_lease past an exit, which no lease can.
 *
 * <p>A run is begun and never finished, because ShedLock does not tell a provider whether the job failed. The mark in the holder's name
 * tells listings that such a run was started, and not lost.
 */
final class RunRecords {
    enum Outcome { RECORDED, UNRECORDED, SKIP }

    private static final Logger LOGGER = LoggerFactory.getLogger("loquet.shedlock");
    private static final Duration RESEND_MIN = Duration.ofSeconds(5);
    /** Dynamic lock names must not fill the servers' table of records, which all jobs share. */
    private static final int NAMES_MAX = 100;

    private final AtomicBoolean warned = new AtomicBoolean();
    private final AtomicBoolean warnedOfNames = new AtomicBoolean();
    private final Set<String> names = new HashSet<>();

    static LockOptions marked(LockOptions options) {
        return Bridge.get().withLabel(options, "(ShedLock)");
    }

    /** Returns whether the name is among the first that needed a record. Warns once if it is not. */
    boolean admit(String name) {
        synchronized (names) {
            if (names.contains(name) || names.size() < NAMES_MAX && names.add(name)) {
                return true;
            }
        }
        if (!warnedOfNames.getAndSet(true)) {
            LOGGER.warn("'{}' and further new names run without the record that keeps their lockAtLeastFor through a restart: a provider "
                    + "records at most {} lock names. Keep the lockAtLeastFor of dynamic names within max_lease", name, NAMES_MAX);
        }
        return false;
    }

    /** Throws a LockException, which ends the call: a retry under a new token could find this begin, and skip the job in silence. */
    Outcome begin(LoquetLock lock, LockConfiguration configuration, Deadline due, Duration outageWait) throws InterruptedException {
        long launchedMs = System.currentTimeMillis() - (System.nanoTime() - due.nanos()) / 1_000_000;
        Duration timeout = Deadline.longer(due.plus(outageWait).left(), RESEND_MIN);
        Bridge.Begin begin;
        try {
            begin = Bridge.get().beginRun(lock, launchedMs, configuration.getLockAtLeastFor(), timeout);
        } catch (LoquetException e) {
            throw JobLock.failure("record the run of", configuration, e);
        }
        if (begin.obstacle().isPresent() && !warned.getAndSet(true)) {
            LOGGER.warn("'{}' runs without the record that keeps its lockAtLeastFor through a restart: {}", configuration.getName(),
                    begin.obstacle().get());
        }
        return !begin.isDue() ? Outcome.SKIP : begin.obstacle().isPresent() ? Outcome.UNRECORDED : Outcome.RECORDED;
    }
}
