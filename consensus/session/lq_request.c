/* Creates requests from frames and converts them into commands. ACQUIRE, SHARE, VALUE and CLAIM become one kind
 * of request, as do RENEW, EXTEND and EXTEND_ONLY; `frame_op` keeps the original opcode. */
#include "lq_request.h"

#include "lq_check.h"
#include "lq_feature_level.h"
#include "lq_limits.h"
#include "lq_mem.h"
#include "lq_planted_faults.h"
#include "lq_session_hub_impl.h"
#include "lq_table.h"

#include <string.h>

/* ---- Creating a request from a frame. */

/* Returns true if the numeric fields of `frame` are within the protocol's ranges. The lock table
 * checks the configured limits later. */
static bool is_in_range(const struct lq_frame *frame)
{
    bool is_lease = frame->lease_ms >= LQ_LEASE_MIN_MS && frame->lease_ms <= LQ_LEASE_MAX_MS;
    bool is_acquire = is_lease && frame->wait_ms <= LQ_WAIT_MAX_MS && frame->limit > 0;
    switch (frame->op) {
    case LQ_OP_SHARE:
    case LQ_OP_VALUE:
        return is_acquire;
    case LQ_OP_CLAIM:
        return is_acquire && lq_claim_is_valid(&frame->claim);
    case LQ_OP_ABANDON:
        return lq_claim_is_valid(&frame->claim);
    case LQ_OP_EXTEND:
    case LQ_OP_EXTEND_ONLY:
        return is_lease || frame->lease_ms == 0;
    case LQ_OP_WHO:
        return frame->index <= LQ_HOLDER_INDEX_MAX;
    case LQ_OP_WATCH:
        return frame->mode <= LQ_WATCH_ONCE;
    default:
        return true;
    }
}

enum lq_wire_reason lq_request_validate(const struct lq_frame *frame, uint8_t level)
{
    if (level < lq_op_level(frame->op)) {
        return LQ_REASON_LEVEL;
    }
    return is_in_range(frame) || lq_op_renews_in_ms(frame->op) ? LQ_REASON_NONE : LQ_REASON_RANGE;
}

/* Returns the pool of the smallest size class that fits a key and a value. */
static struct lq_pool *pool_for(struct lq_hub *hub, size_t key_len, size_t value_len)
{
    for (int i = 0; i < REQUEST_SIZES - 1; i++) {
        if (offsetof(struct lq_request, key) + key_len + value_len <= hub->requests[i].size) {
            return &hub->requests[i];
        }
    }
    return &hub->requests[REQUEST_SIZES - 1];
}

static uint8_t kind_of(uint8_t op)
{
    if (op == LQ_OP_WATCH || op == LQ_OP_CHECK) {
        return LQ_OP_WHO; /* each reads the table when its command is applied; see lq_watch.h */
    }
    return lq_op_is_acquire(op) ? LQ_OP_ACQUIRE : lq_op_renews_in_ms(op) ? LQ_OP_RENEW : op;
}

struct lq_request *lq_request_new(struct lq_hub *hub, const struct lq_frame *frame,
                                  struct lq_caller *caller)
{
    struct lq_request *request = lq_pool_get(pool_for(hub, frame->key_len, frame->value_len));
    /* A frame has its durations in either seconds or milliseconds; the other field is 0. */
    *request = (struct lq_request){.op = kind_of(frame->op),
                                   .frame_op = frame->op,
                                   .has_invalid_lease =
                                       lq_op_renews_in_ms(frame->op) && !is_in_range(frame),
                                   .limit = frame->limit == 0 ? 1 : frame->limit,
                                   .index = frame->index,
                                   .value_len = frame->value_len,
                                   .wait_ms = frame->wait_ms + 1000 * (uint32_t)frame->wait_s,
                                   .lease_ms = frame->lease_ms + 1000 * (uint32_t)frame->lease_s,
                                   .key_len = frame->key_len,
                                   .owner = frame->owner,
                                   .token = frame->token,
                                   .pool = frame->pool,
                                   .claim = frame->claim,
                                   .caller = lq_caller_hold(caller)};
    lq_deadline_init(&request->wait);
    lq_list_init(&request->in_session);
    lq_list_init(&request->same_owner);
    lq_list_init(&request->in_held);
    memcpy(request->key, frame->key, frame->key_len);
    if (frame->value_len > 0) {
        memcpy(request->key + frame->key_len, frame->value, frame->value_len);
    }
    return request;
}

void lq_request_free(struct lq_hub *hub, struct lq_request *request)
{
    if (request->found != NULL) {
        lq_free(request->found);
    }
    lq_force_release_drop(request->force);
    lq_caller_drop(request->caller);
    lq_pool_put(pool_for(hub, request->key_len, request->value_len), request);
}

