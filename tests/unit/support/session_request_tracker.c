/* Tracks a test client's pending requests and matches responses to them. */
#include "session_request_tracker.h"

#include "lq_check.h"
#include "lq_key.h"
#include "lq_pool_digest.h"
#include "lq_run_step.h"

#include <stdlib.h>
#include <string.h>

void lq_pending_init(struct lq_pending *pending, const struct lq_rig_client *client)
{
    *pending = (struct lq_pending){.client = client};
}

void lq_pending_done(struct lq_pending *pending)
{
    free(pending->items);
    lq_tracked_watches_done(&pending->watches);
}

const uint8_t *lq_pending_key(const struct lq_pending *pending,
                              const struct lq_pending_request *request)
{
    return pending->client->requests.at + request->key_at;
}

/* ---- Recording pending requests. */

static bool has_key(const struct lq_pending *pending, const struct lq_pending_request *request,
                    const struct lq_frame *frame)
{
    return request->frame.key_len == frame->key_len &&
           memcmp(lq_pending_key(pending, request), frame->key, frame->key_len) == 0;
}

static bool is_acquire_of(const struct lq_pending *pending,
                          const struct lq_pending_request *request, const struct lq_frame *frame)
{
    return request->kind == LQ_OP_ACQUIRE && request->frame.owner == frame->owner &&
           has_key(pending, request, frame);
}

static void record_cancel(struct lq_pending *pending, const struct lq_frame *frame)
{
    for (size_t i = 0; i < pending->n; i++) {
        struct lq_pending_request *request = &pending->items[i];
        if (is_acquire_of(pending, request, frame)) {
            request->may_cancel = true;
            request->must_cancel = !request->has_duplicate;
        }
    }
}

/* Looks for pending acquires with the same owner and key as `request`, which is not in `pending`
 * yet. If there are any, flags them and `request` as duplicates. Each keeps the flag until it
 * completes. */
static void mark_duplicates(struct lq_pending *pending, struct lq_pending_request *request,
                            const uint8_t *key)
{
    struct lq_frame frame = request->frame;
    frame.key = key;
    for (size_t i = 0; i < pending->n && request->kind == LQ_OP_ACQUIRE; i++) {
        struct lq_pending_request *other = &pending->items[i];
        if (is_acquire_of(pending, other, &frame)) {
            other->has_duplicate = request->has_duplicate = true;
            other->must_cancel = false;
            request->lease_ms =
                other->lease_ms < request->lease_ms ? other->lease_ms : request->lease_ms;
            request->limit = other->limit > request->limit ? other->limit : request->limit;
        }
    }
    for (size_t i = 0; i < pending->n && request->has_duplicate; i++) {
        if (is_acquire_of(pending, &pending->items[i], &frame)) {
            pending->items[i].lease_ms = request->lease_ms;
            pending->items[i].limit = request->limit;
        }
    }
}

static bool is_extend(uint8_t op)
{
    return op == LQ_OP_EXTEND || op == LQ_OP_EXTEND_ONLY;
}

static bool is_attempt(uint8_t op)
{
    return op == LQ_OP_CLAIM || op == LQ_OP_POOL || op == LQ_OP_LINK;
}

static bool is_share(uint8_t op)
{
    return op == LQ_OP_SHARE || op == LQ_OP_VALUE || is_attempt(op);
}

static bool needs_level_2(uint8_t op)
{
    return is_share(op) || is_extend(op) || op == LQ_OP_WHO || op == LQ_OP_WATCH ||
           op == LQ_OP_ABANDON || op == LQ_OP_CHECK || op == LQ_OP_DETAILS || op == LQ_OP_RUN;
}

/* Returns the number that identifies the request in a FAILED frame. */
static uint64_t request_id(const struct lq_frame *frame)
{
    if (frame->op == LQ_OP_WHO || frame->op == LQ_OP_DETAILS) {
        return frame->index;
    }
    return frame->op == LQ_OP_ACQUIRE || frame->op == LQ_OP_ABANDON || frame->op == LQ_OP_CHECK ||
                   frame->op == LQ_OP_RUN || is_share(frame->op)
               ? frame->owner
               : frame->token;
}

