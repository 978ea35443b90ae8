/* Decodes what a node sends to a simulated client, and matches responses to their requests. */
#include "lq_frame.h"
#include "lq_heap.h"
#include "sim_client_key_names.h"
#include "sim_client_link.h"

#include <inttypes.h>
#include <string.h>

static bool is_response_to(const struct sim_pending *request, const struct lq_frame *frame,
                           uint32_t key)
{
    if (frame->op == LQ_OP_FAILED) {
        return sim_pending_frame_op(request) == frame->failed_op && request->key == key &&
               frame->owner == (request->op == LQ_OP_WHO ? request->index
                                : request->owner != 0    ? request->owner
                                                         : request->token);
    }
    switch (request->op) {
    case LQ_OP_ACQUIRE:
        return (lq_op_is_grant(frame->op) || frame->op == LQ_OP_TIMEOUT ||
                frame->op == LQ_OP_BUSY) &&
               request->owner == frame->owner && request->key == key;
    case LQ_OP_PING:
        return frame->op == LQ_OP_PING && request->owner == frame->owner;
    case LQ_OP_ABANDON:
    case LQ_OP_CHECK:
        return frame->op == request->op && request->owner == frame->owner && request->key == key;
    case LQ_OP_WHO:
        return frame->op == sim_pending_frame_op(request) && request->index == frame->index &&
               request->key == key;
    default: /* releases and renewals of the same token get their responses in order */
        return (frame->op == LQ_OP_RELEASE || frame->op == LQ_OP_RENEW ||
                frame->op == LQ_OP_EXTEND_ONLY || frame->op == LQ_OP_NOT_HELD) &&
               request->token == frame->token && request->key == key;
    }
}

/* Reports all outstanding requests to the checker as failed, after an ERROR frame. That frame
 * guarantees that unanswered requests have not taken effect and never will. */
static void end_pending(struct sim_link *link)
{
    while (link->n_pending > 0 && !sim_has_failed(link->sim)) {
        struct sim_pending request = link->pending[--link->n_pending];
        if (request.op == LQ_OP_PING) {
            sim_checks_unanswered(link->checks, request.id);
        } else {
            sim_checks_response(link->checks, request.id, LQ_OP_FAILED, 0);
        }
    }
}

/* Checks an ERROR frame, which is legitimate in three cases:
 * - The client provoked it.
 * - The node is stopping.
 * - The node has no leader, and the client never announced that it supports FAILED responses. */
static void on_error(struct sim_link *link, const struct lq_frame *frame)
{
    bool is_fair = frame->code == LQ_WIRE_SHUTTING_DOWN ||
                   (frame->code == LQ_WIRE_NO_LEADER && !link->has_probed);
    if (!is_fair && !link->is_closing) {
        sim_fail(link->sim, "frames: node %u sent ERROR %u to a well-behaved client", link->node,
                 frame->code);
    }
    link->is_closing = true;
    end_pending(link);
}

static void on_instance(struct sim_link *link, uint64_t instance)
{
    if (!link->has_probed_3) {
        sim_fail(link->sim, "frames: node %u sent INSTANCE to a client without the level 3 probe",
                 link->node);
    } else if (link->instance != 0 && instance == 0) {
        sim_fail(link->sim, "instance: node %u reset its instance id to 0", link->node);
    }
    link->has_instance = true;
    link->instance = instance;
    sim_checks_instance(link->checks, link->node, instance);
}

static void check_level(struct sim_link *link, uint8_t level)
{
    if (level > 2 && !link->has_probed_3) {
        sim_fail(link->sim,
                 "frames: node %u reports level %u to a client that supports only level 2",
                 link->node, level);
    } else if (link->has_probed_3 && (level > 2 ? link->instance == 0 : !link->has_instance) &&
               !sim_node_has_solicited(link->sim, link->node)) {
        sim_fail(link->sim, "instance: node %u reports level %u before its instance id", link->node,
                 level);
    }
}

/* Handles notifications and responses to protocol probes. Returns false for any other frame. */
static bool handle_notification(struct sim_link *link, const struct lq_frame *frame)
{
    if ((frame->op == LQ_OP_INFO || frame->op == LQ_OP_FAILED) && !link->has_probed) {
        sim_fail(link->sim, "frames: node %u sent frame '%c' to a client that sent no probe",
                 link->node, frame->op);
    }
    if (frame->op == LQ_OP_INSTANCE) {
        on_instance(link, frame->owner);
        return true;
    }
    if (frame->op == LQ_OP_INFO) {
        check_level(link, frame->level);
        sim_trace(link->sim, "    client %u: node %u is %s", link->number, link->node,
                  frame->ready ? "ready" : "not ready");
        if (link->is_ready && !frame->ready && !link->is_slow) {
            sim_checks_not_ready(link->checks, link->node, link->since_us);
        }
        link->is_ready = frame->ready;
        link->level = frame->level;
        if (link->user->on_info != NULL) {
            link->user->on_info(link);
        }
        return true;
    }
    return frame->op == LQ_OP_PING &&
           (frame->owner == LQ_PROBE_NONCE || frame->owner == LQ_PROBE_3_NONCE);
}

