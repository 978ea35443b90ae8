/* Tests each request and its responses from a client's point of view, using the in-memory backend.
 * support/session_frame_notation.h describes the frame notation. test_session_*.c cover specific topics. */
#include "lq_limits.h"
#include "lq_test.h"
#include "support/session_three_clients.h"

#include <string.h>

LQ_FIXTURE(LQ_THREE_CLIENTS);

/* ---- Acquire and release. */

LQ_TEST(a_free_key_is_granted)
{
    lq_rig_send_text(a, "A 0 5 7 k; A 255 255 8 j");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 7 k; A 2 8 j");
    LQ_RECEIVES(b, "");
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 2);
}

LQ_TEST(wait_0_on_a_held_key_is_one_attempt)
{
    lq_rig_send_text(a, "A 0 5 7 k; A 0 5 8 k");
    lq_rig_send_text(b, "A 0 5 9 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 7 k; T 8 k");
    LQ_RECEIVES(b, "T 9 k");
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 0);
}

LQ_TEST(release_needs_the_token)
{
    lq_rig_send_text(a, "A 0 5 7 k; R 2 k; R 1 j; R 1 k; R 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 7 k; N 2 k; N 1 j; R 1 k; N 1 k");
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 0);
}

LQ_TEST(any_connection_may_release)
{
    lq_rig_send_text(a, "A 0 5 7 k");
    lq_rig_run_until_idle(rig);
    lq_rig_send_text(b, "R 1 k");
    lq_rig_send_text(c, "A 0 5 7 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 7 k");
    LQ_RECEIVES(b, "R 1 k");
    LQ_RECEIVES(c, "A 2 7 k");
}

