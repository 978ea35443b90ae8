/* Tests the in-memory backend in isolation: lazy expiry, batched sweeps, deadlines and quarantine.
 * test_session_waits.c covers the same from a client's point of view. */
#include "lq_limits.h"
#include "lq_test.h"
#include "support/in_memory_backend_rig.h"

#include <stdio.h>
#include <string.h>

#define START    LQ_IN_MEMORY_RIG_START
#define SWEEP_MS LQ_IN_MEMORY_RIG_SWEEP

static struct lq_in_memory_rig rig;

static void begin_with(const struct lq_in_memory_options *options)
{
    lq_in_memory_rig_done(&rig);
    lq_in_memory_rig_init(&rig, options);
}

static void setup(void)
{
    struct lq_in_memory_options options = lq_in_memory_rig_defaults();
    lq_in_memory_rig_init(&rig, &options);
}

static void teardown(void)
{
    lq_in_memory_rig_done(&rig);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

/* Acquires `n` uncontended keys with a 2 s lease. */
static void register_many(size_t n)
{
    for (size_t i = 0; i < n; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "key-%zu", i);
        (void)lq_in_memory_rig_acquire(&rig, key, 0);
    }
    lq_in_memory_rig_drop_answers(&rig);
}

/* ---- Results of requests. */

LQ_TEST(each_request_is_answered)
{
    struct lq_request *first, *waiter, *other;
    lq_in_memory_rig_begin(&rig, START);
    first = lq_in_memory_rig_acquire(&rig, "k", 0);
    lq_in_memory_rig_check(&rig, first, LQ_ANSWER_GRANTED, 1);
    lq_in_memory_rig_check(&rig, lq_in_memory_rig_acquire(&rig, "k", 0), LQ_ANSWER_TIMEOUT, 0);
    waiter = lq_in_memory_rig_acquire(&rig, "k", 9);
    lq_in_memory_rig_check(&rig, waiter, LQ_ANSWER_OPEN, 0);
    other = lq_in_memory_rig_acquire(&rig, "k", 9);
    lq_in_memory_rig_check(&rig, other, LQ_ANSWER_OPEN, 0);
    lq_in_memory_rig_check(&rig, lq_in_memory_rig_submit(&rig, LQ_OP_RENEW, "k", 0, 1),
                           LQ_ANSWER_RENEWED, 0);
    lq_in_memory_rig_check(&rig, lq_in_memory_rig_submit(&rig, LQ_OP_RENEW, "k", 0, 2),
                           LQ_ANSWER_NOT_HELD, 0);
    lq_in_memory_rig_check(&rig, lq_in_memory_rig_submit(&rig, LQ_OP_RELEASE, "k", 0, 2),
                           LQ_ANSWER_NOT_HELD, 0);
    lq_in_memory_rig_check_none(&rig);
    lq_in_memory_rig_check(&rig, lq_in_memory_rig_submit(&rig, LQ_OP_RELEASE, "k", 0, 1),
                           LQ_ANSWER_RELEASED, 0);
    lq_in_memory_rig_check(&rig, waiter, LQ_ANSWER_GRANTED, 2);
    rig.backend->ops->cancel(rig.backend, other);
    lq_in_memory_rig_check(&rig, other, LQ_ANSWER_CANCELLED, 0);
    lq_in_memory_rig_check_none(&rig);
    lq_in_memory_rig_end(&rig);
    lq_in_memory_rig_check_none(&rig);
}

/* A waiting acquire is granted, and is then canceled in the same event loop iteration. Its final
 * result must be the grant. */
LQ_TEST(grant_wins_over_a_later_cancel)
{
    struct lq_request *waiter;
    lq_in_memory_rig_begin(&rig, START);
    (void)lq_in_memory_rig_acquire(&rig, "k", 0);
    waiter = lq_in_memory_rig_acquire(&rig, "k", 9);
    lq_in_memory_rig_drop_answers(&rig);
    (void)lq_in_memory_rig_submit(&rig, LQ_OP_RELEASE, "k", 0, 1);
    rig.backend->ops->cancel(rig.backend, waiter);
    lq_in_memory_rig_check(&rig, rig.requests[2], LQ_ANSWER_RELEASED, 0);
    lq_in_memory_rig_check(&rig, waiter, LQ_ANSWER_GRANTED, 2);
    lq_in_memory_rig_check_none(&rig);
}

