package loquet;

/** The work of a leader during one term. See {@link Election#run(byte[], LeaderTask)}. */
@FunctionalInterface
public interface LeaderTask {
    /** Works until it is done or its thread is interrupted. */
    void lead(Leadership leadership) throws Exception;
}
