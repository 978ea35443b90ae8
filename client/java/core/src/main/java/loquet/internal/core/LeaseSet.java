package loquet.internal.core;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/** The leases of several keys. The loss of one is the loss of all, but the others are released only when the application says so. */
public final class LeaseSet implements Holding {
    final List<Lease> members = new ArrayList<>();
    Failure loss;

    private final Core core;

    LeaseSet(Core core) {
        this.core = core;
    }

    @Override
    public double validUntil() {
        return members.stream().mapToDouble(Lease::validUntil).min().orElseThrow();
    }

    @Override
    public Failure check() {
        for (int i = 0; loss == null && i < members.size(); i++) {
            Failure failure = members.get(i).check();
            if (failure != null) {
                return failure;
            }
        }
        return loss;
    }

    @Override
    public List<Lease> leases() {
        return List.copyOf(members);
    }

    @Override
    public Operation<Void> release() {
        return new ReleaseAll();
    }

    @Override
    public LeaseSet copyTo(Core other) {
        LeaseSet copy = new LeaseSet(other);
        members.forEach(each -> copy.members.add(each.copyTo(other)));
        copy.loss = members.stream().allMatch(Lease::isOnlyClosed) ? null : loss;
        return copy;
    }

    void lose(Failure failure) {
        loss = failure;
        members.forEach(Lease::stop);
    }

    /** Releases all keys at once. A loss takes precedence over other failures. */
    private final class ReleaseAll extends Operation<Void> {
        private List<Operation<Void>> releases;

        ReleaseAll() {
            super(LeaseSet.this.core, null);
        }

        @Override
        public void abandon() {
            // A release continues without its caller.
        }

        @Override
        boolean delaysClose() {
            return true;
        }

        @Override
        void begin() {
            if (core.closing && members.stream().anyMatch(Lease::mayNeedRelease)) {
                fail(Failure.MUST_MOVE);
                return;
            }
            check();
            if (loss != null) {
                members.stream().filter(each -> each.loss == null || each.loss.kind() != Failure.Kind.LOST)
                        .forEach(Lease::releaseInBackground);
                fail(loss);
                return;
            }
            releases = members.stream().map(Lease::release).toList();
            await(Limits.NEVER, this::poll);
            releases.forEach(each -> each.start(this::wake));
        }

        private void poll() {
            if (releases.stream().allMatch(Operation::isDone)) {
                releases.stream().map(Operation::failure).filter(Objects::nonNull)
                        .reduce((first, next) -> first.kind() != Failure.Kind.LOST && next.kind() == Failure.Kind.LOST ? next : first)
                        .ifPresentOrElse(this::fail, () -> succeed(null));
            }
        }
    }
}
