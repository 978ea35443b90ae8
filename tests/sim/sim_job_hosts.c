/* Each host has one line of a crontab, and calls the command once per period:
 *
 *   ASK -> ACQUIRE -> ASK_AGAIN -> BEGIN -> WORK -> FINISH -> RELEASE -> IDLE
 *           |   ^     (no take-over)  ^                |
 *           v   |                     '----------------'  a library keeps its lock
 *          ASK_LATE
 *
 * Some calls are `loquet forget` instead: ACQUIRE -> FORGET -> RELEASE. Others are `--redo`, a take-over
 * of whichever run the first answer shows. A request without a response is sent again, to any node.
 * Hosts crash, freeze, lose responses, have wrong clocks, and send late copies of their steps. A few hold
 * the key as sharers or with a pool, or fail to cut a long step, which the command would never do. */
#include "sim_client_key_names.h"
#include "sim_job_run.h"
#include "sim_reference_model.h"

#include "lq_heap.h"
#include "lq_mem.h"
#include "lq_pool_digest.h"

#define RETRY_US    (100 * SIM_MS)
#define PATIENCE_US (1500 * SIM_MS) /* for a response */
#define FINISH_US   (8 * SIM_S)     /* in place of the command's minute */
#define OUTAGE_US   (6 * SIM_S) /* added to a wait, because periods are short beside a restore */

enum phase { IDLE, ASK, ACQUIRE, ASK_LATE, ASK_AGAIN, BEGIN, WORK, FINISH, FORGET, RELEASE };

/* One call of the command. */
struct call {
    struct lq_run_step step;
    uint64_t clock_ms; /* when it began */
    bool is_forget, is_redo, takes_over, has_waited_again;
    uint8_t acquire_op;
    uint16_t limit;
    uint64_t instance; /* that of the first answer, or 0 */
    uint64_t token;
    uint64_t renewed_us; /* when the latest acquire or renewal was sent */
    uint64_t certain_until_us;
    bool is_renewing, is_lost;
};

struct sim_job_host {
    struct sim_job_run *run;
    uint32_t key, lease_ms;
    struct sim_job_schedule schedule;
    bool takes_over;
    struct sim_job_link link, late_link;
    struct sim_job_request late_copy;
    uint64_t event, renewal_event, late_event;
    uint64_t n_acquires;
    enum phase phase;
    uint64_t until_us; /* when the host gives up on its phase */
    struct call call;
};

static void on_due(struct sim *sim, void *argument);

static void schedule(struct sim_job_host *host, uint64_t after_us, sim_fn *fn)
{
    struct sim *sim = host->run->sim;
    sim_cancel(sim, host->event);
    host->event = sim_at(sim, sim->now_us + after_us, fn, host);
}

static void enter_after(struct sim_job_host *host, enum phase phase, uint64_t after_us)
{
    uint64_t limit_us = phase == FINISH    ? FINISH_US
                        : phase == ACQUIRE ? host->schedule.period_ms * SIM_MS + OUTAGE_US
                                           : 2 * PATIENCE_US;
    host->phase = phase;
    host->until_us = host->run->sim->now_us + after_us + limit_us;
    schedule(host, after_us, on_due);
}

static void enter(struct sim_job_host *host, enum phase phase)
{
    enter_after(host, phase, 0);
}

static void send_with_key(struct sim_job_host *host, struct lq_frame frame)
{
    uint8_t key[SIM_KEY_NAME];
    frame.key_len = (uint16_t)sim_key_name(host->key, key);
    frame.key = key;
    sim_job_link_send(&host->link, &frame);
}

/* ---- The schedule. */

static uint64_t true_ms(const struct sim *sim)
{
    return (SIM_WALL_US + sim->now_us) / SIM_MS;
}

/* Hosts often launch at the same moment, as under cron. */
static uint64_t draw_until_launch_us(struct sim_job_host *host)
{
    struct sim *sim = host->run->sim;
    uint64_t late_us = sim_percent(sim, 60) ? 3 * SIM_MS : host->schedule.period_ms * SIM_MS;
    uint64_t due_ms =
        sim_job_schedule_due_ms(&host->schedule, true_ms(sim)) + host->schedule.period_ms;
    return (due_ms - true_ms(sim)) * SIM_MS + sim_between(sim, 0, late_us);
}