static uint8_t op_of(const struct lq_frame *frame)
{
    return lq_op_is_grant(frame->op)    ? LQ_OP_ACQUIRE
           : frame->op == LQ_OP_DETAILS ? LQ_OP_WHO
                                        : frame->op;
}

/* Turns a MISMATCH into the FAILED frame that it replaces. */
static void unify_mismatch(const struct sim_link *link, struct lq_frame *frame)
{
    if (frame->op == LQ_OP_FAILED && frame->failed_op == LQ_OP_POOL &&
        frame->code == LQ_REASON_OTHER_POOL) {
        sim_fail(link->sim, "frames: node %u sent FAILED in place of MISMATCH", link->node);
    } else if (frame->op == LQ_OP_MISMATCH) {
        frame->op = LQ_OP_FAILED;
        frame->failed_op = LQ_OP_POOL;
        frame->code = LQ_REASON_OTHER_POOL;
    }
}

/* Returns the opcode of a response, or BUSY for a FAILED frame that names a limit or refuses a link. */
static uint8_t meaning_of(const struct sim_link *link, const struct sim_pending *request,
                          const struct lq_frame *frame)
{
    bool is_not_linked = frame->op == LQ_OP_FAILED && frame->code == LQ_REASON_NOT_LINKED;
    if (request->frame_op == LQ_OP_LINK ? frame->op == LQ_OP_TIMEOUT || frame->op == LQ_OP_BUSY ||
                                              lq_reason_is_limit(frame->code)
                                        : is_not_linked) {
        sim_fail(link->sim, "frames: node %u refused '%c' with the wrong response", link->node,
                 sim_pending_frame_op(request));
    }
    if (is_not_linked) {
        return LQ_OP_BUSY;
    }
    if (frame->op != LQ_OP_FAILED || !lq_reason_is_limit(frame->code)) {
        return op_of(frame);
    }
    if (!link->has_probed_3) {
        sim_fail(link->sim, "frames: node %u named a limit to a client without the level 3 probe",
                 link->node);
    }
    return LQ_OP_BUSY;
}

uint64_t sim_link_silence_us(const struct sim_link *link, const struct sim_pending *request)
{
    uint64_t us = sim_now(link->sim) - lq_later(link->flushed_us, request->sent_us);
    return lq_later(us, request->silent_us);
}

static void on_frame(struct sim_link *link, const struct lq_frame *frame)
{
    uint32_t key = frame->key_len > 0 ? sim_key_of(frame->key, frame->key_len) : 0;
    if (frame->op == LQ_OP_ERROR) {
        on_error(link, frame);
        return;
    }
    if (handle_notification(link, frame)) {
        return;
    }
    for (size_t i = 0; i < link->n_pending; i++) {
        struct sim_pending request = link->pending[i];
        if (!is_response_to(&request, frame, key)) {
            continue;
        }
        link->n_pending--;
        memmove(&link->pending[i], &link->pending[i + 1],
                (link->n_pending - i) * sizeof *link->pending);
        sim_trace(link->sim,
                  "    client %u: %c for %c owner %" PRIu64 " key %u token %" PRIu64
                  " from node %u",
                  link->number, frame->op, request.op, request.owner, request.key, frame->token,
                  link->node);
        if (frame->op == LQ_OP_FAILED) {
            request.reason = frame->code;
            sim_checks_failed_reason(link->checks, request.id, frame->code,
                                     sim_link_silence_us(link, &request));
        } else if (op_of(frame) == LQ_OP_WHO) {
            sim_checks_who_response(link->checks, request.id, frame);
        } else if (frame->op == LQ_OP_CHECK) {
            sim_checks_check_response(link->checks, request.id, frame);
        } else if (lq_op_is_grant(frame->op)) {
            sim_checks_grant_slot(link->checks, request.id, frame);
        }
        sim_checks_response(link->checks, request.id, meaning_of(link, &request, frame),
                            frame->token);
        if (!sim_has_failed(link->sim)) {
            link->user->on_response(link, &request, op_of(frame), frame->token);
        }
        return;
    }
    sim_fail(link->sim,
             "frames: node %u sent response '%c' for owner %" PRIu64 " token %" PRIu64
             " key %u, which matches no request",
             link->node, frame->op, frame->owner, frame->token, key);
}

void sim_link_on_bytes(void *argument, const uint8_t *bytes, size_t len)
{
    struct sim_link *link = argument;
    struct lq_frame frame;
    size_t at = 0, used = 0;
    lq_buffer_add(&link->in, bytes, len);
    while (at < link->in.len && !sim_has_failed(link->sim)) {
        enum lq_decoded decoded =
            lq_response_decode(link->in.bytes + at, link->in.len - at, &frame, &used);
        if (decoded == LQ_DECODED_MORE) {
            break;
        }
        if (decoded == LQ_DECODED_BAD) {
            sim_fail(link->sim, "frames: node %u sent an invalid response frame", link->node);
            return;
        }
        unify_mismatch(link, &frame);
        on_frame(link, &frame);
        at += used;
    }
    memmove(link->in.bytes, link->in.bytes + at, link->in.len - at);
    link->in.len -= at;
}
