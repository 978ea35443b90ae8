package loquet.internal.wire;

/** The codes in an ERROR response that the client tells apart: the section "Errors" of docs/internals/protocol.md. */
public final class ErrorCode {
    public static final int STOPPING = 6;
    public static final int NO_LEADER = 7;
    public static final int NEEDS_TLS = 10;
    public static final int CERTIFICATE = 11;
    public static final int CONNECTION_QUOTA = 12;
    public static final int SINGLE_SERVER = 14;

    private ErrorCode() {
    }
}
