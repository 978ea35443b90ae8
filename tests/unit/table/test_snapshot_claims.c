/* Tests of claims, arrival numbers and records in snapshots. */
#include "lq_snapshot.h"
#include "lq_test.h"
#include "support/table_fixture.h"

static struct lq_buffer bytes;

/* Key k has an immune holder, and the waiters b, d and e. Claim c keeps a position between b and d. */
static void setup(void)
{
    setup_table();
    lq_buffer_init(&bytes);
    lq_table_rig_do(&rig,
                    "I web; T 1 a1 0 1 k; K 1 30 1 k; T 1 b1 9 1 k; T 1 c1 9 1 k; T 1 d1 9 1 k; "
                    "T 1 e1 9 1 k; U 1 4; T 1 s1 0 2 shared; Z 1 z1 free");
}

static void teardown_all(void)
{
    lq_buffer_done(&bytes);
    teardown();
}

LQ_FIXTURE(.setup = setup, .teardown = teardown_all, .timeout_s = 60);

static struct lq_buffer take_snapshot(void)
{
    struct lq_buffer whole = {0};
    struct lq_snapshot *snapshot = lq_snapshot_begin(rig.table, &whole);
    ck_assert(lq_snapshot_step(snapshot, UINT64_MAX, &whole));
    lq_snapshot_end(snapshot);
    return whole;
}

static struct lq_table *restore(void)
{
    return lq_snapshot_restore(bytes.bytes, bytes.len, (const uint8_t[16]){9});
}

LQ_TEST(a_restored_table_continues_every_claim)
{
    bytes = take_snapshot();
    lq_table_free(rig.table);
    rig.table = restore();
    ck_assert_ptr_nonnull(rig.table);
    DO("T 2 z1 0 1 free; Z 2 a1 k; T 2 s2 0 2 shared",
       "2/1 superseded; 2/2 abandoned; 2/3 granted 3");
    DO("T 2 f1 9 1 k; T 2 c2 9 1 k; Z 2 b1 k",
       "2/4 queued; 2/5 queued; 2/6 abandoned; 1/3 superseded");
    DO("F 2 k; F 2 k", "2/7 released; 2/5 granted 4; 2/8 released; 1/5 granted 5");
}

/* The changes start after _i records have been written. */
LQ_LOOP_TEST(a_snapshot_in_progress_ignores_returning_waiters, 0, 7)
{
    struct lq_buffer wanted = take_snapshot();
    struct lq_snapshot *snapshot = lq_snapshot_begin(rig.table, &bytes);
    (void)lq_snapshot_step(snapshot, (uint64_t)_i, &bytes);
    lq_table_rig_do(&rig, "T 2 c2 9 1 k; T 2 d2 9 1 k; T 2 d3 9 1 k; T 2 a2 9 1 k; K 2 5 2 shared");
    (void)lq_snapshot_step(snapshot, 1, &bytes);
    lq_table_rig_do(&rig, "T 2 e2 9 1 k; T 2 b2 9 1 k; Z 2 c2 k; T 2 s2 0 2 shared");
    ck_assert(lq_snapshot_step(snapshot, UINT64_MAX, &bytes));
    lq_snapshot_end(snapshot);
    ck_assert_uint_eq(bytes.len, wanted.len);
    ck_assert_mem_eq(bytes.bytes, wanted.bytes, wanted.len);
    lq_buffer_done(&wanted);
}

LQ_TEST(every_damaged_or_missing_byte_is_detected)
{
    bytes = take_snapshot();
    for (size_t at = 0; at < bytes.len; at++) {
        ck_assert_ptr_null(lq_snapshot_restore(bytes.bytes, at, (const uint8_t[16]){9}));
        for (unsigned bit = 1; bit < 256; bit <<= 1) {
            bytes.bytes[at] ^= (uint8_t)bit;
            ck_assert_msg(restore() == NULL, "bit %u of byte %zu", bit, at);
            bytes.bytes[at] ^= (uint8_t)bit;
        }
    }
}
