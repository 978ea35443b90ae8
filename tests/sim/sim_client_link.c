/* Encodes a simulated client's requests, and matches the node's responses to them. */
#include "sim_client_link.h"

#include "lq_check.h"
#include "lq_frame.h"
#include "lq_heap.h"
#include "lq_limits.h"
#include "lq_mem.h"
#include "sim_client_key_names.h"

#include <inttypes.h>
#include <string.h>

/* A node may stop reading from a connection that has this many outstanding requests. Later requests
 * may then be delayed until the earlier ones complete. */
#define BACKPRESSURE_AT 4

static void free_link(struct sim_link *link)
{
    for (size_t i = 0; i < link->n_pending; i++) {
        sim_checks_unanswered(link->checks, link->pending[i].id);
    }
    lq_list_remove(&link->in_list);
    lq_buffer_done(&link->in);
    lq_buffer_done(&link->out);
    lq_free(link->pending);
    lq_free(link);
}

/* ---- Responses. */

static uint8_t frame_op(const struct sim_pending *request)
{
    return request->frame_op != 0 ? request->frame_op : request->op;
}

static bool is_response_to(const struct sim_pending *request, const struct lq_frame *frame,
                           uint32_t key)
{
    if (frame->op == LQ_OP_FAILED) {
        return frame_op(request) == frame->failed_op && request->key == key &&
               frame->owner == (request->op == LQ_OP_WHO ? request->index
                                : request->owner != 0    ? request->owner
                                                         : request->token);
    }
    switch (request->op) {
    case LQ_OP_ACQUIRE:
        return (frame->op == LQ_OP_ACQUIRE || frame->op == LQ_OP_TIMEOUT ||
                frame->op == LQ_OP_BUSY) &&
               request->owner == frame->owner && request->key == key;
    case LQ_OP_PING:
        return frame->op == LQ_OP_PING && request->owner == frame->owner;
    case LQ_OP_ABANDON:
        return frame->op == LQ_OP_ABANDON && request->owner == frame->owner && request->key == key;
    case LQ_OP_WHO:
        return frame->op == LQ_OP_WHO && request->index == frame->index && request->key == key;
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
    } else if (link->has_probed_3 && (level > 2 ? link->instance == 0 : !link->has_instance)) {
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

/* Returns the opcode of a response, or BUSY for a FAILED frame that names a limit. */
static uint8_t meaning_of(const struct sim_link *link, const struct lq_frame *frame)
{
    if (frame->op != LQ_OP_FAILED || !lq_reason_is_limit(frame->code)) {
        return frame->op;
    }
    if (!link->has_probed_3) {
        sim_fail(link->sim, "frames: node %u named a limit to a client without the level 3 probe",
                 link->node);
    }
    return LQ_OP_BUSY;
}

/* Returns the longest time since the request in which the client sent nothing. */
static uint64_t silence_of(const struct sim_link *link, const struct sim_pending *request)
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
                                     silence_of(link, &request));
        } else if (frame->op == LQ_OP_WHO) {
            sim_checks_who_response(link->checks, request.id, frame);
        }
        sim_checks_response(link->checks, request.id, meaning_of(link, frame), frame->token);
        if (!sim_has_failed(link->sim)) {
            link->user->on_response(link, &request, frame->op, frame->token);
        }
        return;
    }
    sim_fail(link->sim,
             "frames: node %u sent response '%c' for owner %" PRIu64 " token %" PRIu64
             " key %u, which matches no request",
             link->node, frame->op, frame->owner, frame->token, key);
}

static void on_bytes(void *argument, const uint8_t *bytes, size_t len)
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
        on_frame(link, &frame);
        at += used;
    }
    memmove(link->in.bytes, link->in.bytes + at, link->in.len - at);
    link->in.len -= at;
}

/* ---- End of the connection. */

