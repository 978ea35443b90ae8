/* Tests the values of RUN frames: their bytes, and the ranges of their fields. */
#include "lq_limits.h"
#include "lq_run_step.h"
#include "lq_test.h"

#include <string.h>

#define TIME_MAX LQ_RUN_TIME_MAX_MS

LQ_TEST(a_step_is_encoded_as_documented)
{
    static const uint8_t wanted[] = "\3\11\0\0\0\0\0\0\1\2\0\0\0\0\0\0\5\6\0\0\0\0\0\0\3\4"
                                    "\0\0\0\0\0\0\7\10\0\0\11\12\377\377\377\376";
    struct lq_run_step step = {.kind = LQ_STEP_FINISH,
                               .status = 9,
                               .from_ms = 0x102,
                               .to_ms = 0x506,
                               .launched_ms = 0x304,
                               .is_long = true,
                               .schedule = {.next_ms = 0x708, .grace_s = 0x90a, .offset_s = -2}};
    uint8_t bytes[LQ_RUN_LONG_STEP_BYTES];
    ck_assert_uint_eq(lq_run_step_encode(&step, bytes), 42);
    ck_assert_mem_eq(bytes, wanted, 42);
    for (size_t len = 0; len <= sizeof wanted; len++) {
        bool is_step = len == 26 || len == 42;
        ck_assert(lq_run_step_decode(wanted, len, &step) == is_step);
        ck_assert(!is_step ||
                  (lq_run_step_encode(&step, bytes) == len && memcmp(bytes, wanted, len) == 0));
    }
}

#define SHORT(kind, status, from, to, launched)                                                    \
    {                                                                                              \
        kind, status, from, to, launched, false,                                                   \
        {                                                                                          \
            0                                                                                      \
        }                                                                                          \
    }
#define LONG(kind, from, to, launched, next)                                                       \
    {                                                                                              \
        kind, 0, from, to, launched, true,                                                         \
        {                                                                                          \
            next, 0, 0                                                                             \
        }                                                                                          \
    }

static const struct {
    struct lq_run_step step;
    bool is_valid;
} steps[] = {
    {SHORT(1, 0, 5, 6, 5), true},
    {SHORT(1, 0, 0, TIME_MAX, TIME_MAX - 1), true},
    {SHORT(2, 0, 5, 6, 5), true},
    {SHORT(3, 255, 5, 6, 5), true},
    {SHORT(4, 0, 0, 0, 0), true},
    {SHORT(0, 0, 5, 6, 5), false},
    {SHORT(5, 0, 5, 6, 5), false},
    {SHORT(1, 1, 5, 6, 5), false},
    {SHORT(2, 1, 5, 6, 5), false},
    {SHORT(1, 0, 5, 6, 4), false},
    {SHORT(2, 0, 5, 6, 6), false},
    {SHORT(3, 0, 6, 5, 5), false},
    {SHORT(1, 0, 0, 6, 0), false},
    {SHORT(1, 0, 5, TIME_MAX + 1, 5), false},
    {SHORT(4, 1, 0, 0, 0), false},
    {SHORT(4, 0, 1, 0, 0), false},
    {SHORT(4, 0, 0, 1, 0), false},
    {SHORT(4, 0, 0, 0, 1), false},
    {LONG(1, 5, 6, 5, 0), true},
    {LONG(2, 5, 6, 5, 6), true},
    {LONG(3, 5, 6, 5, TIME_MAX), true},
    {LONG(1, 5, 6, 5, 5), false},
    {LONG(1, 5, 6, 5, TIME_MAX + 1), false},
    {LONG(4, 0, 0, 0, 0), false},
};

LQ_TABLE_TEST(a_step_has_a_launch_in_its_window_and_no_unused_field, steps)
{
    uint8_t bytes[LQ_RUN_LONG_STEP_BYTES];
    size_t len = lq_run_step_encode(&steps[_i].step, bytes);
    ck_assert(lq_run_step_is_valid(bytes, len, (const uint8_t *)"k", 1) == steps[_i].is_valid);
}

LQ_TEST(an_answer_is_encoded_as_documented)
{
    static const uint8_t wanted[] =
        "\2\0\0\0\0\0\0\7\10\0\0\0\0\0\0\5\6\0\0\0\0\0\0\3\4\0\0\0\0\0\0\1\2\0\0\0\11\1\0";
    struct lq_run_answer answer = {.verdict = LQ_VERDICT_UNFINISHED,
                                   .wall_ms = 0x708,
                                   .run = {.launched_ms = 0x506,
                                           .success_ms = 0x304,
                                           .duration_ms = 0x102,
                                           .attempts = 9,
                                           .status = LQ_RUN_NO_STATUS}};
    uint8_t bytes[LQ_RUN_ANSWER_BYTES];
    lq_run_answer_encode(&answer, bytes);
    ck_assert_mem_eq(bytes, wanted, sizeof bytes);
    for (size_t len = 0; len <= sizeof wanted; len++) {
        ck_assert(lq_run_answer_decode(wanted, len, &answer) == (len == sizeof wanted - 1));
    }
    lq_run_answer_encode(&answer, bytes);
    ck_assert_mem_eq(bytes, wanted, sizeof bytes);
}

static const struct lq_run_answer answers[] = {
    {7,
     TIME_MAX,
     {TIME_MAX - 1, TIME_MAX - 1, INT64_MAX, UINT32_MAX, 256}}, /* the only valid one */
    {.verdict = 8},
    {.wall_ms = TIME_MAX + 1},
    {.run.launched_ms = TIME_MAX},
    {.run.success_ms = 1},
    {.run.duration_ms = INT64_MAX + UINT64_C(1)},
    {.run.status = 257},
};

LQ_TABLE_TEST(an_answer_with_a_field_out_of_range_is_rejected, answers)
{
    uint8_t bytes[LQ_RUN_ANSWER_BYTES];
    lq_run_answer_encode(&answers[_i], bytes);
    ck_assert(lq_run_answer_decode(bytes, sizeof bytes, &(struct lq_run_answer){0}) == (_i == 0));
}
