package loquet;

import static loquet.Support.assertContains;
import static loquet.Support.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import java.io.IOException;
import java.time.Duration;
import java.time.LocalTime;
import java.time.ZoneOffset;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import loquet.Support.Background;
import loquet.testing.FakeServer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests what is particular to Java in scheduled calls, and the fake server's records. The conformance suite tests the shared rules. */
class ScheduledTest {
    private static final Duration DAY = Duration.ofDays(1);
    private static final ScheduleOptions ANY = ScheduleOptions.defaults().withAt("any");
    private static final ScheduleOptions TAKE_OVER = ANY.withTakeOver(true);
    private static final ScheduledJob<RuntimeException> NEVER = run -> fail("the job ran");

    private final FakeServer server = FakeServer.start();
    private final LoquetClient client = server.client();

    @AfterEach
    void stop() {
        Thread.interrupted();
        server.close();
    }

    private void assertUnfinished(String expected) {
        assertContains(expected, assertThrows(UnfinishedException.class, () -> client.scheduled("job", DAY, ANY, NEVER)).getMessage());
        assertEquals(List.of(), server.holders("job"));
    }

    @Test
    void aJobRunsOnceInTheCallersThreadUntilItIsForgotten() throws Exception {
        Thread caller = Thread.currentThread();
        assertTrue(client.scheduled("job", DAY, ANY, run -> {
            assertSame(caller, Thread.currentThread());
            assertEquals(server.holders("job").get(0).token(), run.lock().token());
            assertFalse(server.client().scheduled("job", DAY, ANY.withWait(Duration.ZERO), NEVER));
        }));
        assertFalse(client.scheduled("job", DAY, TAKE_OVER, NEVER));
        assertEquals(List.of(true, false), List.of(server.forget("job"), server.forget("job")));
        assertTrue(client.scheduled("job", DAY, ANY, run -> assertEquals(1, run.attempt())));
    }

    @Test
    void aCheckedExceptionPassesThroughAndATakeOverRepeatsTheRun() throws Exception {
        List<Run> runs = new ArrayList<>();
        IOException own = new IOException();
        try {
            client.scheduled("job", DAY, ANY, run -> {
                runs.add(run);
                Thread.sleep(2);
                throw own;
            });
            fail("the call returned");
        } catch (IOException e) {
            assertSame(own, e);
        }
        assertUnfinished("status 1,");
        assertTrue(client.scheduled("job", DAY, TAKE_OVER, runs::add));
        assertEquals(List.of(runs.get(0).launched(), 2), List.of(runs.get(1).launched(), runs.get(1).attempt()));
    }

    @Test
    void anErrorIsAFailure() {
        assertThrows(StackOverflowError.class, () -> client.scheduled("job", DAY, ANY, run -> {
            throw new StackOverflowError();
        }));
        assertUnfinished("status 1,");
    }

    @Test
    void aReturnAfterAnInterruptIsNoSuccess() {
        assertThrows(InterruptedException.class, () -> client.scheduled("job", DAY, ANY, run -> Thread.currentThread().interrupt()));
        assertFalse(Thread.interrupted());
        assertUnfinished("status 143");
    }

    @Test
    void aWrappedInterruptKeepsItsExceptionAndTheStatus() {
        assertThrows(IllegalStateException.class, () -> client.scheduled("job", DAY, ANY, run -> {
            Thread.currentThread().interrupt();
            throw new IllegalStateException();
        }));
        assertTrue(Thread.interrupted());
        assertUnfinished("status 143");
    }

    @Test
    void aLossTakesPrecedenceOverTheJobsException() {
        LockLostException loss = assertThrows(LockLostException.class, () -> client.scheduled("job", DAY, ANY, run -> {
            server.expire("job");
            throw new IOException();
        }));
        assertInstanceOf(IOException.class, loss.getSuppressed()[0]);
        assertUnfinished("lost its lock");
    }

    @Test
    void aSuccessOutlastsAnOutageThatLosesTheLock() throws Exception {
        Background<Boolean> call = finishInAnOutage();
        server.expire("job");
        server.setAvailable(true);
        assertTrue(call.result().get());
        assertFalse(client.scheduled("job", DAY, ANY, NEVER));
    }

    @Test
    void anInterruptShortensAFinishButKeepsTheResult() throws Exception {
        Background<Boolean> call = finishInAnOutage();
        call.thread().interrupt();
        assertTrue(call.result().get());
        server.setAvailable(true);
        eventually("the release", () -> server.holders("job").isEmpty());
    }

    @Test
    void closingEndsAWait() throws Exception {
        server.hold("job");
        Background<Boolean> call = Background.start(() -> client.scheduled("job", DAY, ANY, NEVER));
        eventually("the wait", () -> server.waiters("job") == 1);
        client.close();
        assertInstanceOf(ClientClosedException.class, assertThrows(ExecutionException.class, call.result()::get).getCause());
    }

    @Test
    void aCallWithoutAtIsRefused() {
        String message = assertThrows(InvalidRequestException.class, () -> client.scheduled("job", DAY, ScheduleOptions.defaults(), NEVER))
                .getMessage();
        assertContains("needs at", message);
        assertContains("withAt(\"any\")", message);
    }

    @Test
    void aRunOfAnotherZoneIsNotRepeated() throws Exception {
        // This time has just come in the zone to the west, and came three hours ago in UTC.
        String time = LocalTime.now(ZoneOffset.ofHours(-3)).truncatedTo(ChronoUnit.MINUTES).toString();
        assertTrue(client.scheduled("job", DAY, ANY.withAt(time + " UTC"), run -> { }));
        ScheduleOptions west = ANY.withAt(time + " Etc/GMT+3");
        String message = assertThrows(InvalidRequestException.class, () -> client.scheduled("job", DAY, west, NEVER)).getMessage();
        List.of("the run of 'job' that was due at", "time zone", "tzdata").forEach(part -> assertContains(part, message));
        assertTrue(client.scheduled("job", DAY, west.withNeverOverdue(), run -> { }));
    }

    @Test
    void invalidArgumentsAreRefused() {
        for (Duration oncePer : List.of(Duration.ZERO, Duration.ofMillis(1500), Duration.ofDays(367), Duration.ofSeconds(Long.MAX_VALUE))) {
            assertThrows(InvalidRequestException.class, () -> client.scheduled("job", oncePer, ANY, NEVER));
        }
        assertThrows(InvalidRequestException.class, () -> client.scheduled("", DAY, ANY, NEVER));
        assertThrows(InvalidRequestException.class, () -> TAKE_OVER.withWait(Duration.ofSeconds(-1)));
        assertThrows(NullPointerException.class, () -> client.scheduled("job", DAY, ANY, null));
        assertFalse(server.forget("job"));
    }

    /** Returns a call whose job has returned, and which is waiting to record that. */
    private Background<Boolean> finishInAnOutage() throws Exception {
        CountDownLatch returned = new CountDownLatch(1);
        Background<Boolean> call = Background.start(() -> client.scheduled("job", DAY, ANY, run -> {
            server.setAvailable(false);
            returned.countDown();
        }));
        returned.await();
        eventually("the finish", () -> call.thread().getState() == Thread.State.WAITING);
        return call;
    }
}
