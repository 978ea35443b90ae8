/* Tests shared locks, that is, semaphores and read-write locks (docs/internals/protocol.md). The tests check
 * which acquires are granted and which wait. They also check that the first waiter is admitted
 * whenever a slot becomes free. */
#include "lq_heap.h"
#include "lq_test.h"
#include "support/table_fixture.h"

#include <string.h>

LQ_FIXTURE(.setup = setup_table, .teardown = teardown, .timeout_s = 60);

static bool has_admit(void)
{
    struct lq_command admit;
    return lq_table_admit(rig.table, &admit);
}

static struct lq_holder holder(size_t index)
{
    struct lq_holder is;
    ck_assert(lq_table_holder(rig.table, (const uint8_t *)"k", 1, index, &is));
    return is;
}

LQ_TEST(the_lowest_limit_bounds_the_holders)
{
    DO("S 1 0 5000 3 1 k; S 1 0 5000 9 2 k; S 2 0 5000 3 3 k",
       "1/1 granted 1; 1/2 granted 2; 2/1 granted 3");
    DO("S 1 0 5000 9 4 k; S 1 0 5000 3 5 k", "1/3 timeout; 1/4 timeout");
    /* An acquire must also respect the maximum number of holders that it specifies itself. This one
     * specifies 2, and the lock still has two holders, so it fails. */
    DO("R 1 1 k; S 1 0 5000 2 6 k", "1/5 released; 1/6 timeout");
    DO("S 1 0 5000 9 7 k; R 2 3 k; S 1 0 5000 9 8 k; S 1 0 5000 9 9 k",
       /* A fourth holder may join once the holder that allowed at most 3 has released. */
       "1/7 granted 4; 2/2 released; 1/8 granted 5; 1/9 granted 6");
    ck_assert_uint_eq(holder(0).limit, 9);
    ck_assert_uint_eq(holder(0).n_holders, 4);
    ck_assert_uint_eq(holder(3).token, 6);
}

LQ_TEST(read_write_lock)
{
    DO("S 1 0 5000 65535 1 k; S 1 0 5000 65535 2 k; A 1 9 5 3 k",
       "1/1 granted 1; 1/2 granted 2; 1/3 queued");
    DO("S 1 0 5000 65535 4 k; S 1 900 5000 65535 5 k; S 1 900 5000 65535 6 k",
       "1/4 timeout; 1/5 queued; 1/6 queued"); /* readers do not overtake the writer */
    DO("R 1 1 k", "1/7 released");
    DO("R 1 2 k", "1/8 released; 1/3 granted 3");
    DO("R 1 3 k", "1/9 released; 1/5 granted 4; 1/6 granted 5");
    DO("R 1 4 k; R 1 5 k; R 1 5 k", "1/10 released; 1/11 released; 1/12 not held");
    ck_assert_uint_eq(lq_table_counts(rig.table).keys, 0);
    ck_assert_uint_eq(lq_table_counts(rig.table).state_bytes, 0);
}

/* Two readers hold the lock, a writer waits, and a third reader waits after the writer. */
#define BLOCKED "S 1 0 3000 9 1 k; S 1 0 9000 9 2 k; A 2 9 5 3 k; S 1 900 5000 9 4 k"

static const struct {
    const char *event, *outcomes;
} events[] = {
    {"C 2 1", "2/1 cancelled; 1/3 granted 3"},
    {"Q 2; D k", "2/0 closed; admitted; 1/3 granted 3"},
    {"O 2.2; D k", "2.2/0 opened; admitted; 1/3 granted 3"},
    {"R 1 1 k; R 1 2 k", "1/4 released; 1/5 released; 2/1 granted 3"},
    {"F 1 k; F 1 k; F 1 k",
     "1/4 released; 1/5 released; 2/1 granted 3; 1/6 released; 1/3 granted 4"},
    {"G 1 2 k; X 1 k", "1/4 released; expired; 2/1 granted 3"},
};

LQ_TABLE_TEST(a_freed_slot_admits_the_first_waiter, events)
{
    DO(BLOCKED, "1/1 granted 1; 1/2 granted 2; 2/1 queued; 1/3 queued");
    AFTER(3001, events[_i].event, events[_i].outcomes);
    ck_assert(!has_admit());
}

LQ_TEST(commands_that_free_no_slot_admit_no_waiter)
{
    DO(BLOCKED "; S 1 900 5000 9 5 k",
       "1/1 granted 1; 1/2 granted 2; 2/1 queued; 1/3 queued; 1/4 queued");
    DO("C 1 3; D k; D j; K 1 5 1 k; G 1 7 k",
       "1/3 cancelled; admitted; admitted; 1/6 renewed; 1/7 not held");
    ck_assert(!has_admit());
}