LQ_TEST(tokens_start_at_first_token)
{
    struct lq_in_memory_options options = lq_in_memory_rig_defaults();
    options.first_token = UINT64_C(1700000000000000);
    begin_with(&options);
    lq_in_memory_rig_begin(&rig, START);
    lq_in_memory_rig_check(&rig, lq_in_memory_rig_acquire(&rig, "k", 0), LQ_ANSWER_GRANTED,
                           UINT64_C(1700000000000000));
    lq_in_memory_rig_check(&rig, lq_in_memory_rig_acquire(&rig, "j", 0), LQ_ANSWER_GRANTED,
                           UINT64_C(1700000000000001));
}

/* ---- Expiry. */

LQ_TEST(an_expired_key_is_taken_over_by_the_next_acquire)
{
    lq_in_memory_rig_begin(&rig, START);
    lq_in_memory_rig_check(&rig, lq_in_memory_rig_acquire(&rig, "k", 0), LQ_ANSWER_GRANTED, 1);
    lq_in_memory_rig_end(&rig);
    lq_in_memory_rig_begin(&rig, START + 2000);
    lq_in_memory_rig_check(&rig, lq_in_memory_rig_acquire(&rig, "k", 0), LQ_ANSWER_TIMEOUT, 0);
    lq_in_memory_rig_end(&rig);
    lq_in_memory_rig_begin(&rig, START + 2001);
    /* The lock has expired, but it has no waiters, so it stays in the table for now. */
    ck_assert_uint_eq(lq_in_memory_rig_counts(&rig).keys, 1);
    lq_in_memory_rig_check(&rig, lq_in_memory_rig_acquire(&rig, "k", 0), LQ_ANSWER_GRANTED, 2);
    lq_in_memory_rig_check(&rig, lq_in_memory_rig_acquire(&rig, "k", 0), LQ_ANSWER_TIMEOUT, 0);
    lq_in_memory_rig_end(&rig);
}

LQ_TEST(expired_readers_do_not_block_a_writer)
{
    rig.limit = 65535;
    lq_in_memory_rig_begin(&rig, START);
    for (uint64_t token = 1; token <= 3; token++) {
        lq_in_memory_rig_check(&rig, lq_in_memory_rig_acquire(&rig, "k", 0), LQ_ANSWER_GRANTED,
                               token);
    }
    lq_in_memory_rig_end(&rig);
    rig.limit = 1;
    lq_in_memory_rig_begin(&rig, START + 2001);
    lq_in_memory_rig_check(&rig, lq_in_memory_rig_acquire(&rig, "k", 0), LQ_ANSWER_GRANTED, 4);
    lq_in_memory_rig_end(&rig);
}

LQ_TEST(a_waiter_is_granted_at_the_deadline)
{
    struct lq_request *waiter;
    lq_in_memory_rig_begin(&rig, START);
    (void)lq_in_memory_rig_acquire(&rig, "k", 0);
    lq_in_memory_rig_drop_answers(&rig);
    ck_assert_uint_eq(lq_in_memory_rig_deadline(&rig), START + SWEEP_MS);
    waiter = lq_in_memory_rig_acquire(&rig, "k", 9);
    lq_in_memory_rig_drop_answers(&rig);
    lq_in_memory_rig_end(&rig);
    ck_assert_uint_eq(lq_in_memory_rig_deadline(&rig), START + 2001);
    lq_in_memory_rig_begin(&rig, START + 2000);
    lq_in_memory_rig_check_none(&rig);
    lq_in_memory_rig_end(&rig);
    lq_in_memory_rig_begin(&rig, START + 2001);
    lq_in_memory_rig_check(&rig, waiter, LQ_ANSWER_GRANTED, 2);
    lq_in_memory_rig_end(&rig);
    ck_assert_uint_eq(lq_in_memory_rig_deadline(&rig), START + SWEEP_MS);
}

static void name_key(size_t i, char ret_key[32])
{
    (void)snprintf(ret_key, 32, "key-%zu", i);
}

/* Returns the index, below `n`, of a key whose lease has expired. */
static size_t find_due(size_t n)
{
    struct lq_command expire;
    char key[32];
    for (size_t i = 0; i < n; i++) {
        name_key(i, key);
        if (lq_table_key_due(lq_in_memory_table(rig.backend), (const uint8_t *)key, strlen(key),
                             rig.now_ms, &expire)) {
            return i;
        }
    }
    ck_abort_msg("no lease has expired");
    return n;
}

