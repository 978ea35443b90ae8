/* The records of runs in the reference model. The numbered rules are those for a begin in
 * docs/internals/protocol.md, "Runs". */
#include "sim_reference_model_impl.h"

#include "lq_check.h"
#include "lq_mem.h"

#include <string.h>

#define HOUR_S INT64_C(3600)

bool sim_model_is_this_run(const struct sim_model_run *run, const struct lq_run_step *step)
{
    return run->exists && step->from_ms <= run->launched_ms && run->launched_ms < step->to_ms;
}

static const struct sim_model_holder *
exclusive_holder(const struct sim_model *model, const struct sim_model_lock *lock, uint64_t token)
{
    const struct sim_model_holder *holder = sim_model_find(lock, token);
    bool is_exclusive = holder != NULL && holder->limit == 1 && holder->pool == 0;
    return is_exclusive && model->time_ms < holder->end_ms ? holder : NULL;
}

static bool is_key_lower(uint32_t a, uint32_t b)
{
    uint8_t names[2][SIM_KEY_NAME] = {{0}};
    (void)sim_key_name(a, names[0]);
    (void)sim_key_name(b, names[1]);
    return memcmp(names[0], names[1], SIM_KEY_NAME) < 0;
}

static void delete_record(struct sim_model *model, struct sim_model_run *run)
{
    lq_free(run->rows);
    *run = (struct sim_model_run){0};
    model->n_runs--;
}

/* Returns whether one more record fits, if necessary in place of the oldest. */
static bool find_room(struct sim_model *model, uint16_t limit)
{
    struct sim_model_run *oldest = NULL;
    uint32_t oldest_key = 0;
    if (model->n_runs < limit) {
        return true;
    }
    for (uint32_t key = 0; key < SIM_KEYS; key++) {
        struct sim_model_run *run = &model->locks[key].run;
        if (run->exists && (oldest == NULL || run->began_ms < oldest->began_ms ||
                            (run->began_ms == oldest->began_ms && is_key_lower(key, oldest_key)))) {
            oldest = run;
            oldest_key = key;
        }
    }
    if (oldest == NULL || model->time_ms - oldest->began_ms <= SIM_RUN_KEPT_MS) {
        return false;
    }
    delete_record(model, oldest);
    model->run_cases[SIM_RUN_REPLACED]++;
    return true;
}

static bool has_zone(const struct lq_run_schedule *schedule)
{
    return schedule->next_ms != 0 && schedule->offset_s != INT32_MIN;
}

/* The three conditions of "Runs in another zone". */
static bool repeats_other_zone(struct sim_model *model, const struct sim_model_run *run,
                               const struct lq_run_step *step)
{
    const struct lq_run_schedule *theirs = &run->schedule, *ours = &step->schedule;
    int64_t their_ms = (int64_t)run->launched_ms, our_ms = (int64_t)step->launched_ms;
    int64_t their_gap_ms = (int64_t)theirs->next_ms - their_ms;
    int64_t our_gap_ms = (int64_t)ours->next_ms - our_ms;
    int64_t lower_s = (int64_t)theirs->offset_s - ours->offset_s;
    int64_t excess_ms = their_ms - our_ms + 1000 * lower_s;
    if (!step->is_long || !has_zone(theirs) || !has_zone(ours)) {
        return false;
    }
    if (run->launched_ms >= step->from_ms || theirs->next_ms <= step->launched_ms) {
        return false;
    }
    if (excess_ms < 0 || (excess_ms % their_gap_ms != 0 && excess_ms % our_gap_ms != 0)) {
        return false;
    }
    if (our_gap_ms <= 1000 * HOUR_S && lower_s <= 2 * HOUR_S) {
        model->run_cases[SIM_RUN_CLOCKS_BACK]++;
        return false;
    }
    model->run_cases[SIM_RUN_OTHER_ZONE]++;
    return true;
}

