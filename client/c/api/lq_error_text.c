/* Formats the error messages for failed requests. */
#include "lq_error_text.h"

#include "lq_duration.h"
#include "lq_frame.h"
#include "lq_printable.h"
#include "lq_tls_backoff.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* Returns the description of a socket errno. 0 stands for a timeout. */
static const char *error_text(int code)
{
    const char *text = code == 0 ? "no answer" : strerrordesc_np(code);
    return text == NULL ? "unknown error" : text;
}

void lq_error_text_denied(const struct lq_denied *denied, const char *name, char *ret_text,
                          size_t cap)
{
    bool is_cut = denied->key_len > sizeof denied->key;
    char who[128], key[sizeof denied->key + 1];

    lq_printable_copy(who, sizeof who, name, strlen(name));
    lq_printable_copy(key, sizeof key, denied->key, is_cut ? sizeof denied->key : denied->key_len);
    (void)snprintf(ret_text, cap, "%s lacks the right '%s' on '%s%s'",
                   who[0] != '\0' ? who : "this client", denied->is_read ? "see" : "lock", key,
                   is_cut ? "..." : "");
}

void lq_error_text_conflict(const struct lq_conflict *conflict, const char *first,
                            const char *second, char *ret_text, size_t cap)
{
    (void)snprintf(ret_text, cap,
                   "the endpoints lead to two cluster instances: %.75s is in %016" PRIx64
                   ", %.75s is in %016" PRIx64,
                   first, conflict->instances[0], second, conflict->instances[1]);
}

/* Returns the message for a TLS error (see lq_error_text_is_tls). The caller puts the server's name
 * in front of it. */
static const char *tls_text(enum lq_why why)
{
    if (why == LQ_WHY_NO_TLS) {
        return "does not speak TLS: configure a certificate on the server, or unset ca and cert on "
               "the client";
    }
    if (why == LQ_WHY_NEEDS_TLS) {
        return "speaks only TLS: set ca, cert and key on the client";
    }
    return why == LQ_WHY_CERT_WITHDRAWN ? "no longer accepts this client's certificate"
                                        : "and this client do not accept each other's certificates";
}

const char *lq_error_text_limit(const struct lq_operation_outcome *outcome)
{
    switch (outcome->why == LQ_WHY_FULL ? outcome->code : LQ_REASON_NONE) {
    case LQ_REASON_LOCK_QUOTA:
        return "this client's identity has reached its lock quota (lock_quota)";
    case LQ_REASON_MAX_KEYS:
        return "the server has reached its limit on keys (max_keys)";
    case LQ_REASON_MAX_WAITERS_PER_KEY:
        return "the key has reached its limit on waiters (max_waiters_per_key)";
    case LQ_REASON_MAX_WAITERS:
        return "the server has reached its limit on waiters (max_waiters)";
    case LQ_REASON_MAX_STATE_BYTES:
        return "the server has reached its limit on memory (max_state_bytes)";
    case LQ_REASON_MAX_REQUESTS:
        return "the connection has reached its limit on pending requests (max_requests)";
    default:
        return NULL;
    }
}

/* Returns the message for an error that needs no formatting, or NULL for any other error. The
 * switch lists every error, so that the compiler reports a new one that has no message yet. */