/* More locks expire than one event loop iteration can process. If an acquire arrives for a key that
 * was not processed yet, the lock must go to the key's existing waiter first. */
LQ_TEST(contended_locks_expire_in_batches)
{
    size_t n = LQ_ITERATION_EXPIRES + 7, at;
    struct lq_request *late;
    char key[32];
    lq_in_memory_rig_begin(&rig, START);
    register_many(n);
    for (size_t i = 0; i < n; i++) {
        name_key(i, key);
        (void)lq_in_memory_rig_acquire(&rig, key, 9);
    }
    lq_in_memory_rig_drop_answers(&rig);
    lq_in_memory_rig_end(&rig);
    lq_in_memory_rig_begin(&rig, START + 2001);
    ck_assert_uint_eq(lq_in_memory_rig_counts(&rig).waiters, n - LQ_ITERATION_EXPIRES);
    lq_in_memory_rig_drop_answers(&rig);
    at = find_due(n);
    name_key(at, key);
    late = lq_in_memory_rig_acquire(&rig, key, 0);
    lq_in_memory_rig_check(&rig, rig.requests[n + at], LQ_ANSWER_GRANTED,
                           n + LQ_ITERATION_EXPIRES + 1);
    lq_in_memory_rig_check(&rig, late, LQ_ANSWER_TIMEOUT, 0);
    lq_in_memory_rig_end(&rig);
    ck_assert_uint_le(lq_in_memory_rig_deadline(&rig), rig.now_ms);
    lq_in_memory_rig_iterate(&rig, START + 2001);
    ck_assert_uint_eq(lq_in_memory_rig_counts(&rig).waiters, 0);
    ck_assert_uint_gt(lq_in_memory_rig_deadline(&rig), rig.now_ms);
    lq_in_memory_rig_drop_answers(&rig);
}

/* ---- The sweep. */

/* Sweeps for expired locks run at fixed intervals from startup, even if one of them is late. */
LQ_TEST(sweep_keeps_a_fixed_schedule)
{
    lq_in_memory_rig_begin(&rig, START);
    (void)lq_in_memory_rig_acquire(&rig, "k", 0);
    lq_in_memory_rig_drop_answers(&rig);
    lq_in_memory_rig_end(&rig);
    lq_in_memory_rig_iterate(&rig, START + SWEEP_MS - 1);
    ck_assert_uint_eq(lq_in_memory_rig_counts(&rig).keys, 1);
    lq_in_memory_rig_iterate(&rig, START + SWEEP_MS + 1234);
    ck_assert_uint_eq(lq_in_memory_rig_counts(&rig).keys, 0);
    ck_assert_uint_eq(lq_in_memory_rig_deadline(&rig), LQ_NEVER);
    lq_in_memory_rig_begin(&rig, START + SWEEP_MS + 2000);
    (void)lq_in_memory_rig_acquire(&rig, "k", 0);
    lq_in_memory_rig_drop_answers(&rig);
    lq_in_memory_rig_end(&rig);
    ck_assert_uint_eq(lq_in_memory_rig_deadline(&rig), START + 2 * SWEEP_MS);
    lq_in_memory_rig_iterate(&rig, START + 2 * SWEEP_MS - 1);
    ck_assert_uint_eq(lq_in_memory_rig_counts(&rig).keys, 1);
    lq_in_memory_rig_iterate(&rig, START + 2 * SWEEP_MS);
    ck_assert_uint_eq(lq_in_memory_rig_counts(&rig).keys, 0);
}

LQ_TEST(sweep_keeps_unexpired_locks)
{
    lq_in_memory_rig_begin(&rig, START);
    (void)lq_in_memory_rig_acquire(&rig, "k", 0);
    lq_in_memory_rig_end(&rig);
    lq_in_memory_rig_begin(&rig, START + 3500);
    (void)lq_in_memory_rig_acquire(&rig, "j", 0);
    lq_in_memory_rig_end(&rig);
    lq_in_memory_rig_drop_answers(&rig);
    lq_in_memory_rig_iterate(&rig, START + SWEEP_MS);
    ck_assert_uint_eq(lq_in_memory_rig_counts(&rig).keys, 1);
    ck_assert_uint_eq(lq_in_memory_rig_deadline(&rig), START + 2 * SWEEP_MS);
    lq_in_memory_rig_begin(&rig, START + SWEEP_MS);
    lq_in_memory_rig_check(&rig, lq_in_memory_rig_submit(&rig, LQ_OP_RELEASE, "j", 0, 2),
                           LQ_ANSWER_RELEASED, 0);
}

