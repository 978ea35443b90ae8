/* Tests the table functions that only a cluster uses: listing all expired leases, querying origins
 * (the node incarnations that submit commands), the status of an acquire, closing an origin with
 * many waiters, and forced recovery. */
#include "lq_snapshot.h"
#include "lq_test.h"
#include "support/fast_assert.h"
#include "support/table_fixture.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

LQ_FIXTURE(.setup = setup_table, .teardown = teardown, .timeout_s = 60);

/* Runs a script and ignores its outcomes. */
static void run_script(const char *script)
{
    (void)lq_table_rig_do(&rig, script);
}

/* ---- Listing all expired leases. */

struct visits {
    size_t n;
    char text[1024];
};

static void record_expire(void *context, const struct lq_command *expire)
{
    struct visits *visits = context;
    size_t len = strlen(visits->text);
    ck_assert_int_eq(expire->type, LQ_COMMAND_EXPIRE);
    (void)snprintf(visits->text + len, sizeof visits->text - len, "%s%" PRIu64 " %.*s",
                   len == 0 ? "" : "; ", expire->token, expire->key_len, (const char *)expire->key);
    visits->n++;
}

/* Checks that lq_table_due_all reports exactly the expected leases and does not change the table.
 */
static void check_due(uint64_t time_ms, size_t max, const char *script)
{
    struct visits visits = {0};
    uint64_t digest = lq_table_digest(rig.table);
    size_t n = lq_table_due_all(rig.table, time_ms, max, record_expire, &visits);
    ck_assert_str_eq(visits.text, script);
    ck_assert_uint_eq(n, visits.n);
    ck_assert_uint_eq(lq_table_digest(rig.table), digest);
    ck_assert_uint_eq(lq_table_digest_recomputed(rig.table), digest);
}

LQ_TEST(nothing_is_due)
{
    check_due(UINT64_MAX, SIZE_MAX, "");
    run_script("A 1 0 2 7 k");
    check_due(3000, SIZE_MAX, "");
    check_due(3001, SIZE_MAX, "1 k");
    check_due(3001, 0, "");
    check_due(UINT64_MAX, SIZE_MAX, "1 k");
}

/* Expired leases are grouped by duration. The listing takes one lease from each group in turn.
 * Within a group, leases are listed in order of expiry. */
LQ_TEST(expired_leases_are_listed_round_robin_by_duration)
{
    run_script("A 1 0 2 7 a; A 1 0 255 7 b; A 1 0 1 7 c; A 1 0 2 7 d; A 1 9 2 8 a");
    (void)lq_table_rig_after(&rig, 1, "A 1 0 1 7 e; A 2 0 1 7 f; K 1 1 1 a");
    check_due(2001, SIZE_MAX, "3 c");
    check_due(2002, SIZE_MAX, "3 c; 5 e; 6 f; 1 a");
    check_due(3001, SIZE_MAX, "3 c; 4 d; 5 e; 6 f; 1 a");
    check_due(300000, SIZE_MAX, "3 c; 4 d; 2 b; 5 e; 6 f; 1 a");
    check_due(300000, 6, "3 c; 4 d; 2 b; 5 e; 6 f; 1 a");
    check_due(300000, 4, "3 c; 4 d; 2 b; 5 e");
    check_due(300000, 2, "3 c; 4 d");
}

struct expiries {
    struct lq_table *table;
    uint64_t time_ms;
    size_t n;
};

static void check_expiry(void *context, const struct lq_command *expire)
{
    struct expiries *expiries = context;
    struct lq_command same;
    LQ_FAST_ASSERT(
        lq_table_key_due(expiries->table, expire->key, expire->key_len, expiries->time_ms, &same));
    LQ_FAST_ASSERT(same.token == expire->token);
    expiries->n++;
}

/* With random leases, lq_table_due_all finds as many expired leases as repeated calls to
 * lq_table_due. */
LQ_TEST(random_leases)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), 1);
    struct expiries all;
    struct lq_command expire;
    size_t n = 0;
    for (int i = 0; i < 2000; i++) {
        char script[64];
        (void)snprintf(script, sizeof script, "A 1 0 %d 7 %d", 1 + (int)lq_rand_below(&rand, 255),
                       i);
        (void)lq_table_rig_after(&rig, lq_rand_below(&rand, 100), script);
    }
    rig.stamp.time_ms += 50000;
    all = (struct expiries){.table = rig.table, .time_ms = rig.stamp.time_ms};
    ck_assert_uint_eq(lq_table_due_all(rig.table, all.time_ms, SIZE_MAX, check_expiry, &all),
                      all.n);
    while (lq_table_due(rig.table, LQ_LEASES_ALL, rig.stamp.time_ms, &expire)) {
        lq_table_apply(rig.table, &expire, &rig.stamp, &rig.outcomes);
        n++;
    }
    ck_assert_uint_gt(n, 100);
    ck_assert_uint_eq(all.n, n);
    check_due(rig.stamp.time_ms, SIZE_MAX, "");
}

