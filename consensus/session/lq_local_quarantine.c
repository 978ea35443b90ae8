/* The standalone backend's quarantine.
 *
 * A restart loses all locks, but their holders may still be running. The server therefore starts
 * with a quarantine that lasts as long as the longest lease in use. During the quarantine, any
 * key may be held by an unknown client. Acquires that are willing to wait are set aside in arrival
 * order, and get no sequence number yet. They are applied when the quarantine ends. The original
 * protocol cannot report a quarantine, so its clients get TIMEOUT and NOT_HELD instead. */
#include "lq_local_impl.h"

#include "lq_frame.h"
#include "lq_holder_name.h"
#include "lq_identity_usage.h"
#include "lq_limits.h"

/* Returns true if the requested lease exceeds max_lease. The lock table checks this too, but only
 * when it applies the request. During a quarantine, the client would have to wait until the
 * quarantine ends to get that error. */
static bool is_too_long(const struct lq_local *local, const struct lq_request *request)
{
    uint64_t max_ms = local->stamp.limits.lease_ms;
    return max_ms != 0 && request->lease_ms > max_ms;
}

static bool is_at_quota(const struct lq_local *local, const struct lq_command *acquire)
{
    size_t len = lq_name_known_len(acquire->name, acquire->name_len);
    return len > 0 &&
           lq_quota_is_reached(&local->stamp.limits.lock_quota, acquire->name, len,
                               lq_table_identity_locks(local->table, acquire->name, len));
}

static uint64_t bytes_of(const struct lq_request *request)
{
    return lq_waiter_bytes(request->key_len) + 2 * (uint64_t)request->value_len;
}

static bool has_room(const struct lq_local *local, const struct lq_request *request)
{
    return lq_table_counts(local->table).state_bytes + local->held_bytes + bytes_of(request) <=
           local->stamp.limits.state_bytes;
}

/* An acquire that is held back counts as a waiter, toward the lock quota, max_waiters and
 * max_state_bytes. */
void lq_local_hold_back(struct lq_local *local, struct lq_request *request)
{
    struct lq_command acquire = lq_request_command(request);
    if (is_too_long(local, request)) {
        lq_local_answer(local, request, LQ_ANSWER_TOO_LONG, 0);
    } else if (request->wait_ms == 0) {
        lq_local_answer(local, request, LQ_ANSWER_WITHDRAWN, LQ_REASON_QUARANTINE);
    } else if (is_at_quota(local, &acquire)) {
        lq_local_answer(local, request, LQ_ANSWER_BUSY, LQ_REASON_LOCK_QUOTA);
    } else if (local->n_held >= local->stamp.limits.waiters) {
        lq_local_answer(local, request, LQ_ANSWER_BUSY, LQ_REASON_MAX_WAITERS);
    } else if (!has_room(local, request)) {
        lq_local_answer(local, request, LQ_ANSWER_BUSY, LQ_REASON_MAX_STATE_BYTES);
    } else {
        request->backend_state = LQ_LOCAL_HELD;
        request->was_queued = true;
        lq_list_append(&local->held, &request->in_held);
        local->n_held++;
        local->held_bytes += bytes_of(request);
        lq_table_count_waiter(local->table, acquire.name, acquire.name_len);
        lq_local_answer(local, request, LQ_ANSWER_OPEN, 0);
    }
}

/* A holder of the previous run may work until its lease ends, and NOT_HELD would stop it at once.
 * Token 0 is never issued: clients renew it to test a lease length before they start to wait. */
bool lq_local_must_refuse(const struct lq_local *local, const struct lq_request *request)
{
    bool may_hold = request->token != 0 && local->backend.now_ms < local->quarantine_end_ms;
    return request->op == LQ_OP_WHO || request->op == LQ_OP_RUN ||
           (request->op == LQ_OP_RENEW && may_hold && !request->has_invalid_lease &&
            lq_request_supports_failed(request));
}

struct lq_request *lq_local_take_held(struct lq_local *local, struct lq_list *member)
{
    struct lq_request *request = LQ_CONTAINER(member, struct lq_request, in_held);
    struct lq_command acquire = lq_request_command(request);
    lq_list_remove(member);
    local->n_held--;
    local->held_bytes -= bytes_of(request);
    lq_table_uncount_waiter(local->table, acquire.name, acquire.name_len);
    return request;
}
