package loquet.internal.wire;

/** The constants of docs/protocol.md. */
public final class Protocol {
    public static final int PORT = 7311;
    public static final int KEY_MAX = 1024;
    public static final int NAME_MAX = 200;
    public static final int VALUE_MAX = 1024;
    public static final int ITEM_MAX = 255;
    public static final int REASON_MAX = 255;
    public static final int COUNT_MAX = 64;
    /** The largest list of items that a server stores. */
    public static final int LIST_ITEMS_MAX = 256;
    public static final int LIST_BYTES_MAX = 16_384;
    /** The most bytes that the items of a Y response can have. */
    public static final int NAMED_SLOTS_MAX = COUNT_MAX * (3 + ITEM_MAX);
    public static final int LIMIT_MAX = 65_535;
    /** The slot in an H response if the holder has none. */
    public static final int NO_SLOT = 65_535;
    public static final int INDEX_MAX = 999;
    public static final long LEASE_MIN_MS = 1000;
    /** The longest wait or lease. */
    public static final long DAY_MS = 86_400_000;
    /** The longest wait or lease of the A and K frames. */
    public static final long BASIC_MAX_MS = 255_000;
    /** The feature level that has the Q, Z and H frames. */
    public static final int LEVEL_CLAIMS = 4;
    /** The feature level that has the J and Y frames. */
    public static final int LEVEL_LISTS = 5;

    /** The nonces "loquet?2" and "loquet?3". */
    public static final long PROBE = 0x6c6f717565743f32L;
    public static final long PROBE_3 = 0x6c6f717565743f33L;
    /** The readiness in an I frame once the connection's certificate has expired. */
    public static final int READY_EXPIRED = 2;

    public static final int WATCH_CHANGES = 0;
    public static final int WATCH_FORCED = 1;
    public static final int WATCH_ONCE = 2;

    public static final int F_DENIED = 1;
    public static final int F_RANGE = 2;
    public static final int F_LEVEL = 3;
    public static final int F_NO_LEADER = 4;
    public static final int F_STOPPING = 5;
    public static final int F_QUARANTINE = 6;
    public static final int F_MAX_WATCHES = 13;
    public static final int F_SUPERSEDED = 14;
    public static final int F_SILENT = 15;
    public static final int F_OTHER_POOL = 16;
    public static final int F_NEEDS_LIST = 17;

    public static final int E_STOPPING = 6;
    public static final int E_NO_LEADER = 7;
    public static final int E_NEEDS_TLS = 10;
    public static final int E_CERTIFICATE = 11;
    public static final int E_CONNECTION_QUOTA = 12;

    private Protocol() {
    }
}