static bool has_valid_pool(const struct lq_frame *frame)
{
    return frame->pool != 0 && frame->count >= 1 && frame->count <= 64 &&
           frame->count <= frame->limit && frame->has_list <= 1 &&
           (frame->list_len == 0 ||
            (frame->has_list == 1 &&
             lq_pool_list_is_valid(frame->list, frame->list_len, frame->limit, frame->pool)));
}

/* Checks the field ranges that docs/internals/protocol.md specifies. */
static bool is_out_of_range(const struct lq_frame *frame)
{
    bool is_lease = frame->lease_ms >= 1000 && frame->lease_ms <= 86400000;
    if ((is_attempt(frame->op) || frame->op == LQ_OP_ABANDON) &&
        !lq_claim_is_valid(&frame->claim)) {
        return true;
    }
    if (frame->op == LQ_OP_RUN) {
        return !lq_run_step_is_valid(frame->value, frame->value_len, frame->key, frame->key_len);
    }
    if (is_share(frame->op)) {
        return !is_lease || frame->wait_ms > 86400000 || frame->limit == 0 ||
               (frame->op == LQ_OP_POOL && !has_valid_pool(frame)) ||
               (frame->op == LQ_OP_LINK && !lq_key_is_valid(frame->list, frame->list_len));
    }
    return (is_extend(frame->op) && !is_lease && frame->lease_ms != 0) || frame->index > 999 ||
           frame->kind > 1;
}

static void record_request(struct lq_pending *pending, const struct lq_frame *frame,
                           uint64_t now_ms, uint64_t order)
{
    struct lq_pending_request request = {
        .frame = *frame,
        .key_at = (size_t)(frame->key - pending->client->requests.at),
        .order = order,
        .at_ms = now_ms,
        .kind = is_share(frame->op)    ? LQ_OP_ACQUIRE
                : is_extend(frame->op) ? LQ_OP_RENEW
                                       : frame->op,
        .is_invalid = is_out_of_range(frame),
        .wait_ms = frame->wait_ms + 1000 * (uint32_t)frame->wait_s,
        .lease_ms = frame->lease_ms + 1000 * (uint32_t)frame->lease_s,
        .limit = is_share(frame->op) ? frame->limit : 1};
    pending->supports_instance |= frame->op == LQ_OP_PING && frame->owner == LQ_PROBE_3_NONCE;
    pending->has_probed |=
        pending->supports_instance || (frame->op == LQ_OP_PING && frame->owner == LQ_PROBE_NONCE);
    pending->supports_failed |= pending->has_probed || needs_level_2(frame->op);
    pending->has_claimed |= is_attempt(frame->op);
    if (frame->op == LQ_OP_CANCEL) {
        record_cancel(pending, frame);
        return;
    }
    if (frame->op == LQ_OP_WATCH || frame->op == LQ_OP_UNWATCH) {
        lq_tracked_watches_request(&pending->watches, frame);
        return;
    }
    if (frame->op == LQ_OP_INFO) {
        return;
    }
    if (pending->n == pending->cap) {
        pending->cap = 2 * pending->cap + 16;
        pending->items = reallocarray(pending->items, pending->cap, sizeof *pending->items);
        LQ_CHECK(pending->items != NULL);
    }
    mark_duplicates(pending, &request, frame->key);
    pending->items[pending->n++] = request;
}

void lq_pending_read(struct lq_pending *pending, uint64_t now_ms, uint64_t *last_order,
                     struct lq_grants *grants)
{
    const struct lq_rig_client *client = pending->client;
    struct lq_frame frame;
    size_t used;
    while (pending->fault == 0) {
        switch (lq_request_decode(client->requests.at + pending->n_read,
                                  client->arrived - pending->n_read, &frame, &used)) {
        case LQ_DECODED_MORE:
            return;
        case LQ_DECODED_BAD:
            pending->fault = frame.code;
            return;
        case LQ_DECODED_FRAME:
            record_request(pending, &frame, now_ms, ++*last_order);
            if (lq_claim_is_valid(&frame.claim)) {
                frame.claim.attempt -= frame.op != LQ_OP_ABANDON;
                lq_grants_give_up(grants, &frame.claim);
            }
            grants->has_pools |= frame.pool != 0;
            pending->n_read += used;
        }
    }
}

/* ---- Matching responses to pending requests. */

