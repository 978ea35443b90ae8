/* Generates RUN commands, with times at and next to the boundaries of the rules: the ends of the
 * window, the horizon, and the age at which a record may be replaced. */
#include "table_gen.h"

#include "lq_heap.h"

#define PERIOD_MS UINT64_C(60000)
#define HOUR_MS   UINT64_C(3600000)

static uint64_t below(struct table_gen *gen, uint64_t n)
{
    return lq_rand_below(&gen->rand, n);
}

static uint64_t next_to(struct table_gen *gen, uint64_t ms)
{
    return ms + below(gen, 3) - 1;
}

static void age_records(struct table_gen *gen)
{
    uint64_t oldest_ms = gen->stamp.time_ms;
    for (size_t key = 0; key < TABLE_GEN_KEYS; key++) {
        const struct sim_model_run *run = &table_gen_lock(gen, key)->run;
        oldest_ms = run->exists ? lq_earlier(oldest_ms, run->began_ms) : oldest_ms;
    }
    gen->stamp.time_ms = lq_later(gen->stamp.time_ms, next_to(gen, oldest_ms + SIM_RUN_KEPT_MS));
}

static struct lq_run_step draw_window(struct table_gen *gen, const struct sim_model_run *run)
{
    struct lq_run_step step = {.launched_ms = gen->wall_ms};
    uint64_t what = below(gen, 100);
    if (what < 40 && run->exists) {
        step.launched_ms = next_to(gen, run->launched_ms);
    } else if (what < 55) {
        step.launched_ms -= below(gen, 3 * PERIOD_MS);
    } else if (what < 58) {
        step.launched_ms += HOUR_MS;
    }
    step.from_ms = step.launched_ms / PERIOD_MS * PERIOD_MS;
    step.to_ms = step.from_ms + PERIOD_MS;
    if (table_gen_chance(gen, 20)) {
        step.from_ms = step.launched_ms;
    }
    if (table_gen_chance(gen, 20)) {
        step.to_ms = step.launched_ms + 1;
    }
    return step;
}

/* Picks the clock of the node that received the step. */
static uint64_t draw_wall_ms(struct table_gen *gen, const struct lq_run_step *step,
                             const struct sim_model_run *run)
{
    uint64_t what = below(gen, 100);
    if (what < 10) {
        return next_to(gen, step->launched_ms - SIM_RUN_SKEW_MS);
    }
    if (what < 20 && run->exists) {
        return next_to(gen, run->launched_ms - SIM_RUN_HORIZON_MS);
    }
    return gen->wall_ms + (what < 30 ? HOUR_MS : 0);
}

void table_gen_run(struct table_gen *gen, struct lq_command *command,
                   const struct sim_model_lock *lock)
{
    struct lq_run_step step = draw_window(gen, &lock->run);
    uint64_t what = below(gen, 100);
    command->wall_ms = draw_wall_ms(gen, &step, &lock->run);
    if (what < 8) {
        step = (struct lq_run_step){.kind = LQ_STEP_FORGET};
    } else if (what < 35) {
        step.kind = LQ_STEP_FINISH;
        step.status = table_gen_chance(gen, 40) ? 0 : (uint8_t)below(gen, 256);
        command->token = table_gen_chance(gen, 70) ? lock->run.token : command->token;
    } else {
        step.kind = what < 70 ? LQ_STEP_BEGIN : LQ_STEP_TAKE_OVER;
    }
    lq_run_step_encode(&step, gen->step);
    command->value = gen->step;
    command->value_len = LQ_RUN_SHORT_STEP_BYTES;
    command->limit = gen->runs_limit;
    gen->wall_ms += table_gen_chance(gen, 5) ? below(gen, PERIOD_MS) : 0;
    if (below(gen, 200) == 0) {
        age_records(gen);
    }
}
