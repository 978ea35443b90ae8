package loquet;

import java.time.Duration;
import java.util.Optional;
import loquet.internal.bridge.Bridge;
import loquet.internal.core.Query;
import loquet.internal.wire.RunAnswer;
import loquet.internal.wire.RunStep;

/** Implements the bridge, with access to this package. It uses no LoquetClient, which may be a framework's proxy. */
final class AdapterAccess extends Bridge {
    @Override
    public LockOptions withLabel(LockOptions options, String label) {
        return options.withLabel(label);
    }

    @Override
    public Begin beginRun(LoquetLock lock, long launchedMs, Duration gap, Duration timeout) throws InterruptedException {
        RunStep step = RunStep.around(launchedMs, Arguments.maxHoldMs(gap) - 1);
        RunAnswer answer;
        try {
            answer = LoquetClient.await(lock.driver, Query.run(lock.driver.core(), lock.key(), lock.token(), step, timeout.toSeconds()));
        } catch (InvalidRequestException e) { // The feature level is too low.
            return new Begin(true, Optional.of(e.getMessage()));
        }
        return switch (answer.verdict()) {
            case OK -> new Begin(true, Optional.empty());
            case SUCCEEDED, UNFINISHED, LATER_RUN -> new Begin(false, Optional.empty());
            case FULL -> new Begin(true, Optional.of("the servers have no room for another run record"));
            case CLOCKS_DIFFER -> new Begin(true, Optional.of("this host's clock is over five minutes ahead of the server's"));
            case NOT_HOLDER -> throw new LockLostException("its lease expired, or another client released it", lock.key(), true);
            case UNKNOWN -> throw new UnknownOutcomeException("the server gave an unknown verdict on its run", lock.key());
        };
    }
}
