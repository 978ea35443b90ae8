/* Tests the steps of runs. Every step may be repeated, so the core resends it until it has an answer. */
#include "lq_error_text.h"
#include "lq_run_step.h"
#include "support/client_rig.h"

#include <errno.h>

static uint8_t step[LQ_RUN_LONG_STEP_BYTES];
static struct lq_key_state state;

LQ_FIXTURE(.setup = setup_three, .teardown = teardown);

static void submit_step(void)
{
    struct lq_request_params params = params_of(LQ_GOAL_RUN, 0);
    const struct lq_run_step begin = {
        .kind = LQ_STEP_BEGIN,
        .from_ms = 5000,
        .to_ms = 6000,
        .launched_ms = 5500,
        .is_long = true,
        .schedule = {.next_ms = 6500, .grace_s = 7200, .offset_s = -3600}};

    params.value = step;
    params.value_len = (uint32_t)lq_run_step_encode(&begin, step);
    params.state = &state;
    state = (struct lq_key_state){0};
    (void)lq_core_submit(core, &params, 0);
}

/* Accepts a connection at a feature level, and returns the step that the core sends on it. */
static struct lq_frame step_sent_at(uint8_t level, uint64_t now_ms,
                                    struct lq_connection **ret_connection)
{
    size_t len = level < LQ_LEVEL_PAST_RUNS ? LQ_RUN_SHORT_STEP_BYTES : LQ_RUN_LONG_STEP_BYTES;
    struct lq_frame frame;

    *ret_connection = connect_at_level(level, 7, true, now_ms);
    frame = written(*ret_connection, now_ms);
    ck_assert(frame.op == 'r' && frame.token == TOKEN && frame.value_len == len);
    ck_assert_mem_eq(frame.value, step, len);
    return frame;
}

static struct lq_frame step_sent(uint64_t now_ms, struct lq_connection **ret_connection)
{
    return step_sent_at(LQ_LEVEL_PAST_RUNS, now_ms, ret_connection);
}

static void respond(struct lq_connection *connection, uint64_t owner, uint8_t verdict,
                    uint64_t now_ms)
{
    uint8_t value[LQ_RUN_ANSWER_BYTES];

    lq_run_answer_encode(&(struct lq_run_answer){.verdict = verdict}, value);
    answer_frame(connection,
                 &(struct lq_frame){.op = LQ_OP_RUN,
                                    .owner = owner,
                                    .instance = 7,
                                    .name = (const uint8_t *)"web",
                                    .name_len = 3,
                                    .value = value,
                                    .value_len = sizeof value,
                                    .key = (const uint8_t *)"key",
                                    .key_len = 3},
                 now_ms);
}

static void expect_verdict(uint8_t verdict, uint64_t now_ms)
{
    struct lq_run_answer found;

    expect(LOQUET_ALIVE, now_ms);
    ck_assert(lq_run_answer_decode(state.value, state.value_len, &found));
    ck_assert_uint_eq(found.verdict, verdict);
    ck_assert_uint_eq(state.instance, 7);
    ck_assert_str_eq(state.holder.name, "web");
    expect_nothing(now_ms);
}

LQ_LOOP_TEST(every_verdict_is_an_answer, 0, LQ_VERDICT_NO_RECORD + 1)
{
    struct lq_connection *connection;
    struct lq_frame frame;

    submit_step();
    frame = step_sent(0, &connection);
    respond(connection, frame.owner, (uint8_t)_i, 10);
    expect_verdict((uint8_t)_i, 10);
}

LQ_LOOP_TEST(a_step_is_resent_after_a_broken_connection_a_refusal_or_an_invalid_answer, 0, 4)
{
    struct lq_connection *connection;
    struct lq_frame frame;

    submit_step();
    frame = step_sent(0, &connection);
    if (_i == 0) {
        lq_core_lost(core, connection, 10, LQ_WHY_BROKEN, ECONNRESET);
    } else if (_i == 1) {
        inform(connection, false, 10);
        refuse(connection, frame, LQ_REASON_NO_LEADER, 10);
    } else if (_i == 2) {
        respond(connection, frame.owner, LQ_VERDICT_NO_RECORD + 1, 10);
    } else {
        answer(connection, frame, 'r', 10); /* without a value */
    }
    expect_nothing(10);
    ck_assert_uint_eq(state.value_len, 0);
    frame = step_sent(200, &connection);
    respond(connection, frame.owner, LQ_VERDICT_OK, 210);
    expect_verdict(LQ_VERDICT_OK, 210);
}

LQ_LOOP_TEST(each_copy_of_a_long_step_is_cut_by_the_level_of_its_own_connection, 0, 3)
{
    static const uint8_t levels[][2] = {{LQ_LEVEL_RUNS, LQ_LEVEL_PAST_RUNS},
                                        {LQ_LEVEL_LINKS, LQ_LEVEL_PAST_RUNS},
                                        {LQ_LEVEL_PAST_RUNS, LQ_LEVEL_LINKS}};
    struct lq_connection *connection;
    struct lq_frame frame;

    submit_step();
    (void)step_sent_at(levels[_i][0], 0, &connection);
    lq_core_lost(core, connection, 10, LQ_WHY_BROKEN, ECONNRESET);
    expect_nothing(10);
    frame = step_sent_at(levels[_i][1], 200, &connection);
    respond(connection, frame.owner, LQ_VERDICT_OK, 210);
    expect_verdict(LQ_VERDICT_OK, 210);
}

LQ_LOOP_TEST(a_slow_step_is_hedged_and_the_first_answer_counts, 0, 2)
{
    struct lq_connection *connections[2];
    uint64_t owners[2];

    submit_step();
    owners[0] = step_sent(0, &connections[0]).owner;
    for (uint64_t now_ms = 10; now_ms <= 1000; now_ms += 10) {
        run_at(now_ms);
    }
    owners[1] = step_sent(1000, &connections[1]).owner;
    ck_assert_uint_ne(owners[0], owners[1]);
    respond(connections[_i], owners[_i], LQ_VERDICT_OK, 1010);
    expect_verdict(LQ_VERDICT_OK, 1010);
}

LQ_TEST(an_unanswered_step_has_an_unknown_outcome)
{
    struct lq_connection *connection;

    submit_step();
    (void)step_sent(0, &connection);
    run_at(3000);
    expect(LOQUET_INDETERMINATE, 3000);
}

LQ_TEST(a_quarantine_is_no_verdict)
{
    struct lq_connection *connection;
    struct lq_frame frame;

    use_addresses(1);
    submit_step();
    frame = step_sent(0, &connection);
    refuse(connection, frame, LQ_REASON_QUARANTINE, 10);
    run_at(3000);
    expect(LOQUET_CLOSED, 3000);
    ck_assert_int_eq(outcome.why, LQ_WHY_QUARANTINE);
}

/* An earlier release would close the connection, with all other requests on it. */
LQ_TEST(no_step_is_sent_at_level_5)
{
    struct lq_connection *connection;
    char text[256];

    use_addresses(1);
    submit_step();
    connection = connect_at_level(LQ_LEVEL_MIN, 7, true, 0);
    expect_no_dial(0);
    expect_silence(connection, 0);
    expect(LOQUET_INVALID, 0);
    ck_assert_int_eq(outcome.why, LQ_WHY_FEATURE_LEVEL);
    lq_error_text(&outcome, "h:1", text, sizeof text);
    ck_assert_ptr_nonnull(strstr(text, "h:1 is below feature level 6: upgrade"));
}