/* ---- Converting a request into a command. */

/* An invalid renewal is submitted as a read-only query, so that its rejection stays in order with
 * the other responses for the same token. */
static uint8_t command_type(const struct lq_request *request)
{
    switch (request->op) {
    case LQ_OP_ACQUIRE:
        return LQ_COMMAND_ACQUIRE;
    case LQ_OP_RELEASE:
        return request->force == NULL ? LQ_COMMAND_RELEASE : LQ_COMMAND_FORCE_RELEASE;
    case LQ_OP_RENEW:
        return request->has_invalid_lease ? LQ_COMMAND_WHO : lq_request_renewal_type(request);
    case LQ_OP_WHO:
        return LQ_COMMAND_WHO;
    case LQ_OP_ABANDON:
        return LQ_COMMAND_ABANDON;
    default:
        LQ_BUG("request has no corresponding command");
        return 0;
    }
}

struct lq_command lq_request_command(const struct lq_request *request)
{
    const struct lq_caller *caller = request->op == LQ_OP_WHO ? NULL : request->caller;
    const struct lq_force_release *force = request->force;
    bool has_value = request->op == LQ_OP_ACQUIRE && request->value_len > 0;
    return (struct lq_command){
        .type = command_type(request),
        .name_len = caller == NULL ? 0 : caller->len,
        .name = caller == NULL ? NULL : caller->name,
        .reason_len = force == NULL ? 0 : force->reason_len,
        .reason = force == NULL ? NULL : force->reason,
        .value_len = has_value ? request->value_len : 0,
        .value = has_value ? request->key + request->key_len : NULL,
        .wait_ms = request->wait_ms,
        .lease_ms = request->lease_ms,
        .limit = request->op == LQ_OP_ACQUIRE ? request->limit : 0,
        .index = request->index,
        .key_len = request->key_len,
        .owner = request->owner,
        .token = request->token,
        .pool = request->op == LQ_OP_ACQUIRE ? request->pool : 0,
        .claim = request->op == LQ_OP_RELEASE ? (struct lq_claim){.attempt = 0} : request->claim,
        .key = request->key};
}

struct lq_command lq_request_cancel_command(const struct lq_request *request)
{
    bool suspends = request->keeps_position && lq_claim_is_set(&request->claim) &&
                    !LQ_PLANTED(LQ_PLANT_NEVER_SUSPENDS);
    return (struct lq_command){.type = suspends ? LQ_COMMAND_SUSPEND : LQ_COMMAND_CANCEL,
                               .target = request->seq};
}

/* ---- WHO results. */

static void fill_check(struct lq_request *request, const struct lq_table *table)
{
    struct lq_holder holder;
    request->found = lq_malloc(sizeof *request->found);
    *request->found = (struct lq_who_result){.slot = LQ_NO_SLOT};
    if (lq_table_grant(table, request->key, request->key_len, request->token, &holder)) {
        request->found->n_holders = 1;
        request->found->slot = holder.slot;
        request->found->left_ms =
            lq_deadline_left_ms(holder.end_ms, lq_table_counts(table).time_ms);
    }
}

void lq_request_fill_holder(struct lq_request *request, const struct lq_table *table)
{
    uint64_t now_ms = lq_table_counts(table).time_ms;
    struct lq_holder holder = {0};
    struct lq_who_result *found;
    bool exists;
    if (request->frame_op == LQ_OP_WATCH) {
        return; /* its event is read later, at the end of a log entry */
    }
    if (request->frame_op == LQ_OP_CHECK) {
        fill_check(request, table);
        return;
    }
    exists = lq_table_holder(table, request->key, request->key_len, request->index, &holder);
    /* No holder has this index. Query the first holder, only to get the numbers of holders and
     * waiters. */
    if (!exists && request->index > 0) {
        (void)lq_table_holder(table, request->key, request->key_len, 0, &holder);
    }
    found = lq_malloc(sizeof *found + holder.name_len);
    *found = (struct lq_who_result){.n_holders = holder.n_holders, .n_waiters = holder.n_waiters};
    if (exists) {
        bool is_known = holder.granted_ms != LQ_NEVER;
        found->limit = holder.limit;
        found->held_ms = is_known ? now_ms - holder.granted_ms : LQ_HELD_UNKNOWN;
        found->left_ms = lq_deadline_left_ms(holder.end_ms, now_ms);
        found->name_len = holder.name_len;
        if (holder.name_len > 0) {
            memcpy(found->name, holder.name, holder.name_len);
        }
    }
    request->found = found;
}
