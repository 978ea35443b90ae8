package loquet.internal.core;

import java.util.List;

/** Runs several operations at once, and succeeds when all have finished. Each keeps its own outcome. */
final class Parallel extends Operation<Void> {
    private final List<? extends Operation<?>> parts;

    Parallel(Core core, List<? extends Operation<?>> parts) {
        super(core, null);
        this.parts = parts;
    }

    @Override
    void begin() {
        for (Operation<?> part : parts) {
            part.start(() -> {
                if (parts.stream().allMatch(Operation::isDone)) {
                    succeed(null);
                }
            });
        }
    }

    @Override
    void cleanUp() {
        parts.forEach(Operation::abandon);
    }
}