/* Returns true if the FAILED frame `answer` matches `request`.
 *
 * If two acquires have the same owner and key, an earlier response may have been attributed to the
 * wrong acquire. For such duplicates, it does not matter whether the FAILED frame names the opcode
 * ACQUIRE, SHARE or VALUE. */
static bool is_failed(const struct lq_pending_request *request, const struct lq_frame *answer)
{
    bool is_acquire = answer->failed_op == LQ_OP_ACQUIRE || is_share(answer->failed_op);
    if (request->kind == LQ_OP_ABANDON && !request->is_invalid) {
        return false; /* several abandons may have one owner */
    }
    if ((request->kind == LQ_OP_DETAILS || request->kind == LQ_OP_RUN) &&
        request->is_invalid != (answer->code == LQ_REASON_RANGE)) {
        return false; /* several queries may have one index, and several runs one owner */
    }
    return (request->frame.op == answer->failed_op || (request->has_duplicate && is_acquire)) &&
           request_id(&request->frame) == answer->owner;
}

static bool is_answer_to(const struct lq_pending *pending, const struct lq_pending_request *request,
                         const struct lq_frame *answer)
{
    uint8_t kind = request->kind;
    switch ((enum lq_op)answer->op) {
    case LQ_OP_ACQUIRE:
    case LQ_OP_SLOT:
    case LQ_OP_POOL:
    case LQ_OP_MISMATCH:
    case LQ_OP_TIMEOUT:
    case LQ_OP_BUSY:
        return kind == LQ_OP_ACQUIRE && request->frame.owner == answer->owner &&
               has_key(pending, request, answer);
    case LQ_OP_RELEASE:
    case LQ_OP_RENEW:
    case LQ_OP_EXTEND_ONLY:
    case LQ_OP_NOT_HELD: /* matches the oldest request for the token; see lq_pending_take */
        return (kind == LQ_OP_RELEASE || kind == LQ_OP_RENEW) &&
               request->frame.token == answer->token && has_key(pending, request, answer);
    case LQ_OP_ABANDON:
    case LQ_OP_CHECK:
    case LQ_OP_RUN:
        return kind == answer->op && request->frame.owner == answer->owner &&
               has_key(pending, request, answer) && !request->is_invalid;
    case LQ_OP_PING:
        return kind == LQ_OP_PING && request->frame.owner == answer->owner;
    case LQ_OP_FAILED:
        return is_failed(request, answer) && has_key(pending, request, answer);
    case LQ_OP_WHO:
    case LQ_OP_DETAILS:
        return kind == answer->op && request->frame.index == answer->index &&
               !request->is_invalid && has_key(pending, request, answer);
    case LQ_OP_CANCEL:
    case LQ_OP_ERROR:
    case LQ_OP_INFO:
    case LQ_OP_SHARE:
    case LQ_OP_VALUE:
    case LQ_OP_CLAIM:
    case LQ_OP_LINK:
    case LQ_OP_EXTEND:
    case LQ_OP_INSTANCE:
    case LQ_OP_WATCH:
    case LQ_OP_UNWATCH:
        break;
    }
    return false;
}

uint64_t lq_pending_deadline_ms(const struct lq_pending_request *request)
{
    return request->at_ms + request->wait_ms + 1;
}

bool lq_pending_is_immediate(const struct lq_pending_request *request)
{
    return request->kind != LQ_OP_ACQUIRE || request->wait_ms == 0 || request->is_invalid;
}

static bool may_time_out(const struct lq_pending *pending, const struct lq_pending_request *request,
                         uint64_t now_ms)
{
    return request->wait_ms == 0 || request->has_duplicate || request->may_cancel ||
           pending->client->is_eof_delivered || now_ms >= lq_pending_deadline_ms(request);
}

bool lq_pending_take(struct lq_pending *pending, const struct lq_frame *answer, uint64_t now_ms,
                     struct lq_pending_request *ret_request)
{
    for (size_t i = 0; i < pending->n; i++) {
        struct lq_pending_request *request = &pending->items[i];
        if (!is_answer_to(pending, request, answer) ||
            (answer->op == LQ_OP_TIMEOUT && !may_time_out(pending, request, now_ms))) {
            continue;
        }
        *ret_request = *request;
        pending->n--;
        memmove(request, request + 1, (pending->n - i) * sizeof *request);
        return true;
    }
    return false;
}
