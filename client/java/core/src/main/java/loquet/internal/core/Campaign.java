package loquet.internal.core;

import java.util.function.Consumer;

/** Acquires a key with a value, however long that takes (the "campaign until canceled" rule). */
public final class Campaign extends Operation<Lease> {
    private final Terms terms;
    private final Consumer<Failure> onLoss;
    private final Backoff backoff = new Backoff();
    private Acquire acquire;

    public Campaign(Core core, String key, Terms terms, Consumer<Failure> onLoss) {
        super(core, key);
        this.terms = terms;
        this.onLoss = onLoss;
    }

    /** Returns the terms of a campaign. Its wait is unlimited, because a new acquire joins the end of the queue. */
    public static Terms terms(long leaseMs, long maxHoldMs, byte[] value) {
        int limit = 1;
        boolean renews = true;
        boolean namesHolder = false;
        return new Terms(Terms.UNLIMITED, leaseMs, limit, renews, value, namesHolder, maxHoldMs, Pool.NONE, MinHold.NONE);
    }

    @Override
    public void abandon() {
        super.abandon();
        if (acquire != null) {
            acquire.abandon();
        }
    }

    @Override
    void begin() {
        double began = scheduler.now;
        acquire = new Acquire(core, key, terms, onLoss);
        call(acquire, () -> {
            if (acquire.failure() == null) {
                succeed(acquire.result());
            } else if (acquire.failure().isFinal()) {
                fail(acquire.failure());
            } else {
                if (scheduler.now - began > Limits.BACKOFF_MAX) {
                    backoff.reset();
                }
                await(scheduler.now + backoff.next(core.random), this::begin);
            }
        });
    }
}
