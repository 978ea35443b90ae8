/* Keeps a diary of each key from the applied commands: every attempt that a later one has followed at
 * feature level 8, and every due time that passed without a run. A record's rows must add up to the
 * diary, however they are merged, and a step must be refused for its zone exactly when the diary says so. */
#include "sim_check_jobs.h"

#include "lq_mem.h"
#include "sim_reference_model.h"

static void fail_on(const struct sim_job_checks *checks, const struct sim_job_command *command,
                    const char *what)
{
    sim_job_fail(checks,
                 &(struct sim_job_request){.key = command->key,
                                           .node = command->node,
                                           .token = command->token,
                                           .step = command->step},
                 what);
}

static bool is_begin(const struct sim_job_command *command)
{
    return command->step.kind == LQ_STEP_BEGIN || command->step.kind == LQ_STEP_TAKE_OVER;
}

/* ---- The diary. */

static void clear(struct sim_job_diary *diary)
{
    lq_free(diary->past);
    *diary = (struct sim_job_diary){0};
}

static void add(struct sim_job_diary *diary, struct sim_job_attempt attempt)
{
    diary->past = lq_realloc(diary->past, diary->n_past + 1, sizeof *diary->past);
    diary->past[diary->n_past++] = attempt;
}

static void note_start(struct sim_job_diary *diary, const struct sim_job_command *command)
{
    const struct lq_run_step *step = &command->step;
    bool has_rows = command->level >= LQ_LEVEL_PAST_RUNS;
    bool is_new_run = command->answer.run.attempts == 1;
    uint64_t next_ms = diary->schedule.next_ms;
    if (has_rows && diary->token != 0) {
        add(diary, diary->latest);
    }
    if (is_new_run && next_ms != 0 && next_ms < step->from_ms) {
        add(diary,
            (struct sim_job_attempt){.launched_ms = next_ms, .status = SIM_RUN_STATUS_MISSED});
    }
    if (step->is_long || is_new_run) {
        diary->schedule = step->schedule;
    }
    diary->token = command->token;
    diary->forgotten_next_ms = 0;
    diary->latest = (struct sim_job_attempt){.launched_ms = command->answer.run.launched_ms,
                                             .started_ms = has_rows ? command->answer.wall_ms : 0,
                                             .status = SIM_RUN_STATUS_LOST};
}

static bool starts_attempt(const struct sim_job_diary *diary, const struct sim_job_command *command)
{
    return is_begin(command) && command->answer.verdict == LQ_VERDICT_OK &&
           (command->token != diary->token ||
            command->answer.run.launched_ms != diary->latest.launched_ms);
}

static void note(struct sim_job_diary *diary, const struct sim_job_command *command)
{
    bool is_ok = command->answer.verdict == LQ_VERDICT_OK;
    if (starts_attempt(diary, command)) {
        note_start(diary, command);
    } else if (is_ok && command->step.kind == LQ_STEP_FINISH) {
        diary->latest.status = command->answer.run.status;
        diary->latest.duration_ms = command->answer.run.duration_ms;
    } else if (is_ok && command->step.kind == LQ_STEP_FORGET) {
        clear(diary);
    }
}

void sim_job_diaries_clear(struct sim_job_checks *checks)
{
    for (size_t key = 0; key < SIM_JOB_KEYS; key++) {
        clear(&checks->diaries[key]);
    }
}

void sim_job_checks_restored(struct sim_job_checks *checks, uint64_t index)
{
    sim_job_diaries_clear(checks);
    for (size_t i = 0; i < checks->n_commands && checks->commands[i].index <= index; i++) {
        note(&checks->diaries[checks->commands[i].key], &checks->commands[i]);
    }
    for (size_t key = 0; key < SIM_JOB_KEYS; key++) {
        checks->diaries[key].forgotten_next_ms = checks->diaries[key].schedule.next_ms;
        checks->diaries[key].schedule = (struct lq_run_schedule){0};
    }
}

/* ---- Checks. */

static bool has_zone(const struct lq_run_schedule *schedule)
{
    return schedule->next_ms != 0 && schedule->offset_s != LQ_RUN_NO_OFFSET;
}

/* No period here is over an hour, so only a zone that is over two hours further west counts. */
static bool repeats_other_zone(const struct sim_job_diary *diary, const struct lq_run_step *step)
{
    uint64_t launched_ms = diary->latest.launched_ms, next_ms = diary->schedule.next_ms, excess_ms;
    if (!has_zone(&diary->schedule) || !has_zone(&step->schedule) ||
        diary->schedule.offset_s - step->schedule.offset_s <= 2 * 3600 ||
        launched_ms >= step->from_ms || next_ms <= step->launched_ms) {
        return false;
    }
    excess_ms = launched_ms - step->launched_ms +
                1000 * (uint64_t)(diary->schedule.offset_s - step->schedule.offset_s);
    return excess_ms % (next_ms - launched_ms) == 0 ||
           excess_ms % (step->schedule.next_ms - step->launched_ms) == 0;
}