static const char *fixed_text(const struct lq_operation_outcome *outcome)
{
    switch (outcome->why) {
    case LQ_WHY_LATE_GRANT:
        return "the grant came too late and was released";
    case LQ_WHY_LEASE_OVER:
        return "the lease expired before the grant could be confirmed";
    case LQ_WHY_CANCELED:
        return "the request was canceled";
    case LQ_WHY_CLIENT_CLOSING:
        return "the client is being closed";
    case LQ_WHY_HELD:
        if (outcome->result == LOQUET_INDETERMINATE) {
            return "the next attempt timed out"; /* an earlier attempt may be the holder */
        }
        return outcome->may_lack_leader
                   ? "the lock is held by another client, or the cluster has no leader"
                   : "the lock is held by another client";
    case LQ_WHY_NOT_HELD:
        return outcome->repeated
                   ? "this token does not hold the lock any more: either its lease expired, or the "
                     "first request released it and the response was lost"
                   : "this token does not hold the lock: it was released, or its lease expired";
    case LQ_WHY_UNCONFIRMED:
        return "no renewal was confirmed in time";
    case LQ_WHY_MAX_WATCHES:
        return "the server has reached its limit on watches, in total or for this client";
    case LQ_WHY_STRAY_RENEWAL:
        return "an unanswered renewal may still arrive and shorten the lease";
    case LQ_WHY_RANGE:
        return "the requested lease exceeds the servers' max_lease setting";
    case LQ_WHY_FEATURE_LEVEL:
        return "the request needs a higher feature level: upgrade all servers, then run 'loquet "
               "cluster raise'";
    case LQ_WHY_NOTHING:
    case LQ_WHY_DIAL:
    case LQ_WHY_EOF:
    case LQ_WHY_BROKEN:
    case LQ_WHY_GARBAGE:
    case LQ_WHY_UNSOLICITED:
    case LQ_WHY_ERROR_FRAME:
    case LQ_WHY_PING_TIMEOUT:
    case LQ_WHY_RESPONSE_TIMEOUT:
    case LQ_WHY_NOT_SENT:
    case LQ_WHY_FULL:
    case LQ_WHY_NO_LEADER:
    case LQ_WHY_STOPPING:
    case LQ_WHY_REFUSED:
    case LQ_WHY_SERVER_TOO_OLD:
    case LQ_WHY_NO_PERMISSION:
    case LQ_WHY_UNTRUSTED:
    case LQ_WHY_TLS_ALERT:
    case LQ_WHY_NO_TLS:
    case LQ_WHY_NEEDS_TLS:
    case LQ_WHY_CERT_WITHDRAWN:
    case LQ_WHY_QUARANTINE:
    case LQ_WHY_TWO_INSTANCES:
    case LQ_WHY_CONNECTION_QUOTA:
    case LQ_WHY_SUPERSEDED:
    case LQ_WHY_SILENT:
        break;
    }
    return NULL;
}

/* Writes the message for a connection that failed. Returns false for any other error. */
static bool describe_connection(const struct lq_operation_outcome *outcome, const char *where,
                                char *ret_text, size_t cap)
{
    const char *error = error_text(outcome->code);

    switch ((int)outcome->why) {
    case LQ_WHY_DIAL:
        (void)snprintf(ret_text, cap, "could not connect to %.200s: %s", where, error);
        return true;
    case LQ_WHY_EOF:
        (void)snprintf(ret_text, cap, "%.200s closed the connection", where);
        return true;
    case LQ_WHY_BROKEN:
        (void)snprintf(ret_text, cap, "lost the connection to %.200s: %s", where, error);
        return true;
    case LQ_WHY_GARBAGE:
    case LQ_WHY_UNSOLICITED:
        (void)snprintf(ret_text, cap, "%.200s does not speak the protocol (is it a Loquet server?)",
                       where);
        return true;
    case LQ_WHY_PING_TIMEOUT:
    case LQ_WHY_RESPONSE_TIMEOUT:
        (void)snprintf(ret_text, cap, "no answer from %.200s", where);
        return true;
    case LQ_WHY_CONNECTION_QUOTA:
        (void)snprintf(ret_text, cap,
                       "%.100s closed the connection: this client's identity has reached its "
                       "connection quota (connection_quota)",
                       where);
        return true;
    case LQ_WHY_NOT_SENT:
        (void)snprintf(ret_text, cap, "timed out connecting to %.200s", where);
        return true;
    default:
        return false;
    }
}