static int64_t draw_clock_error_ms(struct sim_job_host *host)
{
    struct sim *sim = host->run->sim;
    if (host->run->has_wrong_clocks && sim_percent(sim, 35)) {
        int64_t near_limit_ms = (int64_t)(SIM_RUN_SKEW_MS + sim_between(sim, 0, 20));
        const int64_t errors_ms[] = {SIM_JOB_HOUR_MS, SIM_JOB_HOUR_MS, -SIM_JOB_HOUR_MS,
                                     host->key == 1 ? near_limit_ms : 0};
        return errors_ms[sim_between(sim, 0, 3)];
    }
    return sim_percent(sim, 8) ? (int64_t)(sim_between(sim, 0, 2 * host->schedule.period_ms) -
                                           host->schedule.period_ms)
                               : 0;
}

static struct lq_run_step redo_step(uint64_t launched_ms, uint64_t to_ms)
{
    return (struct lq_run_step){.from_ms = launched_ms, .to_ms = to_ms, .launched_ms = launched_ms};
}

static void launch(struct sim_job_host *host)
{
    struct sim *sim = host->run->sim;
    uint64_t what = sim_between(sim, 0, 99);
    uint64_t clock_ms = true_ms(sim) + (uint64_t)draw_clock_error_ms(host);
    host->call = (struct call){.step = sim_job_schedule_step(&host->schedule, clock_ms),
                               .clock_ms = clock_ms,
                               .acquire_op = what < 3 ? LQ_OP_CLAIM : LQ_OP_SHARE,
                               .limit = what >= 3 && what < 6 ? 2 : 1};
    host->call.is_forget = host->run->forgets && sim_percent(sim, 5);
    host->call.is_redo = !host->call.is_forget && sim_percent(sim, 6);
    host->call.takes_over = host->takes_over || host->call.is_redo;
    if (host->call.is_redo) {
        host->call.step = redo_step(1, LQ_RUN_TIME_MAX_MS);
    }
    if (sim_percent(sim, 2)) {
        host->link.level = LQ_LEVEL_PAST_RUNS;
    }
    enter(host, host->call.is_forget ? ACQUIRE : ASK);
}

static void stop_renewing(struct sim_job_host *host)
{
    sim_cancel(host->run->sim, host->renewal_event);
    host->renewal_event = 0;
}

/* The process exits or crashes. */
static void on_exit_call(struct sim *sim, void *argument)
{
    struct sim_job_host *host = argument;
    (void)sim;
    stop_renewing(host);
    sim_job_link_close(&host->link);
    enter_after(host, IDLE, draw_until_launch_us(host));
}

static void end_call(struct sim_job_host *host)
{
    host->phase = IDLE;
    schedule(host, 0, on_exit_call);
}

/* ---- The lock. */

static void on_renewal_due(struct sim *sim, void *argument)
{
    struct sim_job_host *host = argument;
    host->renewal_event =
        sim_at(sim, sim->now_us + host->lease_ms * SIM_MS / 3, on_renewal_due, host);
    if (!host->call.is_renewing && sim_job_link_open(&host->link)) {
        host->call.is_renewing = true;
        host->call.renewed_us = sim->now_us;
        send_with_key(host, (struct lq_frame){.op = LQ_OP_EXTEND,
                                              .token = host->call.token,
                                              .lease_ms = host->lease_ms});
    }
}

static void renew_after(struct sim_job_host *host, uint64_t after_us)
{
    struct sim *sim = host->run->sim;
    stop_renewing(host);
    host->renewal_event = sim_at(sim, sim->now_us + after_us, on_renewal_due, host);
}

static void on_leased(struct sim_job_host *host)
{
    host->call.is_renewing = false;
    host->call.certain_until_us = host->call.renewed_us + host->lease_ms * SIM_MS * 97 / 100;
}