LQ_TEST(release_grants_to_waiters_in_order)
{
    lq_rig_send_text(a, "A 0 5 1 k; A 9 5 2 k");
    lq_rig_send_text(b, "A 9 5 3 k; A 9 5 4 k");
    lq_rig_send_text(c, "A 9 5 5 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k");
    lq_rig_send_text(c, "A 0 5 6 k; R 1 k; A 0 5 6 k"); /* c must not jump the queue */
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 2 2 k");
    LQ_RECEIVES(c, "T 6 k; R 1 k; T 6 k");
    lq_rig_send_text(a, "R 2 k; R 3 k; R 4 k; R 5 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "R 2 k; R 3 k; R 4 k; R 5 k");
    LQ_RECEIVES(b, "A 3 3 k; A 4 4 k");
    LQ_RECEIVES(c, "A 5 5 k");
}

LQ_TEST(a_hundred_waiters_are_served_in_order)
{
    struct lq_rig_client *waiters[100];
    lq_rig_send_text(a, "A 0 5 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k");
    for (uint64_t i = 0; i < 100; i++) {
        waiters[i] = lq_rig_connect(rig);
        lq_rig_send_text(waiters[i], "A 255 5 %llu k", (unsigned long long)(1000 - i));
        lq_rig_iterate(rig);
    }
    for (uint64_t i = 0; i < 100; i++) {
        struct lq_frame answer;
        lq_rig_send_text(a, "R %llu k", 1 + (unsigned long long)i);
        lq_rig_run_until_idle(rig);
        ck_assert(lq_rig_next(waiters[i], &answer));
        ck_assert_uint_eq(answer.op, LQ_OP_ACQUIRE);
        ck_assert_uint_eq(answer.owner, 1000 - i);
        ck_assert_uint_eq(answer.token, i + 2);
    }
}

/* The owner field only correlates an acquire with its response; locks are not reentrant. */
LQ_TEST(the_same_owner_gets_no_special_treatment)
{
    lq_rig_send_text(a, "A 0 5 7 k; A 0 5 7 k; A 9 5 7 k; A 9 5 7 k");
    lq_rig_send_text(b, "A 9 5 7 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 7 k; T 7 k");
    lq_rig_send_text(c, "R 1 k; R 2 k; R 3 k; R 4 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(c, "R 1 k; R 2 k; R 3 k; R 4 k");
    LQ_RECEIVES(a, "A 2 7 k; A 3 7 k");
    LQ_RECEIVES(b, "A 4 7 k");
}

/* The requests of one read are executed, and responded to, in order. */
LQ_TEST(requests_may_be_pipelined)
{
    lq_rig_send_text(a, "A 0 5 1 k; R 1 k; A 0 5 2 k; K 5 2 k; R 2 k; K 5 2 k; R 2 k; A 0 5 3 k");
    lq_rig_iterate(rig);
    LQ_RECEIVES(a, "A 1 1 k; R 1 k; A 2 2 k; K 2 k; R 2 k; N 2 k; N 2 k; A 3 3 k");
}

/* Sends more requests than fit into one read or one event loop iteration. */
LQ_TEST(ten_thousand_requests_in_one_write)
{
    struct lq_frame answer;
    for (unsigned i = 0; i < 10000; i++) {
        lq_rig_send_text(a, "A 0 5 %u key-%u", i, i % 5000);
    }
    lq_rig_send_eof(a);
    lq_rig_run_until_idle(rig);
    for (unsigned i = 0; i < 10000; i++) {
        ck_assert(lq_rig_next(a, &answer));
        ck_assert_uint_eq(answer.op, i < 5000 ? LQ_OP_ACQUIRE : LQ_OP_TIMEOUT);
        ck_assert_uint_eq(answer.owner, i);
    }
    ck_assert(!lq_rig_next(a, &answer));
    ck_assert_int_eq(a->end, LQ_RIG_CLOSED);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 5000);
}

/* Covers every key length, and with it every request size class. */
LQ_TEST(keys_of_every_length)
{
    char key[LQ_KEY_MAX + 1];
    memset(key, 'x', sizeof key);
    for (size_t len = 1; len <= LQ_KEY_MAX; len++) {
        struct lq_frame answer;
        lq_rig_send_text(a, "A 9 5 1 %.*s", (int)len, key);
        lq_rig_send_text(b, "A 9 5 2 %.*s; C 2 %.*s", (int)len, key, (int)len, key);
        lq_rig_run_until_idle(rig);
        ck_assert(lq_rig_next(a, &answer));
        ck_assert_uint_eq(answer.token, len);
        ck_assert_uint_eq(answer.key_len, len);
        ck_assert_mem_eq(answer.key, key, len);
        ck_assert(lq_rig_next(b, &answer));
        ck_assert_uint_eq(answer.op, LQ_OP_TIMEOUT);
        ck_assert_uint_eq(answer.key_len, len);
    }
    ck_assert_uint_eq(lq_rig_counts(rig).keys, LQ_KEY_MAX);
}

/* ---- Renew. */

LQ_TEST(renew_keeps_token_and_lock)
{
    lq_rig_send_text(a, "A 0 2 7 k");
    lq_rig_run_until_idle(rig);
    for (int i = 0; i < 5; i++) {
        lq_rig_advance(rig, 1500);
        lq_rig_send_text(b, "K 2 1 k");
        lq_rig_run_until_idle(rig);
        LQ_RECEIVES(b, "K 1 k");
    }
    lq_rig_send_text(c, "A 0 5 7 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(c, "T 7 k");
}

LQ_TEST(renew_is_refused_without_the_grant)
{
    lq_rig_send_text(a, "A 0 2 7 k; K 5 2 k; K 5 1 j");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 7 k; N 2 k; N 1 j");
    lq_rig_advance(rig, 2000);
    lq_rig_send_text(a, "K 2 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "K 1 k");
    lq_rig_advance(rig, 2001);
    lq_rig_send_text(a, "K 2 1 k"); /* the lease has expired, but the lock is still in the table */
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "N 1 k");
}

/* ---- Cancel. */

LQ_TEST(cancel_removes_a_waiting_acquire)
{
    lq_rig_send_text(a, "A 0 5 1 k");
    lq_rig_send_text(b, "A 9 5 2 k");
    lq_rig_run_until_idle(rig);
    lq_rig_send_text(b, "C 2 k; C 2 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "T 2 k");
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 0);
    lq_rig_send_text(a, "R 1 k");
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 0);
}

LQ_TEST(cancel_in_the_same_read)
{
    lq_rig_send_text(a, "A 0 5 1 k; A 9 5 2 k; C 2 k; A 9 5 3 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k; T 2 k");
    lq_rig_send_text(a, "R 1 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "R 1 k; A 2 3 k");
}

LQ_TEST(cancel_of_a_completed_acquire_is_ignored)
{
    lq_rig_send_text(a, "C 1 k; A 0 5 1 k; C 1 k; A 0 5 2 k; C 2 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k; T 2 k");
    lq_rig_send_text(a, "C 1 k; C 2 k; C 3 j");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "");
    ck_assert_uint_eq(lq_rig_counts(rig).keys, 1);
}

/* A cancel must match the acquire's connection, owner and key. */
LQ_TEST(cancel_must_match_connection_owner_and_key)
{
    lq_rig_send_text(a, "A 0 5 1 k; A 0 5 2 j");
    lq_rig_send_text(b, "A 9 5 7 k; A 9 5 7 j; A 9 5 8 k");
    lq_rig_send_text(c, "A 9 5 7 k; A 9 5 9 k");
    lq_rig_run_until_idle(rig);
    lq_rig_send_text(a, "C 7 k; C 7 j");
    lq_rig_send_text(b, "C 9 k; C 8 j; C 7 kk");
    lq_rig_run_until_idle(rig);
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 5);
    lq_rig_send_text(c, "C 7 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(c, "T 7 k");
    lq_rig_send_text(b, "C 7 j");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(b, "T 7 j");
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 3);
}

