/* Tests the checks of job runs with handwritten histories on one key. They must accept each reason for
 * a second first attempt, and no other, and only the rows that the history explains. */
#include "sim_check_jobs.h"
#include "sim_reference_model.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define NOW_MS   UINT64_C(1000000)
#define AHEAD_MS (NOW_MS + SIM_RUN_HORIZON_MS + 1000)

/* ---- Stub world. */

struct sim {
    uint64_t now_us;
    char fault[300]; /* message of the first failed check, or "" */
};

uint64_t sim_now(const struct sim *sim)
{
    return sim->now_us;
}

void sim_fail(struct sim *sim, const char *format, ...)
{
    va_list arguments;
    if (sim->fault[0] == 0) {
        va_start(arguments, format);
        (void)vsnprintf(sim->fault, sizeof sim->fault, format, arguments);
        va_end(arguments);
    }
}

static struct sim world;
static struct sim_job_checks checks;
static uint32_t node;
static uint64_t wall_ms;
static struct lq_run_summary record; /* what the node reports */

static void setup(void)
{
    world = (struct sim){0};
    checks = (struct sim_job_checks){.sim = &world};
    record = (struct lq_run_summary){0};
    node = 1;
    wall_ms = NOW_MS;
}

static void teardown(void)
{
    sim_job_checks_done(&checks);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown);

#define EXPECT_FAULT(text) ck_assert_msg(strstr(world.fault, text) != NULL, "'%s'", world.fault)
#define EXPECT_NO_FAULT()  ck_assert_str_eq(world.fault, "")

/* ---- Histories. Windows are whole seconds. */

static size_t send_step(uint8_t kind, uint64_t token, uint64_t launched_ms)
{
    uint64_t from_ms = launched_ms / 1000 * 1000;
    world.now_us += SIM_MS;
    return sim_job_checks_sent(&checks,
                               &(struct sim_job_request){.node = node,
                                                         .token = token,
                                                         .is_exclusive = token != 0,
                                                         .wall_ms = wall_ms,
                                                         .step = {.kind = kind,
                                                                  .from_ms = from_ms,
                                                                  .to_ms = from_ms + 1000,
                                                                  .launched_ms = launched_ms}});
}

static struct lq_run_answer apply(size_t index, uint8_t verdict)
{
    const struct sim_job_request *request = &checks.requests[index];
    const struct sim_job_command command = {
        .node = node,
        .token = request->token,
        .us = world.now_us,
        .step = request->step,
        .answer = {.verdict = verdict, .wall_ms = wall_ms, .run = record}};
    sim_job_checks_applied(&checks, &command);
    return command.answer;
}

static void answer(size_t index, uint8_t verdict)
{
    struct lq_run_answer due = apply(index, verdict);
    sim_job_checks_answered(&checks, index, &due);
}

static void start_first(uint64_t token, uint64_t launched_ms)
{
    record = (struct lq_run_summary){
        .launched_ms = launched_ms, .attempts = 1, .status = LQ_RUN_NO_STATUS};
    answer(send_step(LQ_STEP_BEGIN, token, launched_ms), LQ_VERDICT_OK);
}

static void take_over(uint64_t token)
{
    record.attempts++;
    record.status = LQ_RUN_NO_STATUS;
    answer(send_step(LQ_STEP_TAKE_OVER, token, NOW_MS + token), LQ_VERDICT_OK);
}

static void back_up(void)
{
    checks.backup_us = ++world.now_us;
}

static void restore(void)
{
    checks.first_restored_node = ++node;
}

/* ---- First attempts. */

LQ_TEST(second_first_attempt_fails)
{
    start_first(1, NOW_MS);
    start_first(2, NOW_MS + 1000);
    EXPECT_NO_FAULT();
    start_first(3, NOW_MS + 1001);
    EXPECT_FAULT("once: a window has the same attempt twice");
}

LQ_TEST(earlier_window_must_not_start_after_a_later_one)
{
    start_first(1, NOW_MS + 1000);
    start_first(2, NOW_MS);
    EXPECT_FAULT("once: a run starts after that of a later window");
}