LQ_TEST(sweep_runs_in_batches)
{
    size_t n = 3 * LQ_ITERATION_EXPIRES + 5;
    lq_in_memory_rig_begin(&rig, START);
    register_many(n);
    lq_in_memory_rig_end(&rig);
    lq_in_memory_rig_iterate(&rig, START + SWEEP_MS);
    for (size_t left = n - LQ_ITERATION_EXPIRES; left > LQ_ITERATION_EXPIRES;
         left -= LQ_ITERATION_EXPIRES) {
        ck_assert_uint_eq(lq_in_memory_rig_counts(&rig).keys, left);
        ck_assert_uint_eq(lq_in_memory_rig_deadline(&rig), 0); /* 0 means immediately */
        lq_in_memory_rig_iterate(&rig, rig.now_ms);
    }
    ck_assert_uint_eq(lq_in_memory_rig_counts(&rig).keys, 5);
    lq_in_memory_rig_iterate(&rig, rig.now_ms);
    ck_assert_uint_eq(lq_in_memory_rig_counts(&rig).keys, 0);
    ck_assert_uint_eq(lq_in_memory_rig_deadline(&rig), LQ_NEVER);
}

/* An acquire ends all expired holders of its key, but removes only one. The sweep then removes the
 * others in batches, ahead of its schedule. */
LQ_TEST(many_expired_holders_are_removed_in_batches)
{
    struct lq_request *writer;
    lq_in_memory_rig_begin(&rig, START);
    rig.limit = UINT16_MAX;
    for (size_t i = 0; i < 2 * LQ_ITERATION_EXPIRES; i++) {
        (void)lq_in_memory_rig_acquire(&rig, "k", 0);
    }
    lq_in_memory_rig_drop_answers(&rig);
    lq_in_memory_rig_end(&rig);
    lq_in_memory_rig_begin(&rig, START + 2001);
    rig.limit = 1;
    writer = lq_in_memory_rig_acquire(&rig, "k", 0);
    lq_in_memory_rig_check(&rig, writer, LQ_ANSWER_GRANTED, 2 * LQ_ITERATION_EXPIRES + 1);
    ck_assert_uint_eq(lq_in_memory_rig_counts(&rig).sharers, 2 * LQ_ITERATION_EXPIRES);
    lq_in_memory_rig_end(&rig);
    ck_assert_uint_eq(lq_in_memory_rig_counts(&rig).sharers, LQ_ITERATION_EXPIRES);
    ck_assert_uint_eq(lq_in_memory_rig_deadline(&rig), 0);
    lq_in_memory_rig_iterate(&rig, START + 2001);
    ck_assert_uint_eq(lq_in_memory_rig_counts(&rig).sharers, 1);
    ck_assert_uint_eq(lq_in_memory_rig_deadline(&rig), START + SWEEP_MS);
}

/* The sweep for expired locks works in batches. If a batch ends exactly at the last key, one empty
 * batch follows and the sweep finishes. */
LQ_TEST(sweep_of_exactly_one_batch)
{
    lq_in_memory_rig_begin(&rig, START);
    register_many(LQ_ITERATION_EXPIRES);
    lq_in_memory_rig_end(&rig);
    lq_in_memory_rig_iterate(&rig, START + SWEEP_MS);
    ck_assert_uint_eq(lq_in_memory_rig_counts(&rig).keys, 0);
    lq_in_memory_rig_iterate(&rig, rig.now_ms);
    ck_assert_uint_eq(lq_in_memory_rig_deadline(&rig), LQ_NEVER);
}

LQ_TEST(idle_backend_has_no_deadline)
{
    ck_assert_uint_eq(lq_in_memory_rig_deadline(&rig), LQ_NEVER);
    lq_in_memory_rig_iterate(&rig, START + 1000000);
    ck_assert_uint_eq(lq_in_memory_rig_deadline(&rig), LQ_NEVER);
}
