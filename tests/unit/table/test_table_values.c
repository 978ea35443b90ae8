/* Tests of values in the lock table: their size, their part in the digest, and their encoding in
 * snapshots. tests/sim/test_table_model.c follows values through all commands. */
#include "lq_frame.h"
#include "lq_identity_usage.h"
#include "lq_listing.h"
#include "lq_snapshot.h"
#include "lq_test.h"
#include "support/table_fixture.h"

#include <stdio.h>
#include <string.h>

LQ_FIXTURE(.setup = setup_table, .teardown = teardown, .timeout_s = 60);

static const char *run_with(const char *value, const char *script)
{
    rig.value = (const uint8_t *)value;
    rig.value_len = (uint16_t)strlen(value);
    return lq_table_rig_do(&rig, script);
}

/* Returns the oldest holder of a one-letter key as "name=value". */
static const char *holder_of(const struct lq_table *table, char key)
{
    static char text[64];
    struct lq_holder holder;
    ck_assert(lq_table_holder(table, (const uint8_t *)&key, 1, 0, &holder));
    (void)snprintf(text, sizeof text, "%.*s=%.*s", holder.name_len,
                   holder.name == NULL ? "" : (const char *)holder.name, holder.value_len,
                   holder.value == NULL ? "" : (const char *)holder.value);
    return text;
}

static uint64_t state_bytes(void)
{
    return lq_table_counts(rig.table).state_bytes;
}

LQ_TEST(a_value_counts_once_for_a_holder_and_twice_for_a_waiter)
{
    const uint64_t lock = LQ_LOCK_BYTES + 1, pair = LQ_NAME_BYTES + 3;
    run_with("12345", "I web; A 1 0 5 1 a; A 1 0 5 2 b");
    ck_assert_uint_eq(state_bytes(), 2 * (lock + 5) + pair);
    run_with("1234567", "A 1 9 5 3 a");
    ck_assert_uint_eq(state_bytes(), 2 * (lock + 5) + 2 * pair + lq_waiter_bytes(1) + 14);
    ck_assert_str_eq(lq_table_rig_do(&rig, "R 1 1 a"), "1/4 released; 1/3 granted 3");
    ck_assert_uint_eq(state_bytes(), 2 * lock + 5 + 7 + 2 * pair);
    lq_table_rig_do(&rig, "R 1 2 b; R 1 3 a");
    ck_assert_uint_eq(state_bytes(), 0);
}

LQ_TEST(the_memory_limit_is_exact)
{
    run_with("1", "A 1 0 5 1 a");
    rig.stamp.limits.state_bytes = state_bytes() + lq_waiter_bytes(1) + LQ_NAME_BYTES + 7;
    ck_assert_str_eq(run_with("1234", "A 1 9 5 2 a"), "1/2 busy");
    ck_assert_uint_eq(rig.outcomes.items[0].cause, LQ_REASON_MAX_STATE_BYTES);
    ck_assert_str_eq(run_with("123", "A 1 9 5 3 a"), "1/3 queued");
}

LQ_TEST(values_do_not_split_or_create_an_identity)
{
    rig.stamp.limits.lock_quota.limit = 2;
    ck_assert_str_eq(run_with("x", "A 1 0 5 1 a; A 1 0 5 2 b; A 1 0 5 3 c"),
                     "1/1 granted 1; 1/2 granted 2; 1/3 granted 3");
    ck_assert_uint_eq(lq_table_identity_count(rig.table), 0);
    run_with("x", "I web; A 1 0 5 4 d");
    run_with("y", "A 1 0 5 5 e");
    ck_assert_str_eq(run_with("z", "A 1 0 5 6 f"), "1/6 busy");
    ck_assert_uint_eq(lq_table_identity_count(rig.table), 1);
}

LQ_TEST(the_boundary_between_name_and_value_matters)
{
    run_with("c", "I ab; A 1 0 5 1 a");
    run_with("bc", "I a; A 1 0 5 2 b");
    run_with("", "I abc; A 1 0 5 3 c");
    run_with("abc", "I -; A 1 0 5 4 d");
    ck_assert_str_eq(holder_of(rig.table, 'a'), "ab=c");
    ck_assert_str_eq(holder_of(rig.table, 'b'), "a=bc");
    ck_assert_str_eq(holder_of(rig.table, 'c'), "abc=");
    ck_assert_str_eq(holder_of(rig.table, 'd'), "=abc");
}