static void end(struct sim_link *link, bool is_reset)
{
    uint64_t *open = lq_calloc(link->n_pending + 1, sizeof *open);
    sim_trace(link->sim, "    client %u: connection to node %u %s with %zu open requests",
              link->number, link->node, is_reset ? "was reset" : "was closed", link->n_pending);
    for (size_t i = 0; i < link->n_pending; i++) {
        open[i] = link->pending[i].id;
    }
    link->conn = NULL;
    if (!link->is_closing && !link->is_slow) {
        sim_checks_closed(link->checks, link->node, link->since_us, is_reset, open,
                          link->n_pending);
    }
    lq_free(open);
    link->user->on_closed(link);
    free_link(link);
}

static void on_eof(void *argument)
{
    end(argument, false);
}

static void on_reset(void *argument)
{
    end(argument, true);
}

/* ---- Opening a connection and sending requests. */

struct sim_link *sim_link_open(struct sim *sim, struct sim_checks *checks, uint32_t node,
                               const struct sim_link_user *user, void *owner, unsigned number)
{
    static const struct sim_conn_events events = {
        .on_bytes = on_bytes, .on_eof = on_eof, .on_reset = on_reset};
    struct sim_link *link = lq_calloc(1, sizeof *link);
    *link = (struct sim_link){.sim = sim,
                              .checks = checks,
                              .user = user,
                              .owner = owner,
                              .node = node,
                              .number = number,
                              .since_us = sim_now(sim)};
    lq_list_init(&link->in_list);
    link->conn = sim_connect(sim, node, &events, link);
    if (link->conn == NULL) {
        lq_free(link);
        return NULL;
    }
    return link;
}

static void queue_frame(struct sim_link *link, const struct lq_frame *frame)
{
    uint8_t bytes[LQ_FRAME_MAX];
    size_t len = lq_request_encode(frame, bytes, sizeof bytes);
    LQ_CHECK(len > 0);
    lq_buffer_add(&link->out, bytes, len);
}

static struct lq_frame frame_of(const struct sim_pending *request, uint8_t name[SIM_KEY_NAME])
{
    struct lq_frame frame = {.op = frame_op(request),
                             .wait_s = (uint8_t)(request->wait_ms / 1000),
                             .lease_s = (uint8_t)(request->lease_ms / 1000),
                             .limit = request->limit,
                             .index = request->index,
                             .wait_ms = request->wait_ms,
                             .lease_ms = request->keeps_lease ? 0 : request->lease_ms,
                             .owner = request->owner,
                             .token = request->token,
                             .claim = request->claim};
    if (frame.op == LQ_OP_VALUE || frame.op == LQ_OP_CLAIM) {
        frame.value = sim_value_of(request->owner, &frame.value_len);
    }
    if (request->op != LQ_OP_PING) {
        frame.key_len = (uint16_t)sim_key_name(request->key, name);
        frame.key = name;
    }
    return frame;
}

uint64_t sim_link_request(struct sim_link *link, const struct sim_pending *request)
{
    uint8_t name[SIM_KEY_NAME];
    struct lq_frame frame = frame_of(request, name);
    struct sim_pending *stored;
    LQ_CHECK(!link->is_closing);
    if (link->n_pending == link->cap_pending) {
        link->cap_pending = 2 * link->cap_pending + 16;
        link->pending = lq_realloc(link->pending, link->cap_pending, sizeof *link->pending);
    }
    stored = &link->pending[link->n_pending++];
    *stored = *request;
    stored->sent_us = sim_now(link->sim);
    stored->id = sim_checks_sent(
        link->checks, &(struct sim_request){.op = request->op,
                                            .frame_op = frame_op(request),
                                            .is_invalid = request->is_invalid,
                                            .may_exceed_max_lease = request->may_exceed_max_lease,
                                            .limit = request->limit,
                                            .wait_ms = request->wait_ms,
                                            .lease_ms = request->lease_ms,
                                            .node = link->node,
                                            .connected_us = link->since_us,
                                            .key = request->key,
                                            .owner = request->owner,
                                            .token = request->token,
                                            .claim = request->claim,
                                            .is_recoverable = request->is_recoverable,
                                            .is_slow_reader = link->is_slow ||
                                                              link->n_pending >= BACKPRESSURE_AT});
    sim_trace(link->sim,
              "    client %u: sends %c owner %" PRIu64 " key %u token %" PRIu64
              " wait %u lease %u limit %u attempt %u to node %u",
              link->number, frame_op(request), request->owner, request->key, request->token,
              request->wait_ms, request->lease_ms, request->limit, request->claim.attempt,
              link->node);
    queue_frame(link, &frame);
    return stored->id;
}

