package loquet.internal.core;

/** Ends the attempts of a claim in the background, so that an unseen grant frees its key (the "abandon what stays unknown" rule). */
final class Abandon extends Operation<Void> {
    private final Claim claim;
    private final double deadline;
    private final Backoff backoff = new Backoff();

    private Abandon(Core core, Request last) {
        super(core, last.key);
        claim = last.claim;
        deadline = scheduler.now + last.leaseMs / 1000.0;
    }

    /** Starts an abandon if the claim of this acquire has an unknown attempt. Nobody may be waiting for the acquire's response. */
    static void ifUnknown(Core core, Request last) {
        if (last.failure != null) {
            last.claim.giveUp(last, last.failure);
        }
        if (last.claim.isUnknown()) {
            if (core.abandons.size() >= Limits.ABANDONS) {
                core.abandons.iterator().next().abandon();
            }
            new Abandon(core, last).detach();
        }
    }

    @Override
    boolean delaysClose() {
        return true;
    }

    @Override
    void begin() {
        core.abandons.add(this);
        send();
    }

    @Override
    void cleanUp() {
        core.abandons.remove(this);
    }

    private void send() {
        IdempotentCall call = new IdempotentCall(core, 'Z', 0, key, deadline - scheduler.now);
        call.claim = claim;
        call.deadline = deadline;
        call(call, () -> {
            // A server that is catching up may soon report the right level, and the client may fail over to the right instance.
            if (call.request.failure == Claim.OUT_OF_REACH && !core.closing) {
                await(scheduler.now + backoff.next(core.random), this::send);
            } else {
                succeed(null);
            }
        });
    }
}
