/* Generates RUN commands, with times at and next to the boundaries of the rules: the ends of the
 * window, the horizon, the age at which a record may be replaced, the next due time, and the gaps and
 * offsets of other zones. */
#include "table_gen.h"

#include "lq_heap.h"

#include <stdio.h>
#include <string.h>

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

void table_gen_job(struct table_gen *gen)
{
    static const uint8_t skip_percents[] = {0, 30, 85, 100};
    gen->is_steady = gen->is_scheduled && gen->model.is_level_8 && table_gen_chance(gen, 50);
    gen->skip_percent = skip_percents[below(gen, sizeof skip_percents)];
}

/* The padding ends the name, or one of its characters of 2 to 4 bytes, near the 80 bytes of a row. */
void table_gen_host_name(struct table_gen *gen, struct lq_command *command)
{
    static const char *const ends[] = {"",
                                       "\xC3\xA9\xE2\x82\xAC\xF0\x9F\x94\x92",
                                       " (ShedLock)",
                                       " (ShedLock)",
                                       " (ShedLock)x",
                                       "(ShedLock)"};
    size_t len = command->name_len, padded_len = 72 + below(gen, 10);
    if (len == 0 || table_gen_chance(gen, 30)) {
        return;
    }
    if (table_gen_chance(gen, 60)) {
        memset(gen->name + len, 'x', padded_len - len);
        len = padded_len;
    }
    len += (size_t)snprintf(gen->name + len, sizeof gen->name - len, "%s",
                            ends[below(gen, sizeof ends / sizeof *ends)]);
    if (table_gen_chance(gen, 40)) {
        len += (size_t)snprintf(gen->name + len, sizeof gen->name - len, "  10.0.0.7");
    }
    command->name_len = (uint8_t)len;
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
    } else if (what < 70 && run->schedule.next_ms != 0 &&
               run->schedule.next_ms < gen->wall_ms + SIM_RUN_SKEW_MS) {
        step.launched_ms = next_to(gen, run->schedule.next_ms);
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

static uint64_t draw_gap_ms(struct table_gen *gen)
{
    static const uint64_t gaps_ms[] = {1000, PERIOD_MS, HOUR_MS, HOUR_MS + 1, 24 * HOUR_MS};
    return gaps_ms[below(gen, sizeof gaps_ms / sizeof *gaps_ms)];
}

/* Makes the step long. */
static void draw_schedule(struct table_gen *gen, struct lq_run_step *step)
{
    static const int32_t offsets_s[] = {0,     0,         3600,          -18000,
                                        50400, INT32_MAX, INT32_MIN + 1, LQ_RUN_NO_OFFSET};
    uint64_t what = gen->is_steady ? 0 : below(gen, 100);
    step->is_long = true;
    step->schedule.next_ms = what < 35 ? step->to_ms
                             : what < 85
                                 ? lq_later(step->to_ms, step->launched_ms + draw_gap_ms(gen))
                             : what < 95 ? 0
                                         : UINT64_C(1) << 53;
    step->schedule.grace_s = table_gen_chance(gen, 80) ? 7200 : (uint32_t)lq_rand_next(&gen->rand);
    step->schedule.offset_s = offsets_s[below(gen, sizeof offsets_s / sizeof *offsets_s)];
}

/* Changes a long step to one from further west, which repeats the recorded run or just fails to. */
static void move_west(struct table_gen *gen, struct lq_run_step *step,
                      const struct sim_model_run *run)
{
    static const uint64_t distances_ms[] = {PERIOD_MS,          HOUR_MS,     2 * HOUR_MS,
                                            2 * HOUR_MS + 1000, 6 * HOUR_MS, 25 * HOUR_MS};
    uint64_t distance_ms = distances_ms[below(gen, sizeof distances_ms / sizeof *distances_ms)];
    uint64_t gap_ms = draw_gap_ms(gen), their_gap_ms = run->schedule.next_ms - run->launched_ms;
    uint64_t unit_ms = table_gen_chance(gen, 50) ? gap_ms : their_gap_ms;
    int64_t offset_s = run->schedule.offset_s - (int64_t)(distance_ms / 1000);
    step->launched_ms = run->launched_ms + distance_ms;
    if (table_gen_chance(gen, 60)) {
        step->launched_ms -= distance_ms / unit_ms * unit_ms;
    } else if (table_gen_chance(gen, 20)) {
        step->launched_ms += gap_ms;
    }
    if (table_gen_chance(gen, 15)) {
        step->launched_ms = next_to(gen, step->launched_ms);
    }
    step->from_ms = step->launched_ms;
    if (table_gen_chance(gen, 20)) {
        step->from_ms = lq_earlier(step->launched_ms, run->launched_ms + below(gen, 2));
    }
    step->to_ms = step->launched_ms + 1;
    step->schedule.next_ms = table_gen_chance(gen, 95) ? step->launched_ms + gap_ms : 0;
    step->schedule.offset_s =
        offset_s < INT32_MIN || table_gen_chance(gen, 5) ? LQ_RUN_NO_OFFSET : (int32_t)offset_s;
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

static struct lq_run_step draw_any_step(struct table_gen *gen, struct lq_command *command,
                                        const struct sim_model_run *run)
{
    struct lq_run_step step = draw_window(gen, run);
    uint64_t what = below(gen, 100);
    command->wall_ms = draw_wall_ms(gen, &step, run);
    if (what < (gen->is_steady ? 1 : 8)) {
        return (struct lq_run_step){.kind = LQ_STEP_FORGET};
    }
    if (gen->model.is_level_8 && table_gen_chance(gen, 75)) {
        draw_schedule(gen, &step);
    }
    if (what < 35) {
        step.kind = LQ_STEP_FINISH;
        step.status = table_gen_chance(gen, 40) ? 0 : (uint8_t)below(gen, 256);
        command->token = table_gen_chance(gen, 70) ? run->token : command->token;
        return step;
    }
    step.kind = what < 70 ? LQ_STEP_BEGIN : LQ_STEP_TAKE_OVER;
    if (what >= 92 && run->exists) { /* as --redo does */
        step = (struct lq_run_step){.kind = LQ_STEP_TAKE_OVER,
                                    .from_ms = run->launched_ms,
                                    .to_ms = run->launched_ms + 1,
                                    .launched_ms = run->launched_ms};
        command->wall_ms = step.launched_ms;
    } else if (step.is_long && run->exists && !gen->is_steady && table_gen_chance(gen, 50)) {
        move_west(gen, &step, run);
        command->wall_ms = step.launched_ms;
    }
    return step;
}

/* Finishes the recorded run, or begins the one of a later period. */
static struct lq_run_step draw_steady_step(struct table_gen *gen, struct lq_command *command,
                                           const struct sim_model_run *run)
{
    struct lq_run_step step = {.kind = LQ_STEP_BEGIN};
    if (run->exists && !run->has_status && table_gen_chance(gen, 60)) {
        step.kind = LQ_STEP_FINISH;
        step.status = (uint8_t)below(gen, 3);
        step.launched_ms = run->launched_ms;
        command->token = run->token;
    } else {
        step.launched_ms = lq_later(gen->wall_ms, run->launched_ms) + PERIOD_MS;
        step.launched_ms += table_gen_chance(gen, gen->skip_percent) ? PERIOD_MS : 0;
        gen->wall_ms = step.launched_ms;
    }
    step.from_ms = step.launched_ms / PERIOD_MS * PERIOD_MS;
    step.to_ms = step.from_ms + PERIOD_MS;
    draw_schedule(gen, &step);
    command->wall_ms = gen->wall_ms + below(gen, 1000);
    return step;
}

void table_gen_run(struct table_gen *gen, struct lq_command *command,
                   const struct sim_model_lock *lock)
{
    struct lq_run_step step = gen->is_steady && table_gen_chance(gen, 85)
                                  ? draw_steady_step(gen, command, &lock->run)
                                  : draw_any_step(gen, command, &lock->run);
    command->value = gen->step;
    command->value_len = (uint16_t)lq_run_step_encode(&step, gen->step);
    command->limit = gen->runs_limit;
    gen->wall_ms += table_gen_chance(gen, 5) ? below(gen, PERIOD_MS) : 0;
    if (below(gen, 200) == 0) {
        age_records(gen);
    }
}