void sim_link_probe(struct sim_link *link, uint64_t nonce)
{
    link->has_probed = true;
    link->has_probed_3 = link->has_probed_3 || nonce == LQ_PROBE_3_NONCE;
    queue_frame(link, &(struct lq_frame){.op = LQ_OP_PING, .owner = nonce});
}

void sim_link_name(struct sim_link *link, size_t len)
{
    uint8_t name[LQ_KEY_MAX];
    memset(name, (int)('a' + link->number % 26), len);
    queue_frame(link, &(struct lq_frame){.op = LQ_OP_INFO, .key_len = (uint16_t)len, .key = name});
}

void sim_link_cancel(struct sim_link *link, struct sim_pending *request)
{
    uint8_t name[SIM_KEY_NAME];
    LQ_CHECK(request->op == LQ_OP_ACQUIRE && !link->is_closing);
    sim_trace(link->sim, "    client %u: sends C owner %" PRIu64 " key %u to node %u", link->number,
              request->owner, request->key, link->node);
    request->is_cancelled = true;
    sim_checks_cancelled(link->checks, request->id);
    queue_frame(link, &(struct lq_frame){.op = LQ_OP_CANCEL,
                                         .owner = request->owner,
                                         .key_len = (uint16_t)sim_key_name(request->key, name),
                                         .key = name});
}

/* Marks the link as closing. From now on, the node may answer waiting acquires with TIMEOUT, or not
 * at all. */
static void mark_closing(struct sim_link *link)
{
    link->is_closing = true;
    for (size_t i = 0; i < link->n_pending; i++) {
        sim_checks_closing(link->checks, link->pending[i].id);
    }
}

void sim_link_garbage(struct sim_link *link)
{
    static const char garbage[] = "GET / HTTP/1.1\r\n\r\n";
    sim_trace(link->sim, "    client %u: sends garbage to node %u", link->number, link->node);
    lq_buffer_add(&link->out, garbage, sizeof garbage - 1);
    mark_closing(link);
}

void sim_link_flush(struct sim_link *link)
{
    if (link->out.len > 0) {
        for (size_t i = 0; i < link->n_pending; i++) {
            link->pending[i].silent_us = silence_of(link, &link->pending[i]);
        }
        link->flushed_us = sim_now(link->sim);
        sim_conn_send(link->conn, link->out.bytes, link->out.len);
        link->out.len = 0;
    }
}

void sim_link_half_close(struct sim_link *link)
{
    sim_trace(link->sim,
              "    client %u: half-closes its connection to node %u with %zu open requests",
              link->number, link->node, link->n_pending);
    sim_link_flush(link);
    mark_closing(link);
    sim_conn_send_eof(link->conn);
}

void sim_link_limit_reading(struct sim_link *link, uint64_t bytes)
{
    if (bytes != UINT64_MAX) {
        link->is_slow = true;
        for (size_t i = 0; i < link->n_pending; i++) {
            sim_checks_allow_delay(link->checks, link->pending[i].id);
        }
    }
    sim_conn_set_window(link->conn, bytes);
}

void sim_link_close(struct sim_link *link)
{
    sim_trace(link->sim, "    client %u: aborts its connection to node %u with %zu open requests",
              link->number, link->node, link->n_pending);
    sim_conn_close(link->conn);
    free_link(link);
}

void sim_link_vanish(struct sim_link *link)
{
    sim_trace(link->sim, "    client %u: vanishes from node %u with %zu open requests",
              link->number, link->node, link->n_pending);
    sim_conn_vanish(link->conn);
    free_link(link);
}
