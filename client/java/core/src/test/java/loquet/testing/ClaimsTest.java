package loquet.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayList;
import java.util.List;
import loquet.internal.wire.Frame;
import org.junit.jupiter.api.Test;

/** Tests the claims of the fake server frame by frame. The owner of attempt 2 of claim 1 is 12, and that of an abandon is 0. */
class ClaimsTest {
    private final Service service = new Service(60_000);
    private final List<String> responses = new ArrayList<>();
    private final Session session = connect();

    private Session connect() {
        Session result = new Session(service, frame -> responses.add(frame.op() + (frame.op() == 'F' ? frame.field(1) + ":" : "")
                + frame.lastField()), () -> { });
        service.sessions.add(result);
        return result;
    }

    private static void acquire(Session via, int claim, int attempt, int limit) {
        via.handle(Frame.of('Q', "job", 600_000, 10_000, limit, 10L * claim + attempt, 0, claim, attempt, 0));
    }

    private void acquire(int claim, int attempt) {
        acquire(session, claim, attempt, 1);
    }

    private void abandon(int claim, int attempt) {
        session.handle(Frame.of('Z', "job", 0, 0, claim, attempt));
    }

    private long token() {
        return service.table.entry("job").holders().get(0).token;
    }

    private void release() {
        session.handle(Frame.of('R', "job", token()));
    }

    private void expect(String expected) {
        assertEquals(expected, String.join(" ", responses));
        responses.clear();
    }

    @Test
    void aLaterAttemptTakesOverAGrantWithANewToken() {
        acquire(1, 1);
        acquire(2, 1);
        acquire(1, 3);
        acquire(1, 2);
        acquire(1, 3);
        expect("A11 A13 F14:12 F14:13");
        assertEquals(2, token());
        acquire(session, 1, 4, 2);
        expect("A21");
    }

    @Test
    void aRenewedGrantIsImmune() {
        acquire(1, 1);
        session.handle(Frame.of('X', "job", 1000, token()));
        abandon(1, 1);
        acquire(1, 2);
        expect("A11 X1 Z0");
        assertEquals(1, token());
    }

    @Test
    void anAbandonEndsEarlierAttemptsButNoLaterOne() {
        acquire(1, 2);
        acquire(2, 1);
        acquire(3, 1);
        abandon(1, 1);
        abandon(2, 1);
        expect("A12 Z0 F14:21 Z0");
        abandon(1, 2);
        abandon(4, 1);
        acquire(4, 1);
        expect("A31 Z0 Z0 F14:41");
    }

    @Test
    void aWaiterKeepsItsPositionWhenItIsSupersededOrItsConnectionEnds() {
        Session other = connect();
        acquire(1, 1);
        acquire(other, 2, 1, 1);
        acquire(3, 1);
        acquire(4, 1);
        other.close();
        acquire(3, 2);
        acquire(2, 2);
        release();
        release();
        expect("A11 F14:31 R1 A22 R2 A32");
    }

    @Test
    void aSilentWaiterLeavesAfterHalfItsLeaseAndReturnsToItsPosition() {
        acquire(1, 1);
        acquire(connect(), 2, 1, 1);
        service.advance(4.9);
        acquire(3, 1);
        expect("A11");
        service.advance(5);
        acquire(2, 2);
        release();
        expect("F15:21 R1 A22");
    }

    @Test
    void aRecordLastsFiveMinutes() {
        abandon(1, 1);
        service.advance(299);
        acquire(1, 1);
        service.advance(300);
        acquire(1, 1);
        expect("Z0 F14:11 A11");
    }
}
