package loquet;

import java.util.concurrent.CompletableFuture;

/**
 * A future whose call is abandoned if the application completes or cancels it.
 *
 * @param <T> the result of the call
 */
abstract class AbandonableFuture<T> extends CompletableFuture<T> {
    @Override
    public boolean cancel(boolean mayInterruptIfRunning) {
        abandon();
        return super.cancel(mayInterruptIfRunning);
    }

    @Override
    public boolean complete(T value) {
        abandon();
        return super.complete(value);
    }

    @Override
    public boolean completeExceptionally(Throwable error) {
        abandon();
        return super.completeExceptionally(error);
    }

    /** Runs before the dependent stages, since they may block. It may run more than once. */
    abstract void abandon();

    /** Completes the future with the call's own result. Returns false if it was already done. */
    final boolean succeed(T value) {
        return super.complete(value);
    }

    /** Completes the future with the call's own failure. */
    final void fail(Throwable error) {
        super.completeExceptionally(error);
    }
}