/* ---- Querying origins (the node incarnations that submit commands). */

static void check_origin(uint32_t node, uint64_t incarnation, bool is_open, uint64_t last_seq,
                         uint64_t n_waiters)
{
    struct lq_origin_state state = {0};
    ck_assert(lq_table_origin(rig.table, node, &state));
    ck_assert_uint_eq(state.id.node, node);
    ck_assert_uint_eq(state.id.incarnation, incarnation);
    ck_assert_int_eq(state.is_open, is_open);
    ck_assert_uint_eq(state.last_seq, last_seq);
    ck_assert_uint_eq(state.n_waiters, n_waiters);
}

LQ_TEST(origins_are_reported)
{
    struct lq_origin_state states[5] = {{.last_seq = 99}};
    ck_assert(!lq_table_origin(rig.table, 3, states));
    ck_assert_uint_eq(states[0].last_seq, 99);
    check_origin(1, 1, true, 0, 0);
    run_script("O 7.4; O 0; A 1 0 5 1 k; A 1 9 5 2 k; A 1 9 5 3 k; A 2 9 5 4 k; R 2 9 k");
    check_origin(1, 1, true, 3, 2);
    check_origin(2, 1, true, 2, 1);
    run_script("R 1 1 k; C 1 3; Q 2; Q 7.4; O 1.5");
    check_origin(1, 5, true, 0, 0);
    check_origin(2, 1, false, 2, 0);
    check_origin(7, 4, false, 0, 0);
    ck_assert_uint_eq(lq_table_origins(rig.table, states, 5), 4);
    ck_assert_uint_eq(states[0].id.node, 0);
    ck_assert_uint_eq(states[1].id.node, 1);
    ck_assert_uint_eq(states[1].id.incarnation, 5);
    ck_assert_uint_eq(states[2].id.node, 2);
    ck_assert_uint_eq(states[2].last_seq, 2);
    ck_assert_uint_eq(states[3].id.node, 7);
    ck_assert(!states[3].is_open);
    states[2].id.node = 99;
    ck_assert_uint_eq(lq_table_origins(rig.table, states, 2), 2);
    ck_assert_uint_eq(states[2].id.node, 99);
    ck_assert_uint_eq(lq_table_origins(rig.table, states, 0), 0);
}

/* ---- The status of an acquire. */

static enum lq_acquire_status status_of(uint32_t node, uint64_t incarnation, uint64_t seq,
                                        const char *key, struct lq_outcome *ret)
{
    return lq_table_acquire_status(rig.table,
                                   (struct lq_origin_id){.node = node, .incarnation = incarnation},
                                   seq, (const uint8_t *)key, strlen(key), ret);
}

static void check_status(uint32_t node, uint64_t seq, const char *key,
                         enum lq_acquire_status status)
{
    struct lq_outcome untouched = {.kind = 99};
    ck_assert_int_eq(status_of(node, 1, seq, key, &untouched), status);
    ck_assert_int_eq(untouched.kind, 99);
}

static void check_holds(uint32_t node, uint64_t seq, const char *key, uint64_t token,
                        uint8_t lease_s, uint64_t stamp_ms)
{
    struct lq_outcome outcome;
    ck_assert_int_eq(status_of(node, 1, seq, key, &outcome), LQ_ACQUIRE_HOLDING);
    ck_assert_int_eq(outcome.kind, LQ_OUTCOME_GRANTED);
    ck_assert_uint_eq(outcome.origin.node, node);
    ck_assert_uint_eq(outcome.origin.incarnation, 1);
    ck_assert_uint_eq(outcome.seq, seq);
    ck_assert_uint_eq(outcome.token, token);
    ck_assert_uint_eq(outcome.lease_ms, 1000 * (uint32_t)lease_s);
    ck_assert_uint_eq(outcome.stamp_ms, stamp_ms);
}

