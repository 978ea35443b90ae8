/* Tests of runs in sessions. test_session_rights.c tests the right that they need. */
#include "lq_run_step.h"
#include "lq_test.h"
#include "support/session_scripted_backend.h"

#include <inttypes.h>
#include <string.h>

static void ask(struct lq_rig_client *client, const char *requests, const char *responses)
{
    lq_rig_send_text(client, "%s", requests);
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(client, responses);
}

LQ_FIXTURE(LQ_THREE_CLIENTS);

LQ_TEST(each_response_has_the_record_after_its_own_step)
{
    ask(a, "I web; A 0 5 1 k; r 0 2 begin 5500 k; r 1 3 begin 5500 k; r 1 4 finish 5500 9 k; R 1 k",
        "A 1 1 k; r 2 not holder, 0 0 0 0 '' k; r 3 ok, 5500 0 1 256 '? web' k; "
        "r 4 ok, 5500 0 1 9 '? web' k; R 1 k");
    ask(b, "A 0 5 1 k; r 2 2 begin 5600 k; r 2 3 take-over 5600 k; r 2 4 finish 5600 0 k",
        "A 2 1 k; r 2 unfinished, 5500 0 1 9 '? web' k; r 3 ok, 5500 0 2 256 '' k; "
        "r 4 ok, 5500 5500 2 0 '' k");
    ask(c, "r 0 1 begin 5700 k", "r 1 succeeded, 5500 5500 2 0 '' k");
    ask(b, "r 2 5 forget k; r 2 6 forget k", "r 5 ok, 0 0 0 0 '' k; r 6 no record, 0 0 0 0 '' k");
}

LQ_TEST(the_server_adds_its_clock_and_its_instance)
{
    struct lq_frame frame;
    struct lq_run_answer answer;
    ask(a, "r 0 1 begin 2300003 k; r 0 2 begin 2300004 k",
        "r 1 not holder, 0 0 0 0 '' k; r 2 clocks differ, 0 0 0 0 '' k");
    lq_rig_send_text(a, "r 0 3 forget k");
    lq_rig_run_until_idle(rig);
    ck_assert(lq_rig_next(a, &frame));
    ck_assert(lq_run_answer_decode(frame.value, frame.value_len, &answer));
    ck_assert_uint_eq(answer.wall_ms, LQ_RIG_WALL_MS);
    ck_assert_uint_eq(frame.instance, 77);
}

LQ_TEST(a_record_outlives_the_connection_and_the_lease)
{
    ask(a, "A 0 5 1 k; r 1 2 begin 5500 k", "A 1 1 k; r 2 ok, 5500 0 1 256 '' k");
    lq_rig_break(a);
    lq_rig_advance(rig, 60000);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 0);
    ask(b, "r 1 3 finish 5500 0 k", "r 3 ok, 5500 5500 1 0 '' k");
}

LQ_TEST(a_server_keeps_4096_records)
{
    for (int i = 1; i <= 4096; i++) {
        lq_rig_send_text(a, "A 0 5 1 k%d; r %d 2 begin 5500 k%d", i, i, i);
    }
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_recv_count(a, LQ_OP_RUN), 4096);
    ask(a, "r 0 1 begin 5500 k4096; A 0 5 2 k; r 4097 3 begin 5500 k",
        "r 1 not holder, 5500 0 1 256 '' k4096; A 4097 2 k; r 3 full, 0 0 0 0 '' k");
}

static const struct {
    struct lq_run_step step;
    uint16_t step_len, key_len; /* of the key "k\0" */
} out_of_range[] = {
    {{.kind = LQ_STEP_BEGIN, .from_ms = 5000, .to_ms = 6000, .launched_ms = 6000},
     LQ_RUN_SHORT_STEP_BYTES,
     1},
    {{.kind = LQ_STEP_BEGIN, .from_ms = 5000, .to_ms = 6000, .launched_ms = 5500}, 0, 1},
    {{.kind = LQ_STEP_BEGIN, .from_ms = 5000, .to_ms = 6000, .launched_ms = 5500},
     LQ_RUN_SHORT_STEP_BYTES + 1,
     1},
    {{.kind = LQ_STEP_BEGIN, .from_ms = 5000, .to_ms = 6000, .launched_ms = 5500},
     LQ_RUN_SHORT_STEP_BYTES,
     2},
    {{.kind = LQ_STEP_FORGET}, LQ_RUN_SHORT_STEP_BYTES, 2},
};