/* There are more values than the cache of names has slots, so the hash map must find them. */
LQ_TEST(many_distinct_values_are_stored_once_and_freed)
{
    enum { N_VALUES = 10000 };
    for (unsigned i = 0; i < 2 * N_VALUES; i++) {
        char value[8];
        struct lq_command acquire = {.type = LQ_COMMAND_ACQUIRE,
                                     .origin = {2, 1},
                                     .seq = i + 1,
                                     .wait_ms = 1000,
                                     .lease_ms = 1000,
                                     .limit = 1,
                                     .value = (const uint8_t *)value,
                                     .key = (const uint8_t *)"a",
                                     .key_len = 1};
        acquire.value_len = (uint16_t)snprintf(value, sizeof value, "%04u", i % N_VALUES);
        rig.outcomes.count = 0;
        lq_table_apply(rig.table, &acquire, &rig.stamp, &rig.outcomes);
    }
    ck_assert_uint_eq(state_bytes(), LQ_LOCK_BYTES + 1 + 4 + N_VALUES * LQ_NAME_BYTES +
                                         (2 * N_VALUES - 1) * (lq_waiter_bytes(1) + 8));
    lq_table_rig_do(&rig, "Q 2; R 1 1 a");
    ck_assert_uint_eq(state_bytes(), 0);
}

/* A listing of the queues shows the table as it was when the listing began. */
LQ_TEST(a_listing_keeps_a_value_that_the_table_has_freed)
{
    struct lq_listing_query query = {.number = 1, .kind = LQ_LIST_WAITING, .limit = 5};
    const struct lq_listing *listing;
    struct lq_holder holder;
    run_with("first", "A 1 0 5 1 a; A 1 9 5 2 a");
    ck_assert(lq_table_holder(rig.table, (const uint8_t *)"a", 1, 0, &holder));
    ck_assert_ptr_null(lq_table_list(rig.table, &query, (struct lq_moment){0}, 0));
    lq_table_rig_do(&rig, "R 1 1 a; R 1 2 a");
    listing = lq_table_list(rig.table, &query, (struct lq_moment){0}, 100);
    ck_assert_uint_eq(listing->n, 1);
    ck_assert_ptr_ne(listing->rows[0]->holder.value, holder.value);
    ck_assert_mem_eq(listing->rows[0]->holder.value, "first", 5);
}

/* ---- Snapshots. */

static struct lq_buffer take_snapshot(void)
{
    struct lq_buffer bytes;
    struct lq_snapshot *snapshot;
    lq_buffer_init(&bytes);
    snapshot = lq_snapshot_begin(rig.table, &bytes);
    ck_assert(lq_snapshot_step(snapshot, UINT64_MAX, &bytes));
    lq_snapshot_end(snapshot);
    return bytes;
}

static struct lq_table *restore(const struct lq_buffer *bytes)
{
    return lq_snapshot_restore(bytes->bytes, bytes->len, (const uint8_t[16]){9});
}

/* The last record is that of an exclusive holder, a shared holder or a waiter. */
LQ_LOOP_TEST(a_snapshot_has_the_value_and_the_digest_covers_it, 0, 3)
{
    static const char *const scripts[] = {"A 1 0 5 1 a", "S 1 0 5000 2 1 a",
                                          "A 1 0 5 1 a; A 1 9 5 2 a"};
    static const char wanted[] = "\xff\0\2xy\3web";
    struct lq_buffer bytes;
    struct lq_table *restored;
    uint8_t *tail;
    lq_table_rig_do(&rig, "I web");
    run_with("xy", scripts[_i]);
    bytes = take_snapshot();
    tail = bytes.bytes + bytes.len - sizeof(uint64_t) - (sizeof wanted - 1);
    ck_assert_mem_eq(tail, wanted, sizeof wanted - 1);
    restored = restore(&bytes);
    ck_assert_ptr_nonnull(restored);
    ck_assert_str_eq(holder_of(restored, 'a'), "web=xy");
    lq_table_free(restored);
    tail[4] = 'z';
    ck_assert_ptr_null(restore(&bytes));
    lq_buffer_done(&bytes);
}

/* The digest of this snapshot is valid. */
LQ_TEST(a_snapshot_with_an_empty_value_is_rejected)
{
    struct lq_buffer bytes;
    uint8_t *name;
    run_with("", "A 1 0 5 1 a");
    bytes = take_snapshot();
    name = lq_buffer_extend(&bytes, 3) - sizeof(uint64_t) - 1;
    memmove(name + 3, name, 1 + sizeof(uint64_t));
    memcpy(name, (const uint8_t[]){255, 0, 0}, 3);
    ck_assert_ptr_null(restore(&bytes));
    lq_buffer_done(&bytes);
}
