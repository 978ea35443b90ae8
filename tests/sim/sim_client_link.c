/* Opens and ends a simulated client's connection, and encodes its requests. */
#include "sim_client_link.h"

#include "lq_check.h"
#include "lq_frame.h"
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
        .on_bytes = sim_link_on_bytes, .on_eof = on_eof, .on_reset = on_reset};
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
    struct lq_frame frame = {.op = sim_pending_frame_op(request),
                             .wait_s = (uint8_t)(request->wait_ms / 1000),
                             .lease_s = (uint8_t)(request->lease_ms / 1000),
                             .limit = request->limit,
                             .index = request->index,
                             .wait_ms = request->wait_ms,
                             .lease_ms = request->keeps_lease ? 0 : request->lease_ms,
                             .owner = request->owner,
                             .token = request->token,
                             .pool = request->pool,
                             .claim = request->claim,
                             .count = request->count,
                             .has_list = request->has_list,
                             .kind = request->wants_reservation};
    if (request->sends_list) {
        frame.list = sim_pool_list(request->pool, request->limit, &frame.list_len);
    }
    if (frame.op == LQ_OP_VALUE || sim_op_is_claimed(frame.op)) {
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
    uint8_t name[SIM_KEY_NAME], previous[SIM_KEY_NAME];
    struct lq_frame frame = frame_of(request, name);
    struct sim_pending *stored;
    LQ_CHECK(!link->is_closing);
    if (frame.op == LQ_OP_LINK) {
        frame.list_len = (uint16_t)sim_key_name(request->previous, previous);
        frame.list = previous;
    }
    if (link->n_pending == link->cap_pending) {
        link->cap_pending = 2 * link->cap_pending + 16;
        link->pending = lq_realloc(link->pending, link->cap_pending, sizeof *link->pending);
    }
    stored = &link->pending[link->n_pending++];
    *stored = *request;
    stored->sent_us = sim_now(link->sim);
    stored->id = sim_checks_sent(
        link->checks, &(struct sim_request){.op = request->op,
                                            .frame_op = sim_pending_frame_op(request),
                                            .is_invalid = request->is_invalid,
                                            .may_exceed_max_lease = request->may_exceed_max_lease,
                                            .limit = request->limit,
                                            .wait_ms = request->wait_ms,
                                            .lease_ms = request->lease_ms,
                                            .pool = request->pool,
                                            .count = request->count,
                                            .wants_reservation = request->wants_reservation,
                                            .node = link->node,
                                            .connected_us = link->since_us,
                                            .key = request->key,
                                            .previous = request->previous,
                                            .owner = request->owner,
                                            .token = request->token,
                                            .claim = request->claim,
                                            .is_recoverable = request->is_recoverable,
                                            .is_slow_reader = link->is_slow ||
                                                              link->n_pending >= BACKPRESSURE_AT});
    sim_trace(link->sim,
              "    client %u: sends %c owner %" PRIu64 " key %u token %" PRIu64
              " wait %u lease %u limit %u count %u attempt %u to node %u",
              link->number, sim_pending_frame_op(request), request->owner, request->key,
              request->token, request->wait_ms, request->lease_ms, request->limit, request->count,
              request->claim.attempt, link->node);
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
static void mark_closing(struct sim_link *link, bool is_garbage)
{
    link->is_closing = true;
    for (size_t i = 0; i < link->n_pending; i++) {
        sim_checks_closing(link->checks, link->pending[i].id, is_garbage);
    }
}

void sim_link_garbage(struct sim_link *link)
{
    static const char garbage[] = "GET / HTTP/1.1\r\n\r\n";
    sim_trace(link->sim, "    client %u: sends garbage to node %u", link->number, link->node);
    lq_buffer_add(&link->out, garbage, sizeof garbage - 1);
    mark_closing(link, true);
}

void sim_link_flush(struct sim_link *link)
{
    if (link->out.len > 0) {
        for (size_t i = 0; i < link->n_pending; i++) {
            link->pending[i].silent_us = sim_link_silence_us(link, &link->pending[i]);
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
    mark_closing(link, false);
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
