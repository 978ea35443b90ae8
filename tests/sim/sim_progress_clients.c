/* The clients of a progress run. Each node has an acquirer, which asks for one new key after
 * another. The holder keeps one lock with a lease of 30 s, and moves to the next node whenever a
 * renewal fails or takes long, as the client libraries do. */
#include "sim_progress_run.h"

#include "lq_frame.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define RETRY_US (100 * SIM_MS)

#define ACQUIRE_WAIT_S  20
#define ACQUIRE_LEASE_S 60

#define HOLD_LEASE_S    30
#define HOLD_CERTAIN_US (HOLD_LEASE_S * SIM_S * 98 / 100)
#define RENEW_AFTER_US  (HOLD_LEASE_S * SIM_S / 3)
#define RENEW_DOUBT_US  (5 * SIM_S)

static void on_due(struct sim *sim, void *argument);

static bool is_holder(const struct sim_progress_client *client)
{
    return client == &client->run->holder;
}

static void schedule(struct sim_progress_client *client, uint64_t us, sim_fn *fn)
{
    sim_cancel(client->run->sim, client->event);
    client->event = sim_at(client->run->sim, us, fn, client);
}

static void disconnect(struct sim_progress_client *client)
{
    if (client->conn != NULL) {
        sim_conn_close(client->conn);
        client->conn = NULL;
    }
}

static void on_give_up(struct sim *sim, void *argument)
{
    struct sim_progress_client *client = argument;
    disconnect(client);
    if (is_holder(client)) {
        client->node = 1 + client->node % sim->n_nodes;
    }
    schedule(client, sim->now_us + RETRY_US, on_due);
}

/* ---- Responses. */

static void on_grant(struct sim_progress_client *client, uint64_t token)
{
    struct sim_progress_run *run = client->run;
    if (token <= client->token_floor) {
        sim_fail(run->sim, "tokens: node %u issued token %" PRIu64 " after token %" PRIu64,
                 client->node, token, client->token_floor);
    }
    run->highest_token = token > run->highest_token ? token : run->highest_token;
    run->granted_us = client->granted_us = run->sim->now_us;
}

static void on_frame(struct sim_progress_client *client, const struct lq_frame *frame)
{
    struct sim_progress_run *run = client->run;
    struct sim *sim = run->sim;
    if (frame->op == LQ_OP_PING || frame->op == LQ_OP_INFO) {
        return;
    }
    sim_trace(sim, "    %s at node %u: '%c' after %" PRIu64 " ms",
              is_holder(client) ? "holder" : "acquirer", client->node, frame->op,
              (sim->now_us - client->sent_us) / SIM_MS);
    if (frame->op == LQ_OP_ACQUIRE) {
        on_grant(client, frame->token);
    }
    if (frame->op != LQ_OP_ACQUIRE && frame->op != LQ_OP_RENEW) {
        schedule(client, sim->now_us, on_give_up);
    } else if (is_holder(client)) {
        run->held_token = frame->token;
        run->held_until_us = client->sent_us + HOLD_CERTAIN_US;
        schedule(client, client->sent_us + RENEW_AFTER_US, on_due);
    } else {
        schedule(client, sim->now_us + sim_between(sim, 0, 2 * run->pause_us), on_due);
    }
}

static void on_bytes(void *argument, const uint8_t *bytes, size_t len)
{
    struct sim_progress_client *client = argument;
    struct lq_buffer *in = &client->in;
    struct lq_frame frame;
    size_t used = 0;
    lq_buffer_add(in, bytes, len);
    while (lq_response_decode(in->bytes, in->len, &frame, &used) == LQ_DECODED_FRAME) {
        on_frame(client, &frame);
        in->len -= used;
        memmove(in->bytes, in->bytes + used, in->len);
    }
}

static void on_closed(void *argument)
{
    struct sim_progress_client *client = argument;
    client->conn = NULL;
    schedule(client, client->run->sim->now_us, on_give_up);
}

/* ---- Requests. */

static void send_frame(const struct sim_progress_client *client, const struct lq_frame *frame)
{
    uint8_t bytes[64];
    sim_conn_send(client->conn, bytes, lq_request_encode(frame, bytes, sizeof bytes));
}

static void send_request(struct sim_progress_client *client)
{
    struct sim_progress_run *run = client->run;
    char key[32] = "held";
    struct lq_frame frame = {.op = LQ_OP_ACQUIRE,
                             .wait_s = ACQUIRE_WAIT_S,
                             .lease_s = HOLD_LEASE_S,
                             .owner = ++run->n_acquires,
                             .token = run->held_token,
                             .key = (const uint8_t *)key};
    if (!is_holder(client)) {
        frame.lease_s = ACQUIRE_LEASE_S;
        (void)snprintf(key, sizeof key, "%" PRIu64, frame.owner);
    } else if (run->held_token != 0) {
        frame.op = LQ_OP_RENEW;
    }
    frame.key_len = (uint16_t)strlen(key);
    client->sent_us = run->sim->now_us;
    client->token_floor = run->highest_token;
    send_frame(client, &frame);
}

static void on_due(struct sim *sim, void *argument)
{
    static const struct sim_conn_events events = {
        .on_bytes = on_bytes, .on_eof = on_closed, .on_reset = on_closed};
    struct sim_progress_client *client = argument;
    if (client->conn == NULL) {
        client->in.len = 0;
        client->conn = sim_connect(sim, client->node, &events, client);
        if (client->conn == NULL) {
            on_give_up(sim, client);
            return;
        }
        send_frame(client, &(struct lq_frame){.op = LQ_OP_PING, .owner = LQ_PROBE_NONCE});
    }
    send_request(client);
    if (is_holder(client)) {
        schedule(client, sim->now_us + RENEW_DOUBT_US, on_give_up);
    }
}

/* ---- Start and stop. */

static void start(struct sim_progress_run *run, struct sim_progress_client *client, uint32_t node)
{
    *client =
        (struct sim_progress_client){.run = run, .node = node, .granted_us = run->sim->now_us};
    lq_buffer_init(&client->in);
    schedule(client, run->sim->now_us, on_due);
}

static void stop(struct sim_progress_client *client)
{
    sim_cancel(client->run->sim, client->event);
    disconnect(client);
    lq_buffer_done(&client->in);
}

void sim_progress_clients_start(struct sim_progress_run *run)
{
    struct sim *sim = run->sim;
    run->pause_us = 100 * SIM_MS << sim_between(sim, 0, 2);
    run->held_until_us = sim->now_us + SIM_S;
    start(run, &run->holder, (uint32_t)sim_between(sim, 1, sim->n_nodes));
    for (uint32_t id = 1; id <= sim->n_nodes; id++) {
        start(run, &run->acquirers[id], id);
    }
}

void sim_progress_clients_reconnect(struct sim_progress_run *run, uint32_t node)
{
    schedule(&run->acquirers[node], run->sim->now_us, on_give_up);
}

void sim_progress_clients_stop(struct sim_progress_run *run)
{
    stop(&run->holder);
    for (uint32_t id = 1; id <= run->sim->n_nodes; id++) {
        stop(&run->acquirers[id]);
    }
}