/* Closing an origin (a node incarnation) drops all of its waiters, but does not grant the lock to
 * the waiters behind them. That takes a separate ADMIT command. */
LQ_TEST(closing_an_origin_admits_no_waiter)
{
    DO("S 2 0 5000 9 1 k; A 2 9 5 2 k; S 2 900 5000 9 3 k; S 1 900 5000 9 4 k; Q 2",
       "2/1 granted 1; 2/2 queued; 2/3 queued; 1/1 queued; 2/0 closed");
    ck_assert(has_admit());
    DO("S 1 0 5000 9 5 k", "1/2 timeout"); /* the queue is not empty yet */
    DO("D k", "admitted; 1/1 granted 2");
    ck_assert(!has_admit());
}

LQ_TEST(each_holder_has_its_own_lease)
{
    struct lq_command expire;
    DO("S 1 0 9000 9 1 k; S 1 0 2500 9 2 k; S 1 0 4000 9 3 k",
       "1/1 granted 1; 1/2 granted 2; 1/3 granted 3");
    ck_assert_uint_eq(lq_table_next_deadline(rig.table, LQ_LEASES_ALL), holder(1).end_ms);
    ck_assert_uint_eq(lq_table_next_deadline(rig.table, LQ_LEASES_CONTENDED), LQ_NEVER);
    DO("A 1 9 5 4 k", "1/4 queued");
    ck_assert_uint_eq(lq_table_next_deadline(rig.table, LQ_LEASES_CONTENDED), holder(1).end_ms);
    DO("L 1 8000 2 k", "1/5 renewed");
    ck_assert_uint_eq(lq_table_next_deadline(rig.table, LQ_LEASES_CONTENDED), holder(2).end_ms);
    AFTER(8001, "L 1 8000 2 k", "1/6 not held"); /* expired, although no EXPIRE was applied yet */
    for (int i = 0; i < 2; i++) { /* The first EXPIRE ends tokens 2 and 3, and each removes one. */
        ck_assert(lq_table_key_due(rig.table, (const uint8_t *)"k", 1, rig.stamp.time_ms, &expire));
        lq_table_apply(rig.table, &expire, &rig.stamp, &rig.outcomes);
        ck_assert_uint_eq(holder(0).n_holders, 1);
    }
    ck_assert(!lq_table_key_due(rig.table, (const uint8_t *)"k", 1, rig.stamp.time_ms, &expire));
    ck_assert_uint_eq(holder(0).token, 1);
}

/* One EXPIRE ends all expired grants of a key, so the next acquire is not blocked by any of them.
 */
LQ_TEST(expired_shared_grants_end_together)
{
    DO("S 1 0 2000 9 1 k; S 1 0 1500 9 2 k; S 1 0 9000 9 3 k; S 1 0 1000 9 4 k; S 1 900 5000 3 5 k",
       "1/1 granted 1; 1/2 granted 2; 1/3 granted 3; 1/4 granted 4; 1/5 queued");
    AFTER(1600, "X 1 k", "expired; 1/5 granted 5"); /* ends tokens 2 and 4, but not token 1 */
    ck_assert_uint_eq(holder(0).token, 1);
    ck_assert_uint_eq(holder(0).n_holders, 3);
    AFTER(9000, "A 1 9 5 6 k; X 5 k", "1/6 queued; expired; 1/6 granted 6");
    ck_assert_uint_eq(holder(0).n_holders, 1);
}

/* In in-memory mode, each EXPIRE command ends just one grant. The server can therefore stop
 * between grants when it reaches its work limit for one event loop iteration. */
LQ_TEST(an_in_memory_table_expires_shared_grants_singly)
{
    static const uint8_t secret[16] = {1};
    struct lq_command expire;
    int n = 0;
    lq_table_free(rig.table);
    rig.table = lq_table_new_in_memory(secret, 1);
    DO("O 1; S 1 0 2000 9 1 k; S 1 0 1500 9 2 k; S 1 0 1000 9 3 k",
       "1/0 opened; 1/1 granted 1; 1/2 granted 2; 1/3 granted 3");
    rig.stamp.time_ms += 1600;
    while (lq_table_key_due(rig.table, (const uint8_t *)"k", 1, rig.stamp.time_ms, &expire)) {
        lq_table_apply(rig.table, &expire, &rig.stamp, &rig.outcomes);
        n++;
    }
    ck_assert_int_eq(n, 2);
    ck_assert_uint_eq(holder(0).n_holders, 1);
}

