/* Writes the history of requests and responses for the history checker. A request is timestamped
 * before its call, and a response after the call returns. */
#include "threaded_workload.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* The maximum error of a computed lease expiry or wait deadline. */
#define INEXACT_MS 5

/* If an acquire returns less than this long after its deadline, assume that a grant arrived but was
 * too late. An acquire that gets no response at all returns much later, 1.25 s after the deadline.
 */
#define LATE_GRANT_MS 500

uint64_t lq_user_now(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static uint64_t monotonic(const struct lq_user *user, uint64_t boottime_ms)
{
    return (uint64_t)((int64_t)(boottime_ms * 1000000) + user->all->offset_ns);
}

/* Returns the lease's expiry on the loquet_now_ms clock, up to 4 ms early, or 0 if there is none.
 * The library reports only 90% of the remaining time, as a margin for a slow clock. This function
 * removes the margin, assuming that the test machine's clock is accurate. */
static uint64_t lease_end(const struct loquet_ticket *ticket)
{
    uint64_t now_ms, ends_ms;
    do {
        now_ms = loquet_now_ms();
        ends_ms = loquet_ticket_ends_ms(ticket);
    } while (loquet_now_ms() != now_ms);
    return ends_ms == 0 ? 0 : now_ms + (ends_ms - now_ms) * 10 / 9;
}

/* Writes one event. `rest` starts with a comma. A single output call keeps lines from different
 * threads from interleaving. */
__attribute__((format(printf, 4, 5))) static void put(struct lq_user *user, uint64_t t,
                                                      const char *kind, const char *rest, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, rest);
    (void)vsnprintf(text, sizeof text, rest, arguments);
    va_end(arguments);
    (void)fprintf(user->all->history, "{\"t\":%" PRIu64 ",\"e\":\"%s\",\"conn\":%u%s}\n", t, kind,
                  user->conn, text);
}

void lq_record_open(struct lq_user *user)
{
    static unsigned last_conn;
    user->conn = __atomic_add_fetch(&last_conn, 1, __ATOMIC_RELAXED);
    put(user, lq_user_now(), "open", ",\"client\":%u,\"node\":0", user->number);
}

void lq_record_close(struct lq_user *user, const char *why)
{
    put(user, lq_user_now(), "close", ",\"why\":\"%s\"", why);
    lq_record_open(user);
}

static void fail(const char *call, enum loquet_result result, const struct loquet_why *why)
{
    (void)fprintf(stderr, "%s: %s: %s\n", call, loquet_result_text(result), why->text);
    exit(1);
}

/* Returns whether the acquire returned just after its deadline. Such an acquire can be
 * indeterminate even without an injected fault. If its grant arrives late, the library releases the
 * lock and reports an indeterminate result. */
static bool is_at_deadline(const struct lq_user *user, uint32_t wait_ms)
{
    uint64_t waited_ms = (lq_user_now() - user->asked) / 1000000;
    return wait_ms > 0 && waited_ms + INEXACT_MS >= wait_ms && waited_ms < wait_ms + LATE_GRANT_MS;
}

enum loquet_result lq_record_acquire(struct lq_user *user, uint32_t wait_ms,
                                     struct loquet_cancel *cancel)
{
    struct loquet_request request = {
        .key = user->key, .wait_ms = wait_ms, .lease_s = user->lease_s, .cancel = cancel};
    uint64_t owner = ((uint64_t)user->number << 40) + ++user->n_owners;
    struct loquet_why why;
    enum loquet_result result;

