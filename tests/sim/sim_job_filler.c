/* A client that begins runs on ever new keys until the table of records is full, and then takes any
 * place that becomes free. The checks do not see its steps. */
#include "sim_job_run.h"

#include "lq_limits.h"
#include "lq_mem.h"

#include <stdio.h>

#define STEP_US  (100 * SIM_MS)
#define PER_STEP 128

struct sim_job_filler {
    struct sim_job_link link;
    unsigned n_keys, n_begins;
    unsigned n_wanted; /* acquires that the next step sends */
    uint64_t answered_us;
};

static void begin(struct sim_job_filler *filler, const struct lq_frame *grant)
{
    struct sim_job_run *run = filler->link.run;
    const struct lq_run_step step = {.kind = LQ_STEP_BEGIN, .to_ms = 2, .launched_ms = 1};
    uint8_t bytes[LQ_RUN_LONG_STEP_BYTES];
    lq_run_step_encode(&step, bytes);
    sim_job_link_send(&filler->link, &(struct lq_frame){.op = LQ_OP_RUN,
                                                        .token = grant->token,
                                                        .value = bytes,
                                                        .value_len = LQ_RUN_SHORT_STEP_BYTES,
                                                        .key = grant->key,
                                                        .key_len = grant->key_len});
    run->checks.may_be_full = ++filler->n_begins + run->n_hosts >= LQ_RUNS_MAX;
}

static void on_frame(void *argument, const struct lq_frame *frame,
                     const struct lq_run_answer *answer)
{
    struct sim_job_filler *filler = argument;
    if (frame->op == LQ_OP_ACQUIRE) {
        begin(filler, frame);
    } else if (answer != NULL) {
        bool is_more = answer->verdict == LQ_VERDICT_OK && filler->n_wanted < PER_STEP - 1;
        filler->n_wanted += is_more ? 2 : 0;
        filler->answered_us = filler->link.run->sim->now_us;
    }
}

static void on_step(struct sim *sim, void *argument)
{
    struct sim_job_filler *filler = argument;
    if (sim->now_us > filler->answered_us + 2 * SIM_S) { /* try another node */
        sim_job_link_close(&filler->link);
        filler->answered_us = sim->now_us;
    }
    for (unsigned i = 0; i <= filler->n_wanted && sim_job_link_open(&filler->link); i++) {
        char key[16];
        int len = snprintf(key, sizeof key, "f%u", ++filler->n_keys);
        sim_job_link_send(&filler->link, &(struct lq_frame){.op = LQ_OP_ACQUIRE,
                                                            .lease_s = 1,
                                                            .owner = filler->n_keys,
                                                            .key = (const uint8_t *)key,
                                                            .key_len = (uint16_t)len});
    }
    filler->n_wanted = 0;
    (void)sim_at(sim, sim->now_us + STEP_US, on_step, filler);
}

void sim_job_filler_start(struct sim_job_run *run)
{
    run->filler = lq_calloc(1, sizeof *run->filler);
    run->filler->link =
        (struct sim_job_link){.run = run, .owner = run->filler, .on_frame = on_frame};
    (void)sim_at(run->sim, STEP_US, on_step, run->filler);
}

void sim_job_filler_stop(struct sim_job_run *run)
{
    if (run->filler != NULL) {
        sim_job_link_done(&run->filler->link);
        lq_free(run->filler);
    }
}