LQ_TEST(window_of_a_take_over_may_contain_two_runs)
{
    size_t index;
    start_first(1, NOW_MS);
    start_first(2, NOW_MS + 1000);
    index = send_step(LQ_STEP_TAKE_OVER, 3, NOW_MS);
    checks.requests[index].step.to_ms += 500;
    record.attempts++;
    answer(index, LQ_VERDICT_OK);
    EXPECT_NO_FAULT();
}

LQ_TEST(unanswered_forget_excuses_only_the_starts_around_it)
{
    start_first(1, NOW_MS);
    (void)send_step(LQ_STEP_FORGET, 2, 0);
    start_first(3, NOW_MS + 1);
    EXPECT_NO_FAULT();
    start_first(4, NOW_MS + 2);
    EXPECT_FAULT("once: ");
}

LQ_TEST(refused_forget_excuses_nothing)
{
    start_first(1, NOW_MS);
    sim_job_checks_refused(&checks, send_step(LQ_STEP_FORGET, 2, 0));
    start_first(3, NOW_MS + 1);
    EXPECT_FAULT("once: ");
}

LQ_TEST(restore_may_lose_a_run_from_after_the_backup)
{
    back_up();
    start_first(1, NOW_MS);
    restore();
    start_first(2, NOW_MS + 1);
    EXPECT_NO_FAULT();
}

LQ_TEST(restore_must_keep_a_run_from_before_the_backup)
{
    start_first(1, NOW_MS);
    back_up();
    restore();
    start_first(2, NOW_MS + 1);
    EXPECT_FAULT("once: ");
}

LQ_TEST(record_from_beyond_the_horizon_may_be_replaced)
{
    start_first(1, NOW_MS);
    wall_ms = AHEAD_MS;
    start_first(2, AHEAD_MS);
    wall_ms = NOW_MS;
    start_first(3, NOW_MS + 1);
    EXPECT_NO_FAULT();
    start_first(4, NOW_MS + 2);
    EXPECT_FAULT("once: ");
}

/* ---- Successes. */

LQ_TEST(done_needs_a_reported_success)
{
    start_first(1, NOW_MS);
    record.status = 0;
    answer(send_step(LQ_STEP_BEGIN, 0, NOW_MS + 1), LQ_VERDICT_SUCCEEDED);
    EXPECT_FAULT("done: ");
}

LQ_TEST(unanswered_finish_may_be_recorded)
{
    start_first(1, NOW_MS);
    (void)send_step(LQ_STEP_FINISH, 1, NOW_MS);
    record.status = 0;
    record.success_ms = NOW_MS;
    answer(send_step(LQ_STEP_BEGIN, 0, NOW_MS + 1), LQ_VERDICT_SUCCEEDED);
    EXPECT_NO_FAULT();
}

LQ_TEST(success_of_an_earlier_attempt_does_not_count)
{
    start_first(1, NOW_MS);
    take_over(2);
    (void)send_step(LQ_STEP_FINISH, 1, NOW_MS);
    EXPECT_NO_FAULT();
    record.status = 0;
    answer(send_step(LQ_STEP_BEGIN, 0, NOW_MS + 1), LQ_VERDICT_SUCCEEDED);
    EXPECT_FAULT("done: ");
}

LQ_TEST(recorded_success_must_not_be_taken_over)
{
    start_first(1, NOW_MS);
    record.status = 0;
    answer(send_step(LQ_STEP_FINISH, 1, NOW_MS), LQ_VERDICT_OK);
    take_over(2);
    EXPECT_FAULT("once: a success is repeated");
}

/* ---- Past runs. */

static struct sim_job_past past; /* what the record has */

/* Applies a begin at level 8, whose run is due every second. `token` also serves as its entry's index. */
static void apply_long(uint64_t token, uint64_t launched_ms, int32_t offset_s, uint8_t verdict)
{
    size_t index = send_step(LQ_STEP_BEGIN, token, launched_ms);
    struct sim_job_command command = {
        .node = node,
        .token = token,
        .index = token,
        .level = LQ_LEVEL_PAST_RUNS,
        .step = checks.requests[index].step,
        .answer = {.verdict = verdict,
                   .wall_ms = wall_ms,
                   .run = {.launched_ms = launched_ms, .attempts = 1}}};
    sim_job_checks_applied(&checks, &command);
    command.step.is_long = true;
    command.step.schedule =
        (struct lq_run_schedule){.next_ms = launched_ms + 1000, .offset_s = offset_s};
    if (verdict == LQ_VERDICT_OK) {
        past.started_ms = wall_ms;
        past.schedule = command.step.schedule;
    }
    sim_job_check_past(&checks, &command, &past);
}