LQ_TEST(acquire_status)
{
    struct lq_outcome outcome;
    run_script("A 1 0 5 1 k; A 1 9 6 2 k; A 2 9 7 3 k; A 1 0 5 4 k; A 1 0 5 5 j");
    check_holds(1, 1, "k", 1, 5, 1000);
    check_holds(1, 4, "j", 2, 5, 1000);
    check_status(1, 2, "k", LQ_ACQUIRE_WAITING);
    check_status(2, 1, "k", LQ_ACQUIRE_WAITING);
    check_status(1, 3, "k", LQ_ACQUIRE_GONE); /* timed out */
    check_status(1, 5, "k", LQ_ACQUIRE_GONE); /* not applied yet */
    check_status(1, 1, "j", LQ_ACQUIRE_GONE); /* wrong key */
    check_status(2, 9, "i", LQ_ACQUIRE_GONE);
    check_status(3, 1, "k", LQ_ACQUIRE_GONE); /* unknown node */
    ck_assert_int_eq(status_of(1, 2, 1, "k", &outcome), LQ_ACQUIRE_GONE);
    ck_assert_int_eq(status_of(1, 2, 2, "k", &outcome), LQ_ACQUIRE_GONE);
    (void)lq_table_rig_after(&rig, 700, "R 1 1 k");
    check_status(1, 1, "k", LQ_ACQUIRE_GONE);
    check_holds(1, 2, "k", 3, 6, 1700);
    (void)lq_table_rig_after(&rig, 50, "K 2 9 3 k; C 2 1"); /* renewed through another node */
    check_holds(1, 2, "k", 3, 9, 1750);
    check_status(2, 1, "k", LQ_ACQUIRE_GONE); /* canceled */
}

/* A lock with an expired lease counts as held until its EXPIRE is applied. A lock also stays held
 * after the origin (node incarnation) that acquired it is closed. */
LQ_TEST(acquire_status_after_expiry_and_close)
{
    struct lq_outcome outcome;
    run_script("A 1 0 5 1 k; A 1 9 6 2 k");
    (void)lq_table_rig_after(&rig, 9000, "O 3");
    check_holds(1, 1, "k", 1, 5, 1000);
    run_script("O 1.2");
    check_holds(1, 1, "k", 1, 5, 1000);
    check_status(1, 2, "k", LQ_ACQUIRE_GONE);
    run_script("A 1.2/1 9 5 7 k");
    ck_assert_int_eq(status_of(1, 2, 1, "k", &outcome), LQ_ACQUIRE_WAITING);
    check_status(1, 1, "j", LQ_ACQUIRE_GONE);
    DO("X 1 k", "expired; 1.2/1 granted 2");
    check_status(1, 1, "k", LQ_ACQUIRE_GONE);
    ck_assert_int_eq(status_of(1, 2, 1, "k", &outcome), LQ_ACQUIRE_HOLDING);
    ck_assert_uint_eq(outcome.stamp_ms, 10000);
}

/* Replaces the fixture's table with one restored from a snapshot. */
static void restore(const struct lq_buffer *bytes)
{
    static const uint8_t secret[16] = {9};
    lq_table_free(rig.table);
    rig.table = lq_snapshot_restore(bytes->bytes, bytes->len, secret);
    ck_assert_ptr_nonnull(rig.table);
    ck_assert_uint_eq(lq_table_digest_recomputed(rig.table), lq_table_digest(rig.table));
}

static void pass_through_snapshot(void)
{
    struct lq_buffer bytes = {0};
    struct lq_snapshot *snapshot = lq_snapshot_begin(rig.table, &bytes);
    while (!lq_snapshot_step(snapshot, 100, &bytes)) {
    }
    lq_snapshot_end(snapshot);
    restore(&bytes);
    lq_buffer_done(&bytes);
}

LQ_TEST(a_snapshot_keeps_acquire_status_and_origins)
{
    run_script("A 1 0 255 1 k; A 1 9 6 2 k; A 2 9 7 3 k; A 2 0 1 4 j; K 2 9 1 k; Q 2");
    pass_through_snapshot();
    check_holds(1, 1, "k", 1, 9, 1000);
    check_holds(2, 2, "j", 2, 1, 1000);
    check_status(1, 2, "k", LQ_ACQUIRE_WAITING);
    check_status(2, 1, "k", LQ_ACQUIRE_GONE);
    check_origin(1, 1, true, 2, 1);
    check_origin(2, 1, false, 3, 0);
    check_due(2001, SIZE_MAX, "2 j");
}

/* ---- Closing an origin (a node's right to submit commands) that has many waiters. The fixture
 * verifies the table's digest after each command. */

/* Checks the order of the waiters for "k" by force-releasing the lock until the queue is empty. */
static void check_queue(const char *script)
{
    char all[1024] = "", force[32];
    for (int seq = 1; lq_table_counts(rig.table).waiters > 0; seq++) {
        const char *got, *granted;
        (void)snprintf(force, sizeof force, "F 3/%d k", seq);
        got = lq_table_rig_do(&rig, force);
        granted = strstr(got, "; ");
        ck_assert_ptr_nonnull(granted);
        (void)snprintf(all + strlen(all), sizeof all - strlen(all), "%.*s",
                       (int)(strcspn(granted + 2, " ") + 1), granted + 2);
    }
    ck_assert_str_eq(all, script);
}

struct closing {
    const char *queue; /* node id of each waiter, in queue order */
    const char *left;  /* the waiters that remain after those of node 1 are dropped */
};

