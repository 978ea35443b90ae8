package loquet.internal.core;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.function.Consumer;
import loquet.internal.wire.Text;

/** Acquires several keys, or none (the "acquire several keys in order" rule). */
public final class AcquireAll extends Operation<LeaseSet> {
    private final List<String> keys;
    private final Terms terms;
    private final Consumer<Failure> onLoss;
    private final LeaseSet set;
    private double deadline;

    public AcquireAll(Core core, Collection<String> keys, Terms terms, Consumer<Failure> onLoss) {
        super(core, null);
        // String's own order is that of UTF-16, which other clients do not use.
        this.keys = keys.stream().distinct().sorted(Comparator.comparing(each -> each.getBytes(UTF_8), Arrays::compareUnsigned)).toList();
        this.terms = terms;
        this.onLoss = onLoss;
        set = new LeaseSet(core);
    }

    @Override
    public void abandon() {
        super.abandon();
        releaseAll();
    }

    @Override
    void begin() {
        deadline = scheduler.now + terms.waitMs() / 1000.0;
        acquireNext();
    }

    @Override
    void cleanUp() {
        if (failure() != null) {
            releaseAll();
        }
    }

    private void acquireNext() {
        int next = set.members.size();
        long leftMs = Math.max(0, Math.round((deadline - scheduler.now) * 1000));
        Acquire acquire = new Acquire(core, keys.get(next), terms.forMember(leftMs), this::lose)
                .followedBy(keys.subList(next + 1, keys.size()));
        call(acquire, () -> {
            if (acquire.failure() != null) {
                giveUp(acquire.failure());
            } else {
                add(acquire.leases());
            }
        });
    }

    private void add(List<Lease> leases) {
        set.members.addAll(leases);
        Failure loss = set.check();
        if (loss != null) {
            fail(loss);
        } else if (set.members.size() < keys.size()) {
            acquireNext();
        } else {
            if (!terms.renews()) {
                set.members.forEach(Lease::stopRenewing);
            }
            set.members.forEach(each -> each.limitHold(terms.maxHoldMs()));
            if (terms.minHold().keepMs() > 0) {
                set.members.forEach(each -> each.minHold = terms.minHold().beginAt(scheduler.now));
                // The earlier leases began before the hold.
                set.members.subList(0, keys.size() - leases.size()).forEach(each -> Renewal.requested(each, 0).detach());
            }
            succeed(set);
        }
    }

    private void lose(Failure failure) {
        set.lose(failure);
        if (isDone()) {
            onLoss.accept(failure);
        } else {
            fail(failure);
        }
    }

    /** Fails after a brief wait for the releases, so that the keys are usually free when the caller learns of the failure. */
    private void giveUp(Failure failure) {
        String name = Text.quoted(failure.key());
        Failure named = failure.text().contains(name) ? failure : failure.withText("cannot acquire " + name + ": " + failure.text());
        releaseAll();
        awaitReleases(scheduler.now + Limits.ROLLBACK_TIMEOUT, named);
    }

    private void awaitReleases(double until, Failure failure) {
        if (scheduler.now < until && set.members.stream().anyMatch(each -> core.releases.isSending(each.backgroundRelease))) {
            await(scheduler.now + Limits.RECHECK, () -> awaitReleases(until, failure));
        } else {
            fail(failure);
        }
    }

    private void releaseAll() {
        set.members.forEach(Lease::dropMinHold);
        set.members.forEach(Lease::releaseInBackground);
    }
}
