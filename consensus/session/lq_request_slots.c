/* What a request needs for a pool: its list, the slots of its grant, and the text of a mismatch.
 *
 * A list is up to 16 KiB, so it is stored apart from its request. It is dropped as soon as the lock
 * table has seen it, and until then it counts toward LQ_PENDING_LISTS_BYTES. The previous key of a link
 * is kept in the same way. */
#include "lq_request.h"

#include "lq_session_hub_impl.h"
#include "lq_table_pools.h"

#include <string.h>

/* ---- Lists. */

bool lq_session_charge_list(struct lq_session *session, size_t len)
{
    if (session->hub->list_bytes + len > LQ_PENDING_LISTS_BYTES ||
        session->identity->list_bytes + len > LQ_PENDING_LISTS_BYTES_PER_IDENTITY) {
        return false;
    }
    session->hub->list_bytes += (uint32_t)len;
    session->identity->list_bytes += (uint32_t)len;
    return true;
}

void lq_request_drop_list(struct lq_request *request)
{
    struct lq_session *session = request->session;
    if (request->list_len == 0) {
        return;
    }
    if (session != NULL) {
        session->hub->list_bytes -= request->list_len;
        session->identity->list_bytes -= request->list_len;
    }
    lq_free(request->list);
    request->list = NULL;
    request->list_len = 0;
}

/* ---- Slots. Each is stored as in the response, and is 0 until it arrives. */

static uint16_t slot_at(const struct lq_request *request, size_t index)
{
    const uint8_t *bytes = request->key + lq_request_slots_at(request) + 2 * index;
    return (uint16_t)(bytes[0] << 8 | bytes[1]);
}

void lq_request_set_slot(struct lq_request *request, uint32_t index, uint16_t slot)
{
    if (index < request->count) {
        uint8_t *bytes = request->key + lq_request_slots_at(request) + 2 * (size_t)index;
        bytes[0] = (uint8_t)(slot >> 8);
        bytes[1] = (uint8_t)slot;
    }
}

bool lq_request_has_all_slots(const struct lq_request *request)
{
    for (size_t i = 1; i < request->count; i++) {
        if (slot_at(request, i) <= slot_at(request, i - 1)) {
            return false;
        }
    }
    return true;
}

void lq_request_put_slots(const struct lq_request *request, uint64_t token)
{
    bool has_count = request->frame_op == LQ_OP_POOL;
    lq_session_put(request->session,
                   &(struct lq_frame){.op = has_count ? LQ_OP_POOL : LQ_OP_SLOT,
                                      .token = token,
                                      .owner = request->owner,
                                      .slot = slot_at(request, 0),
                                      .slots = request->key + lq_request_slots_at(request),
                                      .slots_len = (uint16_t)(2 * request->count),
                                      .key = request->key,
                                      .key_len = request->key_len});
}

/* ---- Mismatches. */

bool lq_request_needs_mismatch(const struct lq_request *request, const struct lq_outcome *outcome)
{
    return outcome->kind == LQ_OUTCOME_BUSY
               ? outcome->cause == LQ_REASON_OTHER_POOL && request->frame_op == LQ_OP_POOL
               : outcome->kind == LQ_OUTCOME_RESERVATION &&
                     outcome->cause == LQ_RESERVATION_OTHER_POOL;
}

void lq_request_fill_mismatch(struct lq_request *request, const struct lq_table *table)
{
    struct lq_command command = lq_request_command(request);
    char *text = lq_malloc(LQ_MISMATCH_TEXT_MAX + 1);
    text[lq_table_explain_mismatch(table, &command, text)] = '\0';
    lq_request_drop_list(request);
    request->mismatch = text;
}

/* The text may name items and reservations, because the permission `lock` implies `see`. */
void lq_request_put_mismatch(const struct lq_request *request)
{
    const char *text = request->mismatch;
    lq_session_put(request->session, &(struct lq_frame){.op = LQ_OP_MISMATCH,
                                                        .owner = request->owner,
                                                        .text = (const uint8_t *)text,
                                                        .text_len = (uint16_t)strlen(text),
                                                        .key = request->key,
                                                        .key_len = request->key_len});
}
