package loquet.internal.core;

import java.net.ProtocolException;
import java.util.List;
import java.util.Optional;
import loquet.internal.wire.Frame;
import loquet.internal.wire.Op;

/**
 * The links of one attempt, which ask for the later keys of a set in the same commit ("Links" in docs/internals/protocol.md).
 *
 * <p>The attempt has its response only when all its frames have theirs. A part is worthless: the server releases the grants that it could
 * not deliver, and a client that kept a later key while it waited for an earlier one could deadlock.
 */
final class Chain {
    private final Request request;
    /** The response for the request's own key, and then those for its later keys. */
    private final Frame[] responses;
    private int received;
    private int granted;

    Chain(Request request) {
        this.request = request;
        responses = new Frame[1 + request.later.size()];
    }

    void writeLinksTo(Connection target) {
        Claim claim = request.claim;
        String previous = request.key;
        for (String key : request.later) {
            target.write(Frame.of(Op.LINK, key, request.leaseMs, request.limit, request.number, claim.high, claim.low, claim.attempt)
                    .with("", request.value).withText(previous));
            previous = key;
        }
    }

    /** Returns whether a response with the attempt's owner can belong to one of the links. */
    boolean accepts(Frame frame) {
        boolean fits = frame.op() == Op.FAILED ? frame.failedOp() == Op.LINK : frame.op() == Op.GRANTED || frame.op() == Op.BUSY;
        return fits && request.later.contains(frame.key());
    }

    /** Stores a response of the attempt. Returns the one for the first key once all have arrived. */
    Optional<Frame> collect(Frame frame) throws ProtocolException {
        int at = 1 + request.later.indexOf(frame.key());
        if (responses[at] != null) {
            throw new ProtocolException("a response that matches no request");
        }
        responses[at] = frame;
        granted += frame.op() == Op.GRANTED ? 1 : 0;
        if (++received < responses.length) {
            return Optional.empty();
        }
        if (!grants().stream().allMatch(each -> each.op() == Op.GRANTED)) {
            throw new ProtocolException("a grant for a key whose predecessor was refused");
        }
        return Optional.of(responses[0]);
    }

    /** Returns whether the attempt has had an effect, however it ends. */
    boolean hasGrant() {
        return granted > 0;
    }

    /** Returns the grants of a complete chain, in the order of their keys. */
    List<Frame> grants() {
        return List.of(responses).subList(0, granted);
    }
}
