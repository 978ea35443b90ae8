package loquet;

import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.regex.Pattern;
import loquet.internal.core.Limits;
import loquet.internal.wire.Protocol;
import loquet.internal.wire.Text;

/** Validates arguments before anything is sent. */
final class Arguments {
    private static final Duration DAY = Duration.ofMillis(Protocol.DAY_MS);
    private static final Duration YEAR = Duration.ofDays(366);
    private static final Duration CENTURY = Duration.ofDays(36_500);
    private static final Duration LEASE_MIN = Duration.ofMillis(Protocol.LEASE_MIN_MS);
    /** A PEM header, that header in base64 at each of its three alignments, or the first line of a PEM body. */
    private static final Pattern PEM_TEXT =
            Pattern.compile("-----BEGIN|LS0tLS1CRUdJT|0tLS0tQkVHSU|tLS0tLUJFR0lO|^[\\s'\"]*M[A-Za-z0-9+/]{55}");

    private Arguments() {
    }

    static InvalidRequestException invalid(String message) {
        return new InvalidRequestException(message, null);
    }

    static boolean isPemText(String text) {
        return PEM_TEXT.matcher(text).find();
    }

    static String key(String key) {
        if (!Text.isUtf8(key, Protocol.KEY_MAX) || key.indexOf('\n') >= 0) {
            throw new InvalidRequestException("a key must be 1 to 1024 bytes of UTF-8 without a line feed, not " + Text.quoted(key), key);
        }
        return key;
    }

    static List<String> keys(Collection<String> keys) {
        List<String> distinct = keys.stream().map(Arguments::key).distinct().toList();
        inRange("the number of keys", distinct.size(), 1, Limits.KEYS_MAX);
        return distinct;
    }

    static long token(long token, String key) {
        if (token == 0) {
            throw new InvalidRequestException("a token must not be 0", key);
        }
        return token;
    }

    static int index(int index) {
        return inRange("the index", index, 0, Protocol.INDEX_MAX);
    }

    static long waitMs(Duration wait) {
        if (wait.isNegative() || wait.compareTo(DAY) > 0) {
            throw invalid("a wait must be from zero to one day, not " + wait);
        }
        return roundUp(wait);
    }

    static long leaseMs(Duration lease) {
        if (lease.compareTo(LEASE_MIN) < 0 || lease.compareTo(DAY) > 0) {
            throw invalid("a lease must be from 1 s to the servers' max_lease, which is at most one day, not " + lease);
        }
        return roundUp(lease);
    }

    static long keepMs(Duration time) {
        if (!time.isZero() && (time.compareTo(LEASE_MIN) < 0 || time.compareTo(DAY) > 0)) {
            throw invalid("keepAtLeast must be zero, or from 1 s to the servers' max_lease, which is at most one day, not " + time);
        }
        return roundUp(time);
    }

    static long oncePerMs(Duration time) {
        if (time.compareTo(Duration.ofSeconds(1)) < 0 || time.compareTo(YEAR) > 0 || time.getNano() != 0) {
            throw invalid("oncePer must be whole seconds, from 1 s to 366 days, not " + time);
        }
        return time.toMillis();
    }

    static int overdueAfterSeconds(Duration time) {
        if (time.compareTo(Duration.ofSeconds(1)) < 0 || time.compareTo(YEAR) > 0) {
            throw invalid("overdueAfter must be from 1 s to 366 days, not " + time + ". For no limit, use withNeverOverdue()");
        }
        return (int) ((roundUp(time) + 999) / 1000);
    }

    /** A time that is too long to matter is shortened, so that it cannot overflow. */
    static long maxHoldMs(Duration time) {
        if (time.isNegative()) {
            throw invalid("a maximum hold time must not be negative, but is " + time);
        }
        return roundUp(time.compareTo(CENTURY) > 0 ? CENTURY : time);
    }

    /** Returns a copy. */
    static byte[] value(byte[] value) {
        if (value.length > Protocol.VALUE_MAX) {
            throw invalid("a value must be at most 1024 bytes, not " + value.length);
        }
        return value.clone();
    }

    static int inRange(String what, int number, int least, int most) {
        if (number < least || number > most) {
            throw invalid(what + " must be from " + least + " to " + most + ", not " + number);
        }
        return number;
    }

    private static long roundUp(Duration time) {
        return (time.toNanos() + 999_999) / 1_000_000;
    }
}
