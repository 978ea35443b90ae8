package loquet.internal.core;

/** An action that the {@link Scheduler} runs at a given time. Only the scheduler changes the fields. */
final class Timer {
    final Runnable action;
    double when = Limits.NEVER;
    /** Orders the timers that have the same time. */
    long order;

    Timer(Runnable action) {
        this.action = action;
    }

    boolean isSet() {
        return when < Limits.NEVER;
    }
}