/* Enters a phase that needs the lock. Some hosts first freeze until about the end of their lease, or
 * for longer, and then go on as if nothing had happened. */
static void enter_or_freeze(struct sim_job_host *host, enum phase phase)
{
    struct sim *sim = host->run->sim;
    uint64_t lease_us = host->lease_ms * SIM_MS, frozen_us = 0;
    if (sim_percent(sim, 12)) {
        uint64_t most_us = sim_percent(sim, 50) ? lease_us * 102 / 100 : 2 * lease_us;
        frozen_us = sim_between(sim, lease_us * 98 / 100, most_us);
        renew_after(host, sim_percent(sim, 70) ? frozen_us + 1 : frozen_us - 10 * SIM_MS);
    }
    enter_after(host, phase, frozen_us);
}

static void send_acquire(struct sim_job_host *host)
{
    struct call *call = &host->call;
    uint64_t number = ++host->n_acquires << 8 | (uint64_t)(host - host->run->hosts);
    call->renewed_us = host->run->sim->now_us;
    send_with_key(host, (struct lq_frame){.op = call->acquire_op,
                                          .owner = number,
                                          .wait_ms = (uint32_t)host->schedule.period_ms / 2,
                                          .lease_ms = host->lease_ms,
                                          .limit = call->limit,
                                          .claim = sim_claim_of(number, 1),
                                          .pool = lq_pool_size_digest(1)});
}

static void on_granted(struct sim_job_host *host, uint64_t token)
{
    host->call.token = token;
    on_leased(host);
    renew_after(host, host->lease_ms * SIM_MS / 3);
    if (host->call.step.to_ms == LQ_RUN_TIME_MAX_MS) { /* a redo that has learned of no run */
        enter(host, RELEASE);
        return;
    }
    enter_or_freeze(host, host->call.is_forget    ? FORGET
                          : host->call.takes_over ? BEGIN
                                                  : ASK_AGAIN);
}

/* ---- Sending steps. */

static void on_late_copy_due(struct sim *sim, void *argument)
{
    struct sim_job_host *host = argument;
    (void)sim;
    host->late_event = 0;
    sim_job_link_close(&host->late_link);
    host->late_link.level = host->link.level;
    if (sim_job_link_open(&host->late_link)) {
        sim_job_link_send_step(&host->late_link, host->late_copy);
    }
}

static struct sim_job_request request_of(const struct sim_job_host *host)
{
    const struct call *call = &host->call;
    struct sim_job_request request = {.key = host->key, .step = call->step};
    request.step.kind = host->phase == FINISH ? LQ_STEP_FINISH
                        : call->takes_over    ? LQ_STEP_TAKE_OVER
                                              : LQ_STEP_BEGIN;
    if (host->phase == FORGET) {
        request.step = (struct lq_run_step){.kind = LQ_STEP_FORGET};
    }
    if (host->phase == BEGIN || host->phase == FINISH || host->phase == FORGET) {
        request.token = call->token;
        request.is_exclusive = call->acquire_op == LQ_OP_SHARE && call->limit == 1 &&
                               (!call->is_lost || host->phase == FINISH);
    }
    return request;
}

static void send_step(struct sim_job_host *host)
{
    struct sim *sim = host->run->sim;
    struct sim_job_request request = request_of(host);
    if (request.token != 0 && host->late_event == 0 && sim_percent(sim, 25)) {
        uint64_t most_us = sim_percent(sim, 40) ? RETRY_US : 2 * host->schedule.period_ms * SIM_MS;
        host->late_copy = request;
        host->late_event =
            sim_at(sim, sim->now_us + sim_between(sim, 0, most_us), on_late_copy_due, host);
    }
    /* The host of a late copy may have released the lock, so only this request is certain. */
    request.certain_until_us = host->call.certain_until_us;
    sim_job_link_send_step(&host->link, request);
}

static void on_closed(void *argument)
{
    struct sim_job_host *host = argument;
    host->call.is_renewing = false;
    if (host->phase != IDLE && host->phase != WORK) {
        schedule(host, RETRY_US, on_due);
    }
}

