/* The records of runs in the reference model. The numbered rules are those for a begin in
 * docs/internals/protocol.md, "Runs". */
#include "sim_reference_model_impl.h"

#include "lq_check.h"

#include <string.h>

static bool is_this_run(const struct sim_model_run *run, const struct lq_run_step *step)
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
    *oldest = (struct sim_model_run){0};
    model->n_runs--;
    model->n_replaced_runs++;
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
    if (is_this_run(run, step) && run->has_status && run->status == 0) { /* 2 */
        return LQ_VERDICT_SUCCEEDED;
    }
    if (run->exists && run->launched_ms >= step->to_ms && !is_beyond) { /* 3 */
        return LQ_VERDICT_LATER_RUN;
    }
    if (holder == NULL) { /* 4 */
        return LQ_VERDICT_NOT_HOLDER;
    }
    if (is_this_run(run, step)) {
        if (run->token == command->token) { /* 5 */
            return run->has_status ? LQ_VERDICT_UNFINISHED : LQ_VERDICT_OK;
        }
        if (step->kind == LQ_STEP_BEGIN) { /* 6 */
            return LQ_VERDICT_UNFINISHED;
        }
    } else if (!run->exists && !find_room(model, command->limit)) { /* 7 */
        return LQ_VERDICT_FULL;
    } else { /* 8 */
        model->n_runs += !run->exists;
        *run = (struct sim_model_run){.exists = true,
                                      .launched_ms = step->launched_ms,
                                      .success_ms = is_beyond ? 0 : run->success_ms};
    }
    add_attempt(model, run, holder);
    return LQ_VERDICT_OK;
}

static enum lq_run_verdict finish(const struct sim_model *model, struct sim_model_run *run,
                                  uint64_t token, const struct lq_run_step *step)
{
    if (!is_this_run(run, step) || token != run->token) {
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
    lock->run = (struct sim_model_run){0};
    model->n_runs--;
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
