package loquet;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.EnumSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import loquet.internal.core.Query;
import loquet.internal.wire.RunAnswer;
import loquet.internal.wire.RunAnswer.Verdict;
import loquet.internal.wire.RunStep;
import loquet.internal.wire.RunStep.Schedule;
import loquet.testing.FakeServer;
import org.junit.jupiter.api.Test;

/** Sends the same random steps of runs to the test double and a real server, and compares the answers. */
class FakeRunsIT {
    private static final long HOUR_MS = 3_600_000;
    /** Long ago, because the double does not check clocks. */
    private static final long START_MS = 400_000 * HOUR_MS;

    @Test
    void theDoubleGivesTheVerdictsOfARealServer() throws Exception {
        Random random = Support.random();
        Set<Verdict> verdicts = EnumSet.noneOf(Verdict.class);
        try (RealServer realServer = new RealServer(); FakeServer fakeServer = FakeServer.start()) {
            LoquetClient realClient = realServer.client("tester");
            LoquetClient fakeClient = fakeServer.client();
            for (int job = 0; job < 200; job++) {
                try (LoquetLock real = realClient.lock("job" + job); LoquetLock fake = fakeClient.lock("job" + job)) {
                    for (int count = 0; count < 12; count++) {
                        RunStep step = anyStep(random, count / 2);
                        boolean isQuery = random.nextInt(4) == 0;
                        RunAnswer expected = send(real, isQuery ? 0 : real.token(), step);
                        RunAnswer actual = send(fake, isQuery ? 0 : fake.token(), step);
                        assertEquals(view(expected), view(actual), real.key() + ": " + step);
                        verdicts.add(expected.verdict());
                    }
                }
            }
        }
        assertEquals(EnumSet.range(Verdict.OK, Verdict.CLOCKS_DIFFER), verdicts);
    }

    private static RunStep anyStep(Random random, int hour) {
        long launched = START_MS + (hour + random.nextInt(2)) * HOUR_MS;
        long next = launched + List.of(1, 2, 3, 24).get(random.nextInt(4)) * HOUR_MS;
        int offset = random.nextInt(8) == 0 ? Schedule.NO_OFFSET : random.nextInt(-2, 3) * 3600;
        Schedule schedule = random.nextInt(8) == 0 ? null : new Schedule(random.nextInt(8) == 0 ? 0 : next, 60, offset);
        int kind = random.nextInt(RunStep.BEGIN, RunStep.FINISH + 1);
        return new RunStep(kind, kind == RunStep.FINISH ? random.nextInt(2) : 0, launched - 1000, next - 1000, launched, schedule);
    }

    private static RunAnswer send(LoquetLock lock, long token, RunStep step) throws InterruptedException {
        return LoquetClient.await(lock.driver, Query.run(lock.driver.core(), lock.key(), token, step, 30));
    }

    private static List<Object> view(RunAnswer answer) {
        return List.of(answer.verdict(), answer.launched(), answer.attempts(), answer.status());
    }
}
