/* The driver for Loquet's HTTP API. A grant must name the key and carry a token above the slot's
 * previous one, and the response to a release must repeat both. */
#include <inttypes.h>
#include <string.h>

#include "driver.h"
#include "http_wire.h"
#include "load.h"

static void done(struct lq_bench_load *load)
{
    (void)load;
}

static uint8_t *put_acquire(struct lq_bench_slot *slot, uint8_t *out)
{
    const struct lq_bench_options *o = slot->conn->load->options;
    return lq_bench_http_post(
        out, "/v1/acquire", "{\"key\":\"%.*s\",\"wait_ms\":%u,\"lease_ms\":%u}", (int)o->key_bytes,
        (const char *)slot->text, 1000 * o->wait_s, 1000 * o->lease_s);
}

static uint8_t *put_release(struct lq_bench_slot *slot, uint8_t *out)
{
    return lq_bench_http_post(out, "/v1/release", "{\"key\":\"%.*s\",\"token\":\"%" PRIu64 "\"}",
                              (int)slot->conn->load->options->key_bytes, (const char *)slot->text,
                              slot->token);
}

static bool is_error(const struct lq_bench_http_response *response, const char *code)
{
    return response->status >= 400 &&
           lq_bench_http_has(response->body, "error", code, strlen(code));
}

/* Returns false if the response does not fit the slot's request. */
static bool classify(const struct lq_bench_slot *slot,
                     const struct lq_bench_http_response *response, uint64_t token,
                     enum lq_bench_response *ret_kind)
{
    bool is_done =
        response->status == 200 &&
        lq_bench_http_has(response->body, "key", slot->text, slot->conn->load->options->key_bytes);
    if (slot->state == LQ_BENCH_SLOT_ACQUIRING) {
        *ret_kind = is_done                      ? LQ_BENCH_RESPONSE_GRANTED
                    : is_error(response, "held") ? LQ_BENCH_RESPONSE_TIMEOUT
                                                 : LQ_BENCH_RESPONSE_BUSY;
        return is_done ? token > slot->token
                       : is_error(response, "held") || is_error(response, "busy");
    }
    *ret_kind = is_done ? LQ_BENCH_RESPONSE_RELEASED : LQ_BENCH_RESPONSE_NOT_HELD;
    return slot->state == LQ_BENCH_SLOT_RELEASING &&
           (is_done ? token == slot->token : is_error(response, "not_held"));
}

static int read_responses(struct lq_bench_conn *conn, uint64_t now_ns)
{
    struct lq_bench_slot *slot = lq_bench_http_slot(conn);
    struct lq_bench_http_response response;
    enum lq_bench_response kind;
    uint64_t token;
    int rv = lq_bench_http_take(conn, &response);
    if (rv <= 0)
        return rv;
    token = lq_bench_http_number(response.body, "token");
    if (!classify(slot, &response, token, &kind))
        return lq_bench_http_reject(conn, &response);
    lq_bench_load_on_response(conn->load, slot, kind, token, now_ns);
    return 0;
}

const struct lq_bench_driver lq_bench_driver_http = {
    .name = "http",
    .hands_over = true,
    .init = lq_bench_http_check_depth,
    .done = done,
    .request_bytes = lq_bench_http_max_bytes,
    .response_bytes = lq_bench_http_max_bytes,
    .put_acquire = put_acquire,
    .put_release = put_release,
    .read_responses = read_responses,
};