static void describe_busy(const struct lq_operation_outcome *outcome, const char *where,
                          char *ret_text, size_t cap)
{
    const char *limit = lq_error_text_limit(outcome);

    if (limit != NULL) {
        (void)snprintf(ret_text, cap, "%.100s is at a limit: %s", where, limit);
    } else {
        (void)snprintf(ret_text, cap, "%.100s is at a limit on keys, waiters or memory%s", where,
                       outcome->may_lack_leader ? ", or the cluster has no leader" : "");
    }
}

/* Writes the message for an error that stems from a server's response or state, such as having no
 * leader. Does nothing for other errors. */
static void describe_server(const struct lq_operation_outcome *outcome, const char *where,
                            char *ret_text, size_t cap)
{
    switch ((int)outcome->why) {
    case LQ_WHY_ERROR_FRAME:
        (void)snprintf(ret_text, cap, "%.80s responded with error %d: %s", where,
                       outcome->error_code, lq_wire_error_text(outcome->error_code));
        break;
    case LQ_WHY_FULL:
        describe_busy(outcome, where, ret_text, cap);
        break;
    case LQ_WHY_NO_LEADER:
        (void)snprintf(ret_text, cap, "%.200s has no leader", where);
        break;
    case LQ_WHY_STOPPING:
        (void)snprintf(ret_text, cap, "%.200s is shutting down", where);
        break;
    case LQ_WHY_QUARANTINE:
        (void)snprintf(ret_text, cap,
                       "the cluster at %.100s is in quarantine: locks granted before its restore "
                       "or restart may still be held",
                       where);
        break;
    case LQ_WHY_SUPERSEDED:
        (void)snprintf(ret_text, cap,
                       "%.100s reports that the request was duplicated or superseded", where);
        break;
    case LQ_WHY_SILENT:
        (void)snprintf(ret_text, cap,
                       "%.100s removed this client from the queue because it was silent", where);
        break;
    case LQ_WHY_TWO_INSTANCES:
        lq_error_text_conflict(&outcome->conflict, where, "another server", ret_text, cap);
        break;
    case LQ_WHY_REFUSED:
        (void)snprintf(ret_text, cap,
                       "%.100s rejected the request with unknown reason %d (the server is newer "
                       "than this client)",
                       where, outcome->code);
        break;
    case LQ_WHY_SERVER_TOO_OLD:
        (void)snprintf(ret_text, cap, "%.100s is too old for this request: upgrade the server",
                       where);
        break;
    case LQ_WHY_NO_PERMISSION:
        lq_error_text_denied(&outcome->denied, "", ret_text, cap);
        break;
    default:
        break;
    }
}

/* test_client_error_text.c checks that every enum lq_why value has a message. */
void lq_error_text(const struct lq_operation_outcome *outcome, const char *where, char *ret_text,
                   size_t cap)
{
    const char *fixed = fixed_text(outcome);

    ret_text[0] = '\0';
    if (fixed != NULL) {
        (void)snprintf(ret_text, cap, "%s", fixed);
    } else if (lq_error_text_is_tls(outcome)) {
        (void)snprintf(ret_text, cap, "%.100s %s", where, tls_text(outcome->why));
    } else if (!describe_connection(outcome, where, ret_text, cap)) {
        describe_server(outcome, where, ret_text, cap);
    }
    if (outcome->is_abandoned && outcome->result == LOQUET_INDETERMINATE) {
        size_t len = strlen(ret_text);
        (void)snprintf(ret_text + len, cap - len,
                       "; the client is abandoning the unanswered attempt");
    }
}

void lq_error_text_add_interruption(const struct lq_operation_outcome *outcome, const char *where,
                                    char *text, size_t cap)
{
    const struct lq_interruption *earlier = &outcome->interruption;
    const struct lq_operation_outcome failure = {
        .why = earlier->why, .error_code = earlier->error_code, .code = earlier->code};
    char first[sizeof((struct loquet_why *)NULL)->text], last[sizeof first];

    if (earlier->why == LQ_WHY_NOTHING ||
        (earlier->why == outcome->why && earlier->address == outcome->address)) {
        return;
    }
    lq_error_text(&failure, where, first, sizeof first);
    (void)snprintf(last, sizeof last, "%s", text);
    (void)snprintf(text, cap, "the wait was interrupted (%s), and then %s", first, last);
}