static void add_row(uint16_t status, uint64_t launched_ms)
{
    past.rows[past.n_rows++] =
        (struct lq_past_run){.first_ms = launched_ms,
                             .launched_ms = launched_ms,
                             .started_ms = status == SIM_RUN_STATUS_MISSED ? 0 : wall_ms,
                             .count = 1,
                             .status = status};
}

static void lose_first_run(void)
{
    past = (struct sim_job_past){0};
    apply_long(1, NOW_MS, 0, LQ_VERDICT_OK);
    add_row(SIM_RUN_STATUS_LOST, NOW_MS);
}

LQ_TEST(rows_must_add_up_to_the_attempts)
{
    lose_first_run();
    apply_long(2, NOW_MS + 1000, 0, LQ_VERDICT_OK);
    past.rows[0].launched_ms += 1000;
    past.rows[0].count++;
    apply_long(3, NOW_MS + 2000, 0, LQ_VERDICT_OK);
    EXPECT_NO_FAULT();
    past.rows[0].first_ms = past.rows[0].launched_ms += 1000;
    past.rows[0].count = 1;
    apply_long(4, NOW_MS + 3000, 0, LQ_VERDICT_OK);
    EXPECT_FAULT("rows: an attempt or a missed run has no row");
}

LQ_TEST(missed_run_must_have_a_row)
{
    lose_first_run();
    add_row(SIM_RUN_STATUS_MISSED, NOW_MS + 1000);
    apply_long(2, NOW_MS + 2000, 0, LQ_VERDICT_OK);
    EXPECT_NO_FAULT();
    add_row(SIM_RUN_STATUS_LOST, NOW_MS + 2000);
    apply_long(3, NOW_MS + 4000, 0, LQ_VERDICT_OK);
    EXPECT_FAULT("rows: a row differs");
}

LQ_TEST(run_that_a_restore_has_lost_is_not_missed)
{
    lose_first_run();
    apply_long(2, NOW_MS + 1000, 0, LQ_VERDICT_OK);
    sim_job_checks_restored(&checks, 1);
    apply_long(3, NOW_MS + 2000, 0, LQ_VERDICT_OK);
    EXPECT_NO_FAULT();
    sim_job_checks_restored(&checks, 1);
    add_row(SIM_RUN_STATUS_MISSED, NOW_MS + 1000);
    apply_long(4, NOW_MS + 2000, 0, LQ_VERDICT_OK);
    EXPECT_FAULT("rows: a run is shown as missed");
}

LQ_TEST(only_another_zones_run_is_refused)
{
    past = (struct sim_job_past){0};
    apply_long(1, NOW_MS, 0, LQ_VERDICT_OK);
    apply_long(2, NOW_MS + 1000, -3 * 3600, LQ_VERDICT_CLOCKS_DIFFER);
    EXPECT_FAULT("zones: a step is refused");
}

/* ---- Commands. */

LQ_TEST(applied_step_must_not_be_refused)
{
    size_t index = send_step(LQ_STEP_BEGIN, 1, NOW_MS);
    (void)apply(index, LQ_VERDICT_OK);
    sim_job_checks_refused(&checks, index);
    EXPECT_FAULT("steps: a step is applied that was refused");
}

LQ_TEST(answer_must_be_that_of_the_command)
{
    size_t index = send_step(LQ_STEP_BEGIN, 0, NOW_MS);
    struct lq_run_answer due = apply(index, LQ_VERDICT_NOT_HOLDER);
    start_first(1, NOW_MS);
    due.run = record;
    sim_job_checks_answered(&checks, index, &due);
    EXPECT_FAULT("steps: no command had this answer");
}