/* Of several acquires with the same owner and key, a cancel removes the oldest. */
LQ_TEST(cancel_of_duplicates_takes_the_oldest)
{
    lq_rig_send_text(a, "A 0 1 1 k; A 10 5 7 k; A 20 5 7 k; A 30 5 7 k; A 9 5 8 k; C 7 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k; T 7 k");
    lq_rig_send_text(a, "R 1 k"); /* grants the oldest remaining waiter; the others keep waiting */
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "R 1 k; A 2 7 k");
    lq_rig_send_text(a, "C 7 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "T 7 k");
    lq_rig_send_text(a, "C 7 k; R 2 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "R 2 k; A 3 8 k");
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 0);
}

/* Three acquires with the same owner and key have waits of 10, 20 and 30 s, in that order. The
 * client sends two cancels. The remaining acquire times out after 30 s, which shows that the two
 * oldest were canceled. */
LQ_TEST(second_cancel_takes_the_next_oldest)
{
    lq_rig_send_text(a, "A 0 255 1 k; A 10 5 7 k; A 20 5 7 k; A 30 5 7 k; C 7 k; C 7 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k; T 7 k; T 7 k");
    lq_rig_advance(rig, 30000);
    LQ_RECEIVES(a, "");
    lq_rig_advance(rig, 1);
    LQ_RECEIVES(a, "T 7 k");
}

/* Removes duplicate acquires from the front, the middle and the end of their list. */
LQ_TEST(cancel_of_many_duplicates)
{
    lq_rig_send_text(a, "A 0 200 1 k");
    for (unsigned i = 0; i < 100; i++) {
        lq_rig_send_text(a, "A %u 5 7 k", 101 + i % 3);
    }
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "A 1 1 k");
    lq_rig_advance(rig, 101001); /* every third acquire times out */
    ck_assert_uint_eq(lq_rig_recv_count(a, LQ_OP_TIMEOUT), 34);
    for (unsigned i = 0; i < 66; i++) {
        lq_rig_send_text(a, "C 7 k");
        lq_rig_run_until_idle(rig);
        LQ_RECEIVES(a, "T 7 k");
    }
    lq_rig_send_text(a, "C 7 k; A 9 5 7 k; C 7 k");
    lq_rig_run_until_idle(rig);
    LQ_RECEIVES(a, "T 7 k");
    ck_assert_uint_eq(lq_rig_counts(rig).waiters, 0);
}

/* ---- Ping and counters. */

LQ_TEST(ping_is_answered_in_every_state)
{
    lq_rig_send_text(a, "P 0; P 18446744073709551615; A 0 5 1 k; P 10");
    lq_rig_iterate(rig);
    LQ_RECEIVES(a, "P 0; P 18446744073709551615; P 10; A 1 1 k");
    lq_rig_send_text(b, "A 9 5 2 k; P 3");
    lq_rig_iterate(rig);
    LQ_RECEIVES(b, "P 3");
    lq_rig_send_text(b, "P 4");
    lq_rig_iterate(rig);
    LQ_RECEIVES(b, "P 4");
}

LQ_TEST(counters_are_updated)
{
    struct lq_hub_counters counters;
    lq_rig_send_text(a, "A 0 5 1 k; A 0 5 2 k; A 9 5 3 k; R 1 k; K 5 2 k; P 1; C 9 k");
    lq_rig_send_text(b, "A 9 5 4 k");
    lq_rig_send(c, "?", 1);
    lq_rig_run_until_idle(rig);
    lq_rig_break(b);
    lq_rig_run_until_idle(rig);
    counters = lq_hub_counters(rig->hub);
    ck_assert_uint_eq(counters.requests, 8);
    ck_assert_uint_eq(counters.granted, 2);
    ck_assert_uint_eq(counters.timeouts, 1);
    ck_assert_uint_eq(counters.busy, 0);
    ck_assert_uint_eq(counters.errors, 1);
    ck_assert_uint_eq(counters.taken_back, 0);
    ck_assert_uint_eq(lq_hub_n_sessions(rig->hub), 1);
}
