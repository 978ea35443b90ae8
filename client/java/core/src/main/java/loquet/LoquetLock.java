package loquet;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import loquet.internal.core.Drain;
import loquet.internal.core.Lease;
import loquet.internal.core.Operation;
import loquet.internal.core.Renewal;
import loquet.internal.io.Clock;

/** An acquired lock on one key, which may be one of the holders of a semaphore or pool. */
public sealed class LoquetLock extends LockHandle permits Leadership {
    private final Lease lease;

    LoquetLock(Acquisition<?, ?> acquisition, Lease lease) {
        super(acquisition, lease);
        this.lease = lease;
    }

    /** Returns the key. */
    public final String key() {
        return lease.key();
    }

    /**
     * Returns the fencing token, which is greater than every earlier token. Pass it to the resource that the lock protects. The protocol
     * defines it as unsigned.
     */
    public final long token() {
        return lease.token();
    }

    /**
     * Returns the lock's lowest slot in its {@linkplain LockOptions#withPool(int) pool}, counted from 0, or nothing if it was acquired
     * without a pool or adopted. Like the token, the slot can still be read after the lock has ended.
     */
    public final OptionalInt slot() {
        return slots().isEmpty() ? OptionalInt.empty() : OptionalInt.of(slots().get(0));
    }

    /** Returns the item of the lock's lowest slot, or nothing unless its pool has {@linkplain LockOptions#withPool(List) items}. */
    public final Optional<String> item() {
        return items().stream().findFirst();
    }

    /** Like {@link #slot}, but returns {@linkplain LockOptions#withCount all} slots in ascending order. */
    public final List<Integer> slots() {
        return lease.assignment().slots();
    }

    /** Returns the items of {@link #slots}, or an empty list unless the pool has items. */
    public final List<String> items() {
        return lease.assignment().items();
    }

    /** Restarts the lease with its current length. See {@link #renew(Duration)}. */
    public final void renew() {
        renew(0);
    }

    /**
     * Makes the lease end this long from now, which may be earlier than before. Later renewals use the new length. It waits up to 5 s for
     * the confirmation, even if the thread is interrupted.
     *
     * @throws LockLostException if the lock is lost or released
     * @throws InvalidRequestException if the length exceeds the servers' {@code max_lease}
     * @throws UnavailableException if no server was ready, so that the lease is unchanged
     * @throws UnknownOutcomeException if no server confirmed the renewal, or an earlier, unanswered one may still shorten the lease
     */
    public final void renew(Duration length) {
        renew(Arguments.leaseMs(length));
    }

    /** Like {@link #renew(Duration)}. */
    public final CompletableFuture<Void> renewAsync(Duration length) {
        return OperationFuture.start(driver, Renewal.requested(lease, Arguments.leaseMs(length)));
    }

    /**
     * Delays the loss of a lock without automatic renewal from its conservative expiry to the end of its full lease. In between, the lock
     * does not count as held, but a renewal or release still asks the server. That is safe, because a server renews only a lease that has
     * had no gap. This has no effect on a lock that is renewed automatically or already lost.
     */
    public final void deferLoss() {
        driver.run(lease::deferLoss);
    }

    /**
     * Declares that no work depends on the lock any longer, although it is to stay held for {@code rest}. This neither renews nor releases
     * it. A later loss is not logged and is not an event, but the methods and callbacks of this lock still report it. Closing the client
     * shortens the lease as for {@link #releaseAfter}.
     */
    public final void lingerFor(Duration rest) {
        double time = Clock.now() + rest.getSeconds() + rest.getNano() / 1e9;
        driver.run(() -> lease.lingerUntil(time));
    }

    /**
     * Ends this client's use of the lock without releasing the key, which stays locked until its lease expires. No loss is reported, and a
     * later release does nothing. To hand the token to another process, acquire it without automatic renewal.
     *
     * @throws LockLostException if the lock was lost. The key is not released then either
     */
    public final void detach() {
        Custody.Place at = custody.place();
        at.driver().runCaughtUp(at.holding().leases().get(0)::detach);
        release(); // This sends nothing for a detached lease, but reports the outcome.
    }

    /**
     * Like {@link #detach}, but also releases the key after a delay of up to a day. It does not extend the lease. The lease is left to
     * expire if it could end before the release arrives: within 25 ms plus two round trips after the delay, and at most 250 ms.
     *
     * <p>If the client is closed before or during the delay, the process may exit, so the lease is shortened to the rest of the delay. It
     * then ends about a second late at most or, above 255 s, up to 1/64 early.
     *
     * @throws LockLostException if the lock was lost. If the token still holds the key, it is released after the delay all the same
     */
    public final void releaseAfter(Duration delay) {
        double time = Clock.now() + Arguments.waitMs(delay) / 1000.0;
        Custody.Place at = custody.livePlace();
        Lease live = at.holding().leases().get(0);
        if (at.isCopy()) {
            AtomicReference<Operation<?>> shortening = new AtomicReference<>();
            at.driver().run(() -> shortening.set(live.shortenTo(time)));
            Optional.ofNullable(shortening.get()).ifPresent(at.driver()::awaitUninterruptibly);
        }
        at.driver().runCaughtUp(() -> live.releaseAt(time));
        if (at.isCopy()) {
            at.driver().awaitUninterruptibly(Drain.briefly(at.driver().core()));
        }
        release();
    }

    private void renew(long leaseMs) {
        Renewal renewal = Renewal.requested(lease, leaseMs);
        driver.awaitUninterruptibly(renewal);
        OperationFuture.outcome(renewal);
    }
}