static void check_zone(struct sim_job_checks *checks, const struct sim_job_command *command)
{
    bool is_refused = command->answer.verdict == LQ_VERDICT_CLOCKS_DIFFER;
    if (!is_begin(command) ||
        command->step.launched_ms > command->answer.wall_ms + SIM_RUN_SKEW_MS) {
        return;
    }
    if (is_refused != repeats_other_zone(&checks->diaries[command->key], &command->step)) {
        fail_on(checks, command,
                is_refused ? "zones: a step is refused that repeats no run"
                           : "zones: a step that repeats another zone's run is not refused");
    }
    checks->counts.events[SIM_JOB_OTHER_ZONE] += is_refused;
}

/* Returns whether the row stands for the `row->count` attempts from `first` on. */
static bool stands_for(const struct lq_past_run *row, const struct sim_job_attempt *first)
{
    const struct sim_job_attempt *last = first + row->count - 1;
    for (size_t i = 0; i < row->count; i++) {
        if (first[i].status != row->status) {
            return false;
        }
    }
    return row->first_ms == first->launched_ms && row->launched_ms == last->launched_ms &&
           row->started_ms == last->started_ms && row->duration_ms == last->duration_ms;
}

static const char *past_error(const struct sim_job_diary *diary, const struct sim_job_past *past)
{
    size_t n_left = diary->n_past;
    for (size_t i = past->n_rows; i-- > 0;) {
        const struct lq_past_run *row = &past->rows[i];
        if (row->count == 0 || row->count > n_left ||
            !stands_for(row, &diary->past[n_left - row->count])) {
            return row->status == SIM_RUN_STATUS_MISSED
                       ? "rows: a run is shown as missed that was not"
                       : "rows: a row differs from the attempts and the missed runs";
        }
        n_left -= row->count;
    }
    if (n_left > 0 && past->n_rows < SIM_RUN_ROWS) {
        return "rows: an attempt or a missed run has no row";
    }
    if (past->started_ms != diary->latest.started_ms ||
        !sim_job_is_same_schedule(&past->schedule, &diary->schedule)) {
        return "rows: the record has the wrong start or schedule";
    }
    return NULL;
}

static void count_start(struct sim_job_checks *checks, const struct sim_job_command *command)
{
    const struct sim_job_diary *diary = &checks->diaries[command->key];
    const struct lq_run_step *step = &command->step;
    uint64_t *events = checks->counts.events;
    bool is_new_run = command->answer.run.attempts == 1, has_next = diary->schedule.next_ms != 0;
    events[SIM_JOB_ANY_BEGUN] += step->is_long && step->schedule.offset_s == LQ_RUN_NO_OFFSET;
    events[SIM_JOB_UNWATCHED] += has_next && !step->is_long && is_new_run;
    events[SIM_JOB_REDONE] += has_next && step->to_ms == step->from_ms + 1 && !is_new_run;
    events[SIM_JOB_NOT_MISSED] +=
        is_new_run && diary->forgotten_next_ms != 0 && diary->forgotten_next_ms < step->from_ms;
}

static void count_rows(struct sim_job_checks *checks, const struct sim_job_past *past)
{
    uint64_t *events = checks->counts.events;
    for (size_t i = 0; i < past->n_rows; i++) {
        const struct lq_past_run *row = &past->rows[i];
        events[SIM_JOB_MISSED_ROW] += row->status == SIM_RUN_STATUS_MISSED;
        events[SIM_JOB_LOST_ROW] += row->status == SIM_RUN_STATUS_LOST;
        events[SIM_JOB_MERGED_ROW] += row->count > 1;
        events[SIM_JOB_EARLY_ROW] += row->status != SIM_RUN_STATUS_MISSED && row->started_ms == 0;
    }
}

void sim_job_check_past(struct sim_job_checks *checks, const struct sim_job_command *command,
                        const struct sim_job_past *past)
{
    struct sim_job_diary *diary = &checks->diaries[command->key];
    const char *error;
    if (command->step.is_long && command->level < LQ_LEVEL_PAST_RUNS) {
        fail_on(checks, command, "levels: a long step is applied below level 8");
    }
    check_zone(checks, command);
    if (starts_attempt(diary, command)) {
        count_start(checks, command);
        count_rows(checks, past);
    }
    note(diary, command);
    error = past_error(diary, past);
    if (error != NULL) {
        fail_on(checks, command, error);
    }
}