LQ_TABLE_TEST(an_invalid_step_or_a_nul_in_the_key_is_out_of_range, out_of_range)
{
    uint8_t step[LQ_RUN_LONG_STEP_BYTES] = {0}, bytes[64];
    struct lq_frame frame = {.op = LQ_OP_RUN,
                             .owner = 7,
                             .value = step,
                             .value_len = out_of_range[_i].step_len,
                             .key = (const uint8_t *)"k",
                             .key_len = out_of_range[_i].key_len};
    lq_run_step_encode(&out_of_range[_i].step, step);
    lq_rig_send(a, bytes, lq_request_encode(&frame, bytes, sizeof bytes));
    ask(a, "P 1", "F r 2 7 k; P 1");
}

/* ---- Servers with other options. */

LQ_FIXTURE(.teardown = lq_three_clients_teardown);

/* Begins runs on new keys until one is refused, and returns how many have begun. */
static size_t fill(struct lq_rig_client *client, const char *identity)
{
    size_t n = 0;
    lq_session_set_client(client->session, identity);
    for (;; n++) {
        uint64_t token = lq_rig_counts(rig).last_token + 1;
        lq_rig_send_text(client,
                         "A 0 5 1 %s/%zu; r %" PRIu64 " 2 begin 5500 %s/%zu; R %" PRIu64 " %s/%zu",
                         identity, n, token, identity, n, token, identity, n);
        lq_rig_advance(rig, 1);
        if (strstr(lq_rig_recv_text(client), "r 2 ok") == NULL) {
            return n;
        }
    }
}

LQ_LOOP_TEST(an_identity_with_a_quota_leaves_records_for_others, 0, 2)
{
    struct lq_rig_options options = lq_rig_defaults();
    options.hub.lock_quota.limit = 10 * (uint32_t)_i;
    lq_three_clients_begin(&options);
    ck_assert_uint_eq(fill(a, "10.0.0.1"), _i == 0 ? 4096 : 3584);
    ck_assert_uint_eq(fill(b, "10.0.0.10"), _i == 0 ? 0 : 448);
    ck_assert_uint_eq(fill(c, "10.0.0.3"), _i == 0 ? 0 : 56);
    lq_rig_send_text(a, "A 0 5 1 10.0.0.1/7; r %" PRIu64 " 2 take-over 5500 10.0.0.1/7",
                     lq_rig_counts(rig).last_token + 1);
    lq_rig_run_until_idle(rig);
    ck_assert_ptr_nonnull(strstr(lq_rig_recv_text(a), "r 2 ok"));
}

static uint64_t far_future(void *context)
{
    (void)context;
    return UINT64_MAX;
}

LQ_TEST(a_clock_beyond_the_range_of_the_protocol_still_yields_a_valid_answer)
{
    struct lq_rig_options options = lq_rig_defaults();
    options.hub.wall_ms = far_future;
    lq_three_clients_begin(&options);
    ask(a, "r 0 1 begin 5500 k", "r 1 not holder, 0 0 0 0 '' k");
}

LQ_FIXTURE(.setup = lq_script_setup, .teardown = lq_script_teardown);

LQ_LOOP_TEST(a_run_needs_level_6, 1, 7)
{
    lq_script.backend.level = (uint8_t)_i;
    ask(a, "r 1 7 begin 5500 k", _i < 6 ? "F r 3 7 k" : "");
    ck_assert_uint_eq(lq_script.n_submitted, _i == 6);
}

LQ_LOOP_TEST(a_long_step_needs_level_8, 6, 9)
{
    lq_script.backend.level = (uint8_t)_i;
    ask(a, "r 1 7 begin 5500 next 6500 1 k", _i < 8 ? "F r 3 7 k" : "");
    ck_assert_uint_eq(lq_script.n_submitted, _i == 8);
}

LQ_TEST(a_quarantine_refuses_a_step)
{
    ask(a, "r 0 1 begin 5500 k", "");
    lq_script_answer(0, LQ_ANSWER_QUARANTINED, 0);
    LQ_RECEIVES(a, "F r 6 1 k");
}