static void on_no_response(struct sim *sim, void *argument)
{
    struct sim_job_host *host = argument;
    (void)sim;
    sim_job_link_close(&host->link);
    on_closed(host);
}

static void send_request(struct sim_job_host *host)
{
    struct sim *sim = host->run->sim;
    uint64_t patience_us = PATIENCE_US;
    if (host->phase == ACQUIRE) {
        send_acquire(host);
        patience_us += host->schedule.period_ms * SIM_MS / 2;
    } else if (host->phase == RELEASE) {
        stop_renewing(host);
        send_with_key(host, (struct lq_frame){.op = LQ_OP_RELEASE, .token = host->call.token});
    } else {
        send_step(host);
        if (host->run->deafens_nodes && sim_percent(sim, 5)) {
            sim_faults_deafen(sim, host->link.node, sim_between(sim, SIM_S, 2 * SIM_S));
            patience_us += 2 * SIM_S;
        }
    }
    schedule(host, sim_percent(sim, 6) ? sim_between(sim, 0, 3 * SIM_MS) : patience_us,
             on_no_response);
}

static void end_work(struct sim_job_host *host)
{
    struct sim *sim = host->run->sim;
    if (host->call.is_lost || sim_percent(sim, 10)) { /* it sends no finish, or has crashed */
        end_call(host);
        return;
    }
    host->call.step.status = sim_percent(sim, 65) ? 0 : (uint8_t)sim_between(sim, 1, 255);
    enter_or_freeze(host, FINISH);
}

static void on_due(struct sim *sim, void *argument)
{
    struct sim_job_host *host = argument;
    if (host->phase == IDLE) {
        launch(host);
    } else if (host->phase == WORK) {
        end_work(host);
    } else if (sim->now_us >= host->until_us && host->phase == ASK) {
        enter(host, ACQUIRE);
    } else if (sim->now_us >= host->until_us) {
        on_exit_call(sim, host);
    } else if (sim_job_link_open(&host->link)) {
        send_request(host);
    } else {
        schedule(host, RETRY_US, on_due);
    }
}

/* ---- Responses. */

static void on_asked(struct sim_job_host *host, uint64_t instance,
                     const struct lq_run_answer *answer)
{
    struct call *call = &host->call;
    bool may_begin = answer->verdict == LQ_VERDICT_NOT_HOLDER;
    if (host->phase == ASK_AGAIN) {
        bool is_forgotten = may_begin && call->instance != 0 && instance != call->instance;
        host->run->checks.counts.events[SIM_JOB_FORGOTTEN] += is_forgotten;
        enter(host, is_forgotten ? RELEASE : BEGIN);
    } else if (may_begin && host->phase == ASK) {
        call->instance = instance;
        if (call->is_redo && answer->run.attempts > 0) {
            call->step = redo_step(answer->run.launched_ms, answer->run.launched_ms + 1);
        }
        enter(host, ACQUIRE);
    } else if (may_begin && !call->has_waited_again &&
               lq_run_is_in_window(&answer->run, &call->step)) {
        call->has_waited_again = true;
        enter(host, ACQUIRE);
    } else {
        end_call(host);
    }
}

/* Moves the call on by a period, if the recorded run is not in that window too. */
static bool move_on(struct sim_job_host *host, const struct lq_run_answer *answer)
{
    struct call *call = &host->call;
    struct lq_run_step step =
        sim_job_schedule_step(&host->schedule, call->clock_ms + host->schedule.period_ms);
    if (call->is_redo || lq_run_is_in_window(&answer->run, &step)) {
        return false;
    }
    call->clock_ms += host->schedule.period_ms;
    call->step = step;
    return true;
}