static const struct closing closings[] = {
    {"1", ""},
    {"1111", ""},
    {"2", "2/1 "},
    {"112", "2/1 "},
    {"211", "2/1 "},
    {"12111212111", "2/1 2/2 2/3 "},
    {"2112", "2/1 2/2 "},
    {"1212", "2/1 2/2 "},
    {"1122112211", "2/1 2/2 2/3 2/4 "},
};

LQ_TABLE_TEST(closing_an_origin_removes_consecutive_waiters, closings)
{
    const struct closing *closing = &closings[_i];
    size_t n_gone = strlen(closing->queue) - strlen(closing->left) / strlen("2/1 ");
    char script[32];
    run_script("O 3; O 4; A 4 0 5 9 k; A 4 0 5 9 j");
    for (const char *at = closing->queue; *at != '\0'; at++) {
        (void)snprintf(script, sizeof script, "A %c 9 5 7 k", *at);
        run_script(script);
    }
    if (_i % 2 == 1) {
        run_script("A 1 9 5 7 j"); /* with odd `_i`, node 1 also waits for a second key */
        n_gone++;
    }
    DO("Q 1", "1/0 closed");
    if (n_gone > LQ_DROP_MAX) {
        check_origin(1, 1, false, n_gone, n_gone - LQ_DROP_MAX);
        DO("Q 1", "1/0 closed");
    }
    check_origin(1, 1, false, n_gone, 0);
    check_queue(closing->left);
    run_script("F 4 k; F 4 j");
    ck_assert_uint_eq(lq_table_counts(rig.table).state_bytes, 0);
}

/* Closing a node's origin (its right to submit commands) drops its waiters from the table, but not
 * from a snapshot that is already in progress. */
LQ_TEST(closing_during_a_snapshot)
{
    struct lq_buffer bytes = {0};
    struct lq_snapshot *snapshot;
    uint64_t digest;
    run_script("A 2 0 5 9 a; A 2 0 5 9 b; A 1 9 5 1 a; A 1 9 5 2 b; A 2 9 5 3 b; A 1 9 5 4 b");
    digest = lq_table_digest(rig.table);
    snapshot = lq_snapshot_begin(rig.table, &bytes);
    DO("Q 1", "1/0 closed");
    while (!lq_snapshot_step(snapshot, 1, &bytes)) {
    }
    lq_snapshot_end(snapshot);
    restore(&bytes);
    lq_buffer_done(&bytes);
    ck_assert_uint_eq(lq_table_digest(rig.table), digest);
    check_origin(1, 1, true, 3, 3);
}

/* ---- Forced recovery. */

LQ_TEST(recovery_closes_origins_and_raises_tokens)
{
    run_script("O 3; Q 3; A 1 0 5 1 k; A 1 9 5 2 k; A 2 9 5 3 k; A 2 0 9 4 j; A 1 9 5 5 j");
    lq_table_disaster_recovery(rig.table, UINT64_C(1) << 40, 0);
    ck_assert_uint_eq(lq_table_digest(rig.table), lq_table_digest_recomputed(rig.table));
    ck_assert_uint_eq(lq_table_counts(rig.table).waiters, 0);
    ck_assert_uint_eq(lq_table_counts(rig.table).keys, 2);
    ck_assert_uint_eq(lq_table_counts(rig.table).last_token, (UINT64_C(1) << 40) + 2);
    check_origin(1, 1, false, 3, 0);
    check_origin(2, 1, false, 2, 0);
    check_origin(3, 1, false, 0, 0);
    check_holds(1, 1, "k", 1, 5, 1000);
    DO("A 1/4 0 5 7 i; O 1; O 2.2; R 2.2/1 2 j",
       "1/4 skipped; 1/0 refused; 2.2/0 opened; 2.2/1 released");
    check_due(6001, SIZE_MAX, "1 k");
    ck_assert_str_eq(lq_table_rig_after(&rig, 5001, "X 1 k; A 2.2/2 0 5 7 k"),
                     "expired; 2.2/2 granted 1099511627779");
    pass_through_snapshot();
}

LQ_TEST(recovery_of_an_empty_table)
{
    struct lq_table *table = lq_table_new((const uint8_t[16]){1}, 1);
    lq_table_rig_raise(table, LQ_LEVEL_MAX);
    lq_table_disaster_recovery(table, 0, 0);
    ck_assert_uint_eq(lq_table_counts(table).last_token, 0);
    lq_table_disaster_recovery(table, UINT64_MAX, 0);
    ck_assert_uint_eq(lq_table_counts(table).last_token, UINT64_MAX);
    ck_assert_uint_eq(lq_table_digest(table), lq_table_digest_recomputed(table));
    lq_table_free(table);
}

LQ_TEST(token_overflow_aborts, .signal = SIGABRT)
{
    run_script("A 1 0 5 1 k");
    lq_table_disaster_recovery(rig.table, UINT64_MAX, 0);
}
