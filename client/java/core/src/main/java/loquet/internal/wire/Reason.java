package loquet.internal.wire;

/** The reasons in a FAILED response: the section "Failed requests" of docs/internals/protocol.md. NONE is never sent. */
public final class Reason {
    public static final int NONE = 0;
    public static final int NO_RIGHT = 1;
    public static final int RANGE = 2;
    public static final int LEVEL = 3;
    public static final int NO_LEADER = 4;
    public static final int STOPPING = 5;
    public static final int QUARANTINE = 6;
    public static final int LOCK_QUOTA = 7;
    public static final int MAX_KEYS = 8;
    public static final int MAX_WAITERS_PER_KEY = 9;
    public static final int MAX_WAITERS = 10;
    public static final int MAX_STATE_BYTES = 11;
    public static final int MAX_REQUESTS = 12;
    public static final int MAX_WATCHES = 13;
    public static final int SUPERSEDED = 14;
    public static final int SILENT = 15;
    public static final int OTHER_POOL = 16;
    public static final int NEEDS_LIST = 17;
    public static final int NOT_LINKED = 18;

    private Reason() {
    }
}