static void on_answer(struct sim_job_host *host, uint64_t instance,
                      const struct lq_run_answer *answer)
{
    struct sim *sim = host->run->sim;
    if (host->phase == ASK || host->phase == ASK_LATE || host->phase == ASK_AGAIN) {
        on_asked(host, instance, answer);
    } else if (host->phase == BEGIN && answer->verdict == LQ_VERDICT_OK) {
        uint64_t most_us = host->schedule.period_ms * SIM_MS / (sim_percent(sim, 75) ? 8 : 1);
        enter_after(host, WORK, sim_between(sim, 0, most_us));
    } else if (host->phase == FINISH && sim_percent(sim, 15) && move_on(host, answer)) {
        enter_after(host, BEGIN, sim_between(sim, 0, host->schedule.period_ms * SIM_MS / 2));
    } else {
        enter(host, RELEASE);
    }
}

static void on_refused(struct sim_job_host *host, const struct lq_frame *frame)
{
    if (frame->op == LQ_OP_FAILED && frame->failed_op == LQ_OP_EXTEND) {
        host->call.is_renewing = false;
    } else if (host->phase == ASK && frame->code == LQ_REASON_LEVEL) {
        end_call(host);
    } else if (host->phase == ASK && frame->code == LQ_REASON_QUARANTINE) {
        enter(host, ACQUIRE);
    } else if (host->phase != IDLE && host->phase != WORK) {
        schedule(host, 0, on_no_response);
    }
}

static void on_frame(void *argument, const struct lq_frame *frame,
                     const struct lq_run_answer *answer)
{
    struct sim_job_host *host = argument;
    if (host->phase == IDLE) {
        return;
    }
    if (answer != NULL) {
        on_answer(host, frame->instance, answer);
    } else if (lq_op_is_grant(frame->op)) {
        on_granted(host, frame->token);
    } else if (frame->op == LQ_OP_TIMEOUT && !host->call.is_forget) {
        enter(host, ASK_LATE);
    } else if (frame->op == LQ_OP_TIMEOUT || frame->op == LQ_OP_RELEASE ||
               (frame->op == LQ_OP_NOT_HELD && host->phase == RELEASE)) {
        end_call(host);
    } else if (frame->op == LQ_OP_RENEW) {
        on_leased(host);
    } else if (frame->op == LQ_OP_NOT_HELD) {
        host->call.is_lost = true;
        stop_renewing(host);
    } else if (frame->op == LQ_OP_FAILED || frame->op == LQ_OP_BUSY) {
        on_refused(host, frame);
    }
}

/* ---- Start and stop. */

void sim_job_hosts_start(struct sim_job_run *run)
{
    struct sim *sim = run->sim;
    uint32_t n_keys = (uint32_t)sim_between(sim, 1, SIM_JOB_KEYS);
    uint64_t period_ms = 500 * sim_between(sim, 2, 6);
    unsigned take_over_percent = 50 * (unsigned)sim_between(sim, 0, 2);
    uint64_t interval_key = sim_between(sim, 0, 4); /* may be none of them */
    run->n_hosts = n_keys * (unsigned)sim_between(sim, 2, 4);
    run->hosts = lq_calloc(run->n_hosts, sizeof *run->hosts);
    for (unsigned i = 0; i < run->n_hosts; i++) {
        struct sim_job_host *host = &run->hosts[i];
        *host = (struct sim_job_host){
            .run = run,
            .key = i % n_keys,
            .link = {.run = run, .owner = host, .on_frame = on_frame, .on_closed = on_closed},
            .late_link = {.run = run}};
        host->schedule = sim_job_schedule_draw(
            run, period_ms * (1 + host->key), host->key == interval_key ? SIM_JOB_ANY : SIM_JOB_AT);
        host->lease_ms = sim_percent(sim, 70) ? LQ_LEASE_MIN_MS : SIM_JOB_LEASE_MAX_MS;
        host->takes_over = sim_percent(sim, take_over_percent);
        end_call(host);
    }
}

void sim_job_hosts_stop(struct sim_job_run *run)
{
    for (unsigned i = 0; i < run->n_hosts; i++) {
        sim_job_link_done(&run->hosts[i].link);
        sim_job_link_done(&run->hosts[i].late_link);
    }
    lq_free(run->hosts);
}
