package loquet;

/**
 * The work of one {@link Run}.
 *
 * @param <E> the checked exception that it throws, if any
 */
@FunctionalInterface
public interface ScheduledJob<E extends Exception> {
    /**
     * Does the work in the caller's thread, and finishes it before it returns. A job that catches an InterruptedException must restore the
     * thread's interrupt status.
     */
    void run(Run run) throws E, InterruptedException;
}
