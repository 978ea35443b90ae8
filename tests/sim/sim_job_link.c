/* The connection of a host in a job run. */
#include "sim_client_key_names.h"
#include "sim_job_run.h"

#include "lq_check.h"

#include <inttypes.h>
#include <string.h>

/* ---- Responses. */

static void on_refusal(struct sim_job_link *link, const struct lq_frame *frame)
{
    struct sim_job_run *run = link->run;
    const struct sim_job_request *request = &run->checks.requests[link->pending - 1];
    uint8_t needed = request->step.is_long ? LQ_LEVEL_PAST_RUNS : LQ_LEVEL_RUNS;
    uint8_t reason = frame->op == LQ_OP_FAILED ? frame->code : LQ_REASON_NONE;
    sim_trace(run->sim, "    step %" PRIu64 " is refused, reason %u", link->pending, reason);
    if (reason == LQ_REASON_RANGE) {
        sim_fail(run->sim, "frames: node %u rejects a valid step as out of range", link->node);
    } else if (reason == LQ_REASON_LEVEL && request->level >= needed) {
        sim_fail(run->sim, "levels: node %u refuses a step that its level supports", link->node);
    } else if (reason == LQ_REASON_LEVEL) {
        run->checks.counts
            .events[request->level < LQ_LEVEL_RUNS ? SIM_JOB_BELOW_LEVEL : SIM_JOB_TOO_LONG]++;
        run->served_us = run->sim->now_us;
    }
    run->checks.counts.events[SIM_JOB_QUARANTINED] += reason == LQ_REASON_QUARANTINE;
    sim_job_checks_refused(&run->checks, link->pending - 1);
    link->pending = 0;
}

static void on_answer(struct sim_job_link *link, const struct lq_run_answer *answer)
{
    struct sim_job_run *run = link->run;
    sim_trace(run->sim,
              "    step %" PRIu64 " has verdict %u: launched %" PRIu64 ", attempts %u, status %u",
              link->pending, answer->verdict, answer->run.launched_ms, answer->run.attempts,
              answer->run.status);
    run->served_us = run->sim->now_us;
    run->checks.counts.events[SIM_JOB_RAISED] += run->checks.counts.events[SIM_JOB_BELOW_LEVEL] > 0;
    sim_job_checks_answered(&run->checks, link->pending - 1, answer);
    link->pending = 0;
}

static void on_frame(struct sim_job_link *link, const struct lq_frame *frame)
{
    bool is_run = frame->op == LQ_OP_RUN;
    bool is_step = is_run || (frame->op == LQ_OP_FAILED && frame->failed_op == LQ_OP_RUN);
    bool is_pending = link->pending != 0 &&
                      (frame->op == LQ_OP_ERROR || (is_step && frame->owner == link->pending));
    struct lq_run_answer answer;
    if (is_run && !lq_run_answer_decode(frame->value, frame->value_len, &answer)) {
        sim_fail(link->run->sim, "frames: node %u sent an invalid answer to a step", link->node);
        return;
    }
    if (frame->op == LQ_OP_INFO) {
        link->level = frame->level;
    }
    if (is_pending && is_run) {
        on_answer(link, &answer);
    } else if (is_pending) {
        on_refusal(link, frame);
    }
    if (link->on_frame != NULL && (is_pending || !is_step || frame->owner == 0)) {
        link->on_frame(link->owner, frame, is_run ? &answer : NULL);
    }
}

static void on_bytes(void *argument, const uint8_t *bytes, size_t len)
{
    struct sim_job_link *link = argument;
    struct lq_buffer *in = &link->in;
    enum lq_decoded decoded;
    struct lq_frame frame;
    size_t used = 0;
    lq_buffer_add(in, bytes, len);
    while ((decoded = lq_response_decode(in->bytes, in->len, &frame, &used)) == LQ_DECODED_FRAME) {
        on_frame(link, &frame);
        in->len -= used;
        memmove(in->bytes, in->bytes + used, in->len);
    }
    if (decoded == LQ_DECODED_BAD) {
        sim_fail(link->run->sim, "frames: node %u sent an invalid response frame", link->node);
    }
}

static void on_closed(void *argument)
{
    struct sim_job_link *link = argument;
    link->conn = NULL;
    if (link->on_closed != NULL) {
        link->on_closed(link->owner);
    }
}

/* ---- Requests. */

bool sim_job_link_open(struct sim_job_link *link)
{
    static const struct sim_conn_events events = {
        .on_bytes = on_bytes, .on_eof = on_closed, .on_reset = on_closed};
    struct sim *sim = link->run->sim;
    uint32_t first = link->run->checks.first_restored_node;
    if (link->conn != NULL) {
        return true;
    }
    link->node = (uint32_t)sim_between(sim, first != 0 ? first : 1, sim->n_nodes);
    link->conn = sim_connect(sim, link->node, &events, link);
    link->in.len = link->pending = 0;
    if (link->conn != NULL) {
        sim_job_link_send(link, &(struct lq_frame){.op = LQ_OP_PING, .owner = LQ_PROBE_3_NONCE});
    }
    return link->conn != NULL;
}

void sim_job_link_send(struct sim_job_link *link, const struct lq_frame *frame)
{
    uint8_t bytes[LQ_SHORT_FRAME_MAX];
    size_t len = lq_request_encode(frame, bytes, sizeof bytes);
    LQ_CHECK(len > 0);
    sim_conn_send(link->conn, bytes, len);
}

void sim_job_link_send_step(struct sim_job_link *link, struct sim_job_request request)
{
    struct sim *sim = link->run->sim;
    const struct sim_node *node = &sim->nodes[link->node];
    uint8_t key[SIM_KEY_NAME], step[LQ_RUN_LONG_STEP_BYTES];
    uint16_t len;
    request.node = link->node;
    request.wall_ms = sim_node_wall_ms(node);
    request.level = node->replica == NULL ? 0 : lq_table_level(lq_replica_table(node->replica));
    if (request.step.is_long && link->level < LQ_LEVEL_PAST_RUNS) {
        request.step.is_long = false;
        request.step.schedule = (struct lq_run_schedule){0};
        link->run->checks.counts.events[SIM_JOB_CUT] += link->level >= LQ_LEVEL_RUNS;
    }
    link->pending = 1 + sim_job_checks_sent(&link->run->checks, &request);
    sim_trace(sim,
              "    step %" PRIu64 " to node %u: kind %u key %u token %" PRIu64 " window %" PRIu64
              " launched %" PRIu64 " next %" PRIu64 " offset %d status %u",
              link->pending, link->node, request.step.kind, request.key, request.token,
              request.step.from_ms, request.step.launched_ms, request.step.schedule.next_ms,
              (int)request.step.schedule.offset_s, request.step.status);
    len = (uint16_t)lq_run_step_encode(&request.step, step);
    sim_job_link_send(link,
                      &(struct lq_frame){.op = LQ_OP_RUN,
                                         .owner = link->pending,
                                         .token = request.token,
                                         .value = step,
                                         .value_len = len,
                                         .key = key,
                                         .key_len = (uint16_t)sim_key_name(request.key, key)});
}

void sim_job_link_close(struct sim_job_link *link)
{
    if (link->conn != NULL) {
        sim_conn_close(link->conn);
        link->conn = NULL;
    }
}

void sim_job_link_done(struct sim_job_link *link)
{
    sim_job_link_close(link);
    lq_buffer_done(&link->in);
}