static void add_attempt(const struct sim_model *model, struct sim_model_run *run,
                        const struct sim_model_holder *holder)
{
    run->attempts++;
    run->token = holder->token;
    run->name = holder->name;
    run->began_ms = model->time_ms;
    run->has_status = false;
    run->status = 0;
    run->duration_ms = 0;
}

static enum lq_run_verdict begin(struct sim_model *model, struct sim_model_lock *lock,
                                 const struct lq_command *command, const struct lq_run_step *step)
{
    const struct sim_model_holder *holder = exclusive_holder(model, lock, command->token);
    struct sim_model_run *run = &lock->run;
    uint64_t horizon_ms = command->wall_ms + SIM_RUN_HORIZON_MS;
    bool is_beyond = run->exists && run->launched_ms > horizon_ms;
    if (step->launched_ms > command->wall_ms + SIM_RUN_SKEW_MS) { /* 1 */
        return LQ_VERDICT_CLOCKS_DIFFER;
    }
    if (sim_model_is_this_run(run, step) && run->has_status && run->status == 0) { /* 2 */
        return LQ_VERDICT_SUCCEEDED;
    }
    if (run->exists && run->launched_ms >= step->to_ms && !is_beyond) { /* 3 */
        return LQ_VERDICT_LATER_RUN;
    }
    if (repeats_other_zone(model, run, step)) { /* 4 */
        return LQ_VERDICT_CLOCKS_DIFFER;
    }
    if (holder == NULL) { /* 5 */
        return LQ_VERDICT_NOT_HOLDER;
    }
    if (sim_model_is_this_run(run, step)) {
        if (run->token == command->token) { /* 6 */
            return run->has_status ? LQ_VERDICT_UNFINISHED : LQ_VERDICT_OK;
        }
        if (step->kind == LQ_STEP_BEGIN) { /* 7 */
            return LQ_VERDICT_UNFINISHED;
        }
    } else if (!run->exists && !find_room(model, command->limit)) { /* 9 */
        return LQ_VERDICT_FULL;
    }
    if (model->is_level_8) {
        sim_model_keep_past(model, run, step, command->wall_ms);
    }
    if (!sim_model_is_this_run(run, step)) { /* 10 */
        model->n_runs += !run->exists;
        run->exists = true;
        run->attempts = 0;
        run->launched_ms = step->launched_ms;
        run->success_ms = is_beyond ? 0 : run->success_ms;
    }
    add_attempt(model, run, holder);
    return LQ_VERDICT_OK;
}

static enum lq_run_verdict finish(const struct sim_model *model, struct sim_model_run *run,
                                  uint64_t token, const struct lq_run_step *step)
{
    if (!sim_model_is_this_run(run, step) || token != run->token) {
        return LQ_VERDICT_NOT_HOLDER;
    }
    if (!run->has_status) {
        run->has_status = true;
        run->status = step->status;
        run->duration_ms = model->time_ms - run->began_ms;
        if (step->status == 0) {
            run->success_ms = run->launched_ms;
        }
    }
    return LQ_VERDICT_OK;
}

static enum lq_run_verdict forget(struct sim_model *model, struct sim_model_lock *lock,
                                  uint64_t token)
{
    if (exclusive_holder(model, lock, token) == NULL) {
        return LQ_VERDICT_NOT_HOLDER;
    }
    if (!lock->run.exists) {
        return LQ_VERDICT_NO_RECORD;
    }
    delete_record(model, &lock->run);
    return LQ_VERDICT_OK;
}

enum lq_run_verdict sim_model_run_step(struct sim_model *model, struct sim_model_lock *lock,
                                       const struct lq_command *command)
{
    struct lq_run_step step;
    LQ_CHECK(lq_run_step_decode(command->value, command->value_len, &step));
    if (step.kind == LQ_STEP_FORGET) {
        return forget(model, lock, command->token);
    }
    return step.kind == LQ_STEP_FINISH ? finish(model, &lock->run, command->token, &step)
                                       : begin(model, lock, command, &step);
}