    user->asked = lq_user_now();
    put(user, user->asked, "send",
        ",\"op\":\"S\",\"key\":\"%s\",\"owner\":%" PRIu64
        ",\"wait_ms\":%u,\"lease_ms\":%u,\"limit\":1",
        user->key, owner, wait_ms, 1000 * user->lease_s);
    /* The acquire may be canceled at any moment, so record the CANCEL (C) as sent now. */
    if (cancel != NULL) {
        put(user, lq_user_now(), "send", ",\"op\":\"C\",\"key\":\"%s\",\"owner\":%" PRIu64,
            user->key, owner);
    }
    result = loquet_acquire(user->all->client, &request, &user->ticket, &why);
    switch (result) {
    case LOQUET_ACQUIRED:
        user->token = loquet_ticket_token(user->ticket);
        user->ends_ms = lease_end(user->ticket);
        put(user, lq_user_now(), "recv",
            ",\"op\":\"A\",\"key\":\"%s\",\"owner\":%" PRIu64 ",\"token\":%" PRIu64
            ",\"until\":%" PRIu64,
            user->key, owner, user->token, monotonic(user, user->ends_ms));
        break;
    case LOQUET_TIMEOUT:
    case LOQUET_BUSY:
    case LOQUET_CLOSED: /* no server was reachable, so the lock was definitely not granted */
        put(user, lq_user_now(), "recv", ",\"op\":\"%s\",\"key\":\"%s\",\"owner\":%" PRIu64,
            result == LOQUET_TIMEOUT ? "T" : "B", user->key, owner);
        break;
    /* This can happen without an injected fault, if the grant raced with the cancellation. */
    case LOQUET_INDETERMINATE:
        lq_record_close(user, cancel != NULL || is_at_deadline(user, wait_ms) ? "own" : "unknown");
        break;
    case LOQUET_DENIED:
    case LOQUET_INVALID:
    case LOQUET_RELEASED:
    case LOQUET_RENEWED:
    case LOQUET_NOT_HELD:
    case LOQUET_ALIVE:
        fail("acquire", result, &why);
    }
    return result;
}

static void put_touch(struct lq_user *user, uint64_t t, const char *kind, const char *op)
{
    put(user, t, kind,
        ",\"op\":\"%s\",\"key\":\"%s\",\"token\":%" PRIu64 ",\"lease\":%u,\"until\":%" PRIu64, op,
        user->key, user->token, user->lease_s, monotonic(user, user->ends_ms));
}

/* Records the result of a release or renewal. `op` is the response to record on success. */
static void put_touched(struct lq_user *user, enum loquet_result result, const char *op,
                        const struct loquet_why *why)
{
    if (result == LOQUET_RELEASED || result == LOQUET_RENEWED) {
        put_touch(user, lq_user_now(), "recv", op);
    } else if (result == LOQUET_NOT_HELD && *op != 'R') {
        put_touch(user, lq_user_now(), "recv", "N");
    } else if (result == LOQUET_NOT_HELD || result == LOQUET_INDETERMINATE ||
               result == LOQUET_CLOSED) {
        /* A resent release gets NOT_HELD if its first copy took effect. The lock is then no longer
         * held, but the time of the release is unknown. */
        lq_record_close(user, "unknown");
    } else {
        fail(op, result, why);
    }
}

enum loquet_result lq_record_release(struct lq_user *user, struct loquet_ticket *ticket)
{
    struct loquet_why why;
    enum loquet_result result;

    put_touch(user, lq_user_now(), "send", "R");
    result = loquet_release(ticket, &why);
    put_touched(user, result, "R", &why);
    return result;
}

enum loquet_result lq_record_renew(struct lq_user *user)
{
    struct loquet_why why;
    enum loquet_result result;

    put_touch(user, lq_user_now(), "send", "K");
    result = loquet_renew(user->ticket, user->lease_s, &why);
    user->ends_ms = lease_end(user->ticket);
    put_touched(user, result, "K", &why);
    return result;
}

/* Returns the time at which the library sent the latest confirmed renewal. That time is computed as
 * the lease's expiry minus 98% of its length. Rounding could give a time before the acquire was
 * sent. In that case, returns the acquire's send time. */
static uint64_t renewal_sent(const struct lq_user *user)
{
    uint64_t sent = monotonic(user, user->ends_ms - (uint64_t)user->lease_s * 980 - INEXACT_MS);
    return sent > user->asked ? sent : user->asked;
}

void lq_record_auto_renewal(struct lq_user *user)
{
    uint64_t ends_ms = lease_end(user->ticket);
    if (ends_ms > user->ends_ms + INEXACT_MS) { /* a smaller change is only rounding error */
        user->ends_ms = ends_ms;
        put_touch(user, renewal_sent(user), "send", "K");
        put_touch(user, lq_user_now(), "recv", "K");
    }
}

/* Records in the history that a renewal was sent but not answered. The renewal may still be in
 * transit, or the server may have executed it. */
static void put_open_renewal(struct lq_user *user)
{
    put_touch(user, renewal_sent(user), "send", "K");
}

void lq_record_loss(struct lq_user *user)
{
    put_open_renewal(user);
    if (user->loss == LOQUET_LOSS_CERTAIN) {
        put_touch(user, lq_user_now(), "recv", "N");
    } else {
        lq_record_close(user, "lost");
    }
}

void lq_record_abandon(struct lq_user *user)
{
    put_open_renewal(user);
    lq_record_close(user, "own");
}