LQ_TEST(acquire_status_of_shared_holders)
{
    struct lq_outcome grant;
    const uint8_t *key = (const uint8_t *)"k";
    struct lq_origin_id origin = {.node = 1, .incarnation = 1};
    DO("S 1 0 5000 2 1 k; S 1 0 1500 2 2 k; S 1 900 5000 2 3 k",
       "1/1 granted 1; 1/2 granted 2; 1/3 queued");
    ck_assert_int_eq(lq_table_acquire_status(rig.table, origin, 2, key, 1, &grant),
                     LQ_ACQUIRE_HOLDING);
    ck_assert_uint_eq(grant.token, 2);
    ck_assert_uint_eq(grant.lease_ms, 1504);
    ck_assert_uint_eq(grant.stamp_ms, 1000);
    ck_assert_int_eq(lq_table_acquire_status(rig.table, origin, 3, key, 1, &grant),
                     LQ_ACQUIRE_WAITING);
    DO("R 1 2 k", "1/4 released; 1/3 granted 3");
    ck_assert_int_eq(lq_table_acquire_status(rig.table, origin, 2, key, 1, &grant),
                     LQ_ACQUIRE_GONE);
    ck_assert_int_eq(lq_table_acquire_status(rig.table, origin, 3, key, 1, &grant),
                     LQ_ACQUIRE_HOLDING);
}

LQ_TEST(shared_holders_count_toward_the_state_size)
{
    rig.stamp.limits.state_bytes = LQ_LOCK_BYTES + 1 + 2 * LQ_SHARER_BYTES;
    DO("S 1 0 5000 9 1 k; S 1 0 5000 9 2 k; S 1 0 5000 9 3 k",
       "1/1 granted 1; 1/2 granted 2; 1/3 busy");
    rig.stamp.limits.state_bytes = LQ_LOCK_BYTES + 1 + LQ_SHARER_BYTES - 1;
    DO("R 1 1 k; R 1 2 k; S 1 0 5000 9 1 k; A 1 0 5 1 k",
       "1/4 released; 1/5 released; 1/6 busy; 1/7 granted 3");
}

/* ---- Many holders and waiters. */

static void acquire(uint32_t wait_ms, uint16_t limit)
{
    struct lq_command command = {.type = LQ_COMMAND_ACQUIRE,
                                 .key_len = 1,
                                 .limit = limit,
                                 .wait_ms = wait_ms,
                                 .lease_ms = 5000,
                                 .origin = {.node = 1, .incarnation = 1},
                                 .seq = ++rig.seqs[1],
                                 .key = (const uint8_t *)"k"};
    rig.outcomes.count = 0;
    lq_table_apply(rig.table, &command, &rig.stamp, &rig.outcomes);
}

LQ_TEST(ten_thousand_readers_behind_a_writer)
{
    struct lq_command admit;
    uint64_t n_in = LQ_ADMIT_INLINE, n_admits = 0;
    acquire(0, 1);
    for (int i = 0; i < 10000; i++) {
        acquire(900, 65535);
    }
    ck_assert(!has_admit());
    (void)lq_table_rig_do(&rig, "R 1 1 k");
    ck_assert_uint_eq(rig.outcomes.count, 1 + LQ_ADMIT_INLINE);
    while (lq_table_admit(rig.table, &admit)) {
        rig.outcomes.count = 0;
        lq_table_apply(rig.table, &admit, &rig.stamp, &rig.outcomes);
        ck_assert_uint_le(rig.outcomes.count, 1 + LQ_ADMIT_MAX);
        n_in += rig.outcomes.count - 1;
        n_admits++;
    }
    ck_assert_uint_eq(n_in, 10000);
    ck_assert_uint_eq(n_admits, (10000 - LQ_ADMIT_INLINE + LQ_ADMIT_MAX - 1) / LQ_ADMIT_MAX);
    ck_assert_uint_eq(holder(999).token, 1001);
}

LQ_TEST(maximum_number_of_holders)
{
    for (int i = 0; i < 65535; i++) {
        acquire(0, 65535);
        ck_assert_uint_eq(rig.outcomes.items[0].kind, LQ_OUTCOME_GRANTED);
    }
    ck_assert_uint_eq(holder(0).n_holders, 65535);
    acquire(0, 65535);
    ck_assert_uint_eq(rig.outcomes.items[0].kind, LQ_OUTCOME_TIMEOUT);
    DO("R 1 40000 k; S 1 0 5000 65535 1 k", "1/65537 released; 1/65538 granted 65536");
}
