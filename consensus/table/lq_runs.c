/* Applies RUN commands. The functions mirror the rules in docs/internals/protocol.md, "Runs". */
#include "lq_check.h"
#include "lq_run_records.h"
#include "lq_table_impl.h"

#include <string.h>

/* A RUN command, and what the table knows about its key. */
struct run {
    struct lq_table *table;
    const struct lq_command *command;
    struct lq_run_step step;
    const struct lq_run_record *record; /* or NULL */
    bool is_recorded;                   /* the record is that of the step's window */
};

/* An exclusive holder may be stored as a sharer, so only its own limit tells. */
static bool find_exclusive_holder(const struct run *run, struct lq_holder *ret_holder)
{
    const struct lq_command *command = run->command;
    return lq_table_grant(run->table, command->key, command->key_len, command->token, ret_holder) &&
           ret_holder->own_limit == 1 && ret_holder->n_slots == 0 &&
           ret_holder->end_ms > run->table->time_ms;
}

/* Returns false if the table is full, and no record is old enough to be replaced. */
static bool make_room(const struct run *run)
{
    uint64_t now_ms = run->table->time_ms;
    const struct lq_run_record *oldest;
    if (lq_table_count_runs(run->table) < run->command->limit) {
        return true;
    }
    oldest = lq_run_records_oldest(run->table, now_ms - lq_earlier(now_ms, LQ_RUN_KEPT_MS));
    if (oldest != NULL) {
        lq_run_records_remove(run->table, oldest);
    }
    return oldest != NULL;
}

static void start_attempt(const struct run *run, const struct lq_holder *holder)
{
    struct lq_run_record next = {
        .run = {.launched_ms = run->step.launched_ms, .attempts = 1, .status = LQ_RUN_NO_STATUS},
        .token = holder->token,
        .began_ms = run->table->time_ms,
        .name_len = holder->name_len};
    if (holder->name_len > 0) {
        memcpy(next.name, holder->name, holder->name_len);
    }
    if (run->is_recorded) {
        next.run.launched_ms = run->record->run.launched_ms;
        next.run.attempts = (uint32_t)lq_earlier(run->record->run.attempts + 1ULL, UINT32_MAX);
    }
    /* A success by a clock that was far ahead would keep an alert from firing until that date. */
    if (run->record != NULL && run->record->run.launched_ms < run->step.to_ms) {
        next.run.success_ms = run->record->run.success_ms;
    }
    lq_run_records_put(run->table, run->command->key, run->command->key_len, &next);
}

static enum lq_run_verdict begin(const struct run *run)
{
    const struct lq_run_record *record = run->record;
    uint64_t horizon_ms = run->command->wall_ms + LQ_RUN_HORIZON_MS;
    struct lq_holder holder;
    if (run->step.launched_ms > run->command->wall_ms + LQ_RUN_SKEW_MS) {
        return LQ_VERDICT_CLOCKS_DIFFER;
    }
    if (run->is_recorded && record->run.status == 0) {
        return LQ_VERDICT_SUCCEEDED;
    }
    /* A record beyond the horizon was made while a client and a node both had a wrong clock. It must
     * not block the job until that date. */
    if (record != NULL && record->run.launched_ms >= run->step.to_ms &&
        record->run.launched_ms <= horizon_ms) {
        return LQ_VERDICT_LATER_RUN;
    }
    if (!find_exclusive_holder(run, &holder)) {
        return LQ_VERDICT_NOT_HOLDER;
    }
    if (run->is_recorded && record->token == holder.token) { /* the request was sent again */
        return record->run.status == LQ_RUN_NO_STATUS ? LQ_VERDICT_OK : LQ_VERDICT_UNFINISHED;
    }
    if (run->is_recorded && run->step.kind != LQ_STEP_TAKE_OVER) {
        return LQ_VERDICT_UNFINISHED;
    }
    if (record == NULL && !make_room(run)) {
        return LQ_VERDICT_FULL;
    }
    if (record != NULL && record->run.status == LQ_RUN_NO_STATUS &&
        !lq_run_record_is_from_shedlock(record)) {
        lq_monitor_failed_run(run->table, record);
    }
    start_attempt(run, &holder);
    return LQ_VERDICT_OK;
}

/* The record's token suffices, so that an outage which outlasts the lease loses no success. */
static enum lq_run_verdict finish(const struct run *run)
{
    if (!run->is_recorded || run->record->token != run->command->token) {
        return LQ_VERDICT_NOT_HOLDER;
    }
    if (run->record->run.status == LQ_RUN_NO_STATUS) {
        struct lq_run_record next = *run->record;
        next.run.status = run->step.status;
        next.run.duration_ms = run->table->time_ms - next.began_ms;
        next.run.success_ms = next.run.status == 0 ? next.run.launched_ms : next.run.success_ms;
        lq_run_records_put(run->table, run->command->key, run->command->key_len, &next);
        if (next.run.status != 0) {
            lq_monitor_failed_run(
                run->table, lq_table_run(run->table, run->command->key, run->command->key_len));
        }
    }
    return LQ_VERDICT_OK;
}

static enum lq_run_verdict forget(const struct run *run)
{
    struct lq_holder holder;
    if (!find_exclusive_holder(run, &holder)) {
        return LQ_VERDICT_NOT_HOLDER;
    }
    if (run->record == NULL) {
        return LQ_VERDICT_NO_RECORD;
    }
    lq_run_records_remove(run->table, run->record);
    return LQ_VERDICT_OK;
}

static enum lq_run_verdict decide(const struct run *run)
{
    switch ((enum lq_run_step_kind)run->step.kind) {
    case LQ_STEP_BEGIN:
    case LQ_STEP_TAKE_OVER:
        return begin(run);
    case LQ_STEP_FINISH:
        return finish(run);
    case LQ_STEP_FORGET:
        return forget(run);
    }
    LQ_BUG("invalid step of a run");
}

void lq_runs_apply(struct lq_apply *apply)
{
    const struct lq_command *command = apply->command;
    struct run run = {.table = apply->table,
                      .command = command,
                      .record = lq_table_run(apply->table, command->key, command->key_len)};
    LQ_CHECK(lq_run_step_decode(command->value, command->value_len, &run.step));
    run.is_recorded = run.record != NULL && lq_run_is_in_window(&run.record->run, &run.step);
    lq_outcomes_add(apply->outcomes, (struct lq_outcome){.kind = LQ_OUTCOME_RUN,
                                                         .origin = command->origin,
                                                         .seq = command->seq,
                                                         .cause = decide(&run)});
}
