package loquet;

import static loquet.Support.awaitCounts;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import loquet.Support.Background;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class ElectionIT {
    private final RealServer server = new RealServer();
    private final LoquetClient client = server.client("candidate");
    private final LoquetClient other = server.client("other");
    private final Election election = client.election("job");

    ElectionIT() throws Exception {
    }

    @AfterEach
    void stop() throws Exception {
        server.close();
    }

    @Test
    void runInterruptsALostTermWaitsForItAndCampaignsAgain() throws Exception {
        BlockingQueue<Long> tokens = new LinkedBlockingQueue<>();
        Semaphore interrupted = new Semaphore(0);
        Semaphore mayReturn = new Semaphore(0);
        Background<Void> loop = Background.start(() -> {
            election.run("me", leadership -> {
                tokens.add(leadership.token());
                try {
                    Thread.sleep(Long.MAX_VALUE);
                } finally {
                    interrupted.release();
                    mayReturn.acquireUninterruptibly();
                }
            });
            return null;
        });
        long first = tokens.take();
        other.adopt("job", first, LockOptions.defaults()).release();
        interrupted.acquire();
        assertEquals(Optional.empty(), other.who("job"));
        mayReturn.release();
        assertTrue(tokens.take() > first);

        loop.thread().interrupt();
        interrupted.acquire();
        assertTrue(other.who("job").isPresent(), "the key must stay held while the task runs");
        mayReturn.release();
        assertInstanceOf(InterruptedException.class, assertThrows(ExecutionException.class, loop.result()::get).getCause());
        assertEquals(Optional.empty(), other.who("job"));
    }

    @Test
    void runResignsWhenTheTaskEnds() throws Exception {
        election.run("me", leadership -> assertEquals("me", election.leader().leader().orElseThrow().valueAsString()));
        election.run("me", Leadership::resign);
        AtomicInteger terms = new AtomicInteger();
        election.run("me", leadership -> {
            if (terms.incrementAndGet() == 1) {
                other.adopt("job", leadership.token(), LockOptions.defaults()).release();
                leadership.resign();
            }
        });
        assertEquals(2, terms.get(), "a loss that only the release finds is still a lost term");
        IOException failure = new IOException();
        assertSame(failure, assertThrows(ExecutionException.class, () -> election.run("me", leadership -> {
            throw failure;
        })).getCause());
        assertEquals(0, election.leaderAsync().get().holders());
    }

    @Test
    void anObservationOutlastsARestartAndReportsAReset() throws Exception {
        try (Observation observation = election.observe()) {
            assertFalse(observation.next().reset());
            assertEquals(Optional.empty(), observation.poll(Duration.ZERO));
            server.kill();
            server.start();
            assertTrue(observation.next().reset());
            other.election("job").campaign("new");
            assertEquals("new", observation.next().leader().orElseThrow().valueAsString());
        }
    }

    @Test
    void aSlowReaderGetsTheLatestStateAndTheResetThatItSkipped() throws Exception {
        try (Observation observation = election.observe()) {
            observation.next();
            observation.offer(new KeyState(0, Optional.empty(), 8, 1, true));
            observation.offer(new KeyState(0, Optional.empty(), 8, 2, false));
            assertEquals(new KeyState(0, Optional.empty(), 8, 2, true), observation.next());
            assertEquals(Optional.empty(), observation.poll(Duration.ZERO));
        }
    }

    @Test
    void aListenerEndsWithItsObservationOrItsFailure() throws Exception {
        BlockingQueue<KeyState> states = new LinkedBlockingQueue<>();
        Observation observation = election.observe();
        CompletableFuture<Void> listening = observation.forEachAsync(states::add);
        assertEquals(0, states.take().holders());
        other.lock("job");
        assertEquals("other", states.take().leader().orElseThrow().name());
        observation.close();
        listening.get();

        Observation failing = election.observe();
        assertThrows(ExecutionException.class, failing.forEachAsync(state -> Integer.parseInt("x"))::get);
        assertThrows(ClientClosedException.class, failing::next);
    }

    @Test
    void closingTheClientEndsCampaignsAndAllReaders() throws Exception {
        other.lock("job");
        Observation observation = election.observe();
        observation.next();
        Background<KeyState> first = Background.start(observation::next);
        Background<KeyState> second = Background.start(observation::next);
        CompletableFuture<Leadership> campaign = election.campaignAsync("me");
        awaitCounts(other, "job", 1, 1);
        client.close();
        assertInstanceOf(ClientClosedException.class, assertThrows(ExecutionException.class, campaign::get).getCause());
        assertInstanceOf(ClientClosedException.class, assertThrows(ExecutionException.class, first.result()::get).getCause());
        assertInstanceOf(ClientClosedException.class, assertThrows(ExecutionException.class, second.result()::get).getCause());
    }
}
