/* Tests that a snapshot can be restored from a stream that supplies no more than it must. */
#include "lq_claim_records.h"
#include "lq_snapshot.h"
#include "lq_table_stats.h"
#include "lq_test.h"
#include "support/table_rig.h"

#include <stdio.h>
#include <string.h>

static void refill(void *context, struct lq_reader *reader, size_t wanted)
{
    const struct lq_buffer *bytes = context;
    size_t left = (size_t)(bytes->bytes + bytes->len - reader->at);
    reader->left = wanted < left ? wanted : left;
}

static void fill_claim_records(struct lq_table_rig *rig)
{
    for (uint32_t i = 0; i < LQ_RECORDS_MAX; i++) {
        uint8_t identity = (uint8_t)('a' + i / LQ_RECORDS_PER_IDENTITY_MAX);
        struct lq_command abandon = {.type = LQ_COMMAND_ABANDON,
                                     .origin = {2, 1},
                                     .seq = ++rig->seqs[2],
                                     .claim.attempt = 1,
                                     .key = (const uint8_t *)"k",
                                     .key_len = 1,
                                     .name = &identity,
                                     .name_len = 1};
        memcpy(abandon.claim.id, &abandon.seq, sizeof abandon.seq);
        rig->outcomes.count = 0;
        lq_table_apply(rig->table, &abandon, &rig->stamp, &rig->outcomes);
    }
    ck_assert_uint_eq(lq_table_counts(rig->table).records, LQ_RECORDS_MAX);
}

static void add_longest_revocations(struct lq_table *table)
{
    struct lq_revocation_change change = {.action = LQ_REVOCATION_ADD};
    memset(change.revocation.by, 'b', LQ_NAME_MAX);
    memset(change.revocation.reason, 'r', LQ_NAME_MAX);
    for (int i = 0; i < LQ_REVOCATIONS_MAX; i++) {
        (void)snprintf(change.revocation.subject, sizeof change.revocation.subject, "%0*d",
                       LQ_SUBJECT_MAX, i);
        lq_table_change_revocation(table, &change);
    }
}

LQ_FIXTURE(.timeout_s = 60);

LQ_TEST(the_most_claim_records_and_revocations_are_restored)
{
    static const uint8_t secret[16];
    struct lq_table_rig rig;
    struct lq_table *restored;
    struct lq_buffer bytes = {0};
    struct lq_snapshot *snapshot;
    lq_table_rig_init(&rig, LQ_LEVEL_MAX);
    fill_claim_records(&rig);
    add_longest_revocations(rig.table);
    snapshot = lq_snapshot_begin(rig.table, &bytes);
    ck_assert(lq_snapshot_step(snapshot, UINT64_MAX, &bytes));
    lq_snapshot_end(snapshot);

    restored = lq_snapshot_restore_stream((struct lq_snapshot_stream){bytes.len, refill, &bytes},
                                          lq_reader_of(bytes.bytes, 0), secret);
    ck_assert_ptr_nonnull(restored);
    ck_assert_uint_eq(lq_table_revocations(restored)->n, LQ_REVOCATIONS_MAX);
    lq_table_free(restored);
    lq_table_rig_done(&rig);
    lq_buffer_done(&bytes);
}