void lq_error_text_add_continued(char *text, size_t cap)
{
    static const char suffix[] = "; the release continues in the background";
    size_t len = lq_earlier(strlen(text), cap - sizeof suffix);

    while (len > 0 && ((unsigned char)text[len] & 0xC0) == 0x80) {
        len--; /* do not split a UTF-8 character */
    }
    memcpy(text + len, suffix, sizeof suffix);
}

bool lq_error_text_stall(uint64_t stall_ms, uint32_t lease_ms, char *ret_text, size_t cap)
{
    char duration[LQ_DURATION_TEXT_MAX];

    if (stall_ms == 0 || stall_ms < lease_ms / 10) {
        return false;
    }
    lq_duration_approx(duration, sizeof duration, stall_ms);
    (void)snprintf(ret_text, cap,
                   "this process was blocked for at least %s, so no renewal was confirmed in time",
                   duration);
    return true;
}

bool lq_error_text_is_tls(const struct lq_operation_outcome *outcome)
{
    return lq_tls_backoff_is_refusal(outcome->why) || outcome->why == LQ_WHY_CERT_WITHDRAWN;
}

bool lq_error_text_is_outage(const struct lq_operation_outcome *outcome)
{
    switch (outcome->why) {
    case LQ_WHY_DIAL:
    case LQ_WHY_EOF:
    case LQ_WHY_BROKEN:
    case LQ_WHY_GARBAGE:
    case LQ_WHY_UNSOLICITED:
    case LQ_WHY_ERROR_FRAME:
    case LQ_WHY_PING_TIMEOUT:
    case LQ_WHY_RESPONSE_TIMEOUT:
    case LQ_WHY_NOT_SENT:
    case LQ_WHY_NO_LEADER:
    case LQ_WHY_STOPPING:
    case LQ_WHY_QUARANTINE:
    case LQ_WHY_TWO_INSTANCES:
    case LQ_WHY_REFUSED:
    case LQ_WHY_UNTRUSTED:
    case LQ_WHY_TLS_ALERT:
    case LQ_WHY_NO_TLS:
    case LQ_WHY_NEEDS_TLS:
    case LQ_WHY_CERT_WITHDRAWN:
    case LQ_WHY_CONNECTION_QUOTA:
    case LQ_WHY_SUPERSEDED:
    case LQ_WHY_SILENT:
        return true;
    case LQ_WHY_NOTHING:
    case LQ_WHY_NO_PERMISSION:
    case LQ_WHY_LATE_GRANT:
    case LQ_WHY_LEASE_OVER:
    case LQ_WHY_CANCELED:
    case LQ_WHY_CLIENT_CLOSING:
    case LQ_WHY_HELD:
    case LQ_WHY_FULL:
    case LQ_WHY_NOT_HELD:
    case LQ_WHY_RANGE:
    case LQ_WHY_FEATURE_LEVEL:
    case LQ_WHY_SERVER_TOO_OLD:
    case LQ_WHY_STRAY_RENEWAL:
    case LQ_WHY_MAX_WATCHES:
    case LQ_WHY_UNCONFIRMED:
        return false;
    }
    return false;
}

bool lq_error_text_is_success(enum loquet_result result)
{
    switch (result) {
    case LOQUET_ACQUIRED:
    case LOQUET_RELEASED:
    case LOQUET_RENEWED:
    case LOQUET_ALIVE:
        return true;
    case LOQUET_TIMEOUT:
    case LOQUET_BUSY:
    case LOQUET_NOT_HELD:
    case LOQUET_INDETERMINATE:
    case LOQUET_CLOSED:
    case LOQUET_INVALID:
    case LOQUET_DENIED:
        return false;
    }
    return false;
}
