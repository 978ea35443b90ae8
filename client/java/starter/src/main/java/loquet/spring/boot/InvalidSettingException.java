package loquet.spring.boot;

/** A property has a value that Loquet cannot use. */
final class InvalidSettingException extends RuntimeException {
    private static final long serialVersionUID = 1;

    InvalidSettingException(String property, String reason) {
        this(property, reason, null);
    }

    InvalidSettingException(String property, String reason, Throwable cause) {
        super("Invalid " + property + ": " + reason, cause);
    }
}
