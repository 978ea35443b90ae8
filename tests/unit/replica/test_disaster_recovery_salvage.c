/* Tests which entries a salvage keeps. The old disk has entry N in sector N, and its log ends with
 * entry 6 of term 2. */
#include "lq_salvage.h"
#include "support/disaster_recovery_rig.h"

LQ_FIXTURE(.setup = setup, .teardown = teardown);

static uint8_t *sector(size_t file, size_t number)
{
    return old.files.bytes[file] + number * LQ_SECTOR;
}

static void destroy(uint8_t *at)
{
    memset(at, 0xAA, LQ_SECTOR);
}

/* Writes a batch with one entry, and returns its sector. */
static uint8_t *write_entry(uint64_t index, uint64_t term)
{
    static const uint8_t bytes[8];
    struct lq_journal_record entry = entry_of(index, term, bytes, sizeof bytes);
    entry.type = LQ_ENTRY_BARRIER;
    entry.check = lq_journal_entry_check(index, term, entry.type, bytes, sizeof bytes);
    rig_put(&old, entry);
    rig_flush(&old);
    return sector(old.files.n - 1, old.journal.segment.end / LQ_SECTOR - 1);
}

/* Returns the last index that is kept. */
static uint64_t salvaged(const struct lq_buffer *snapshot, enum lq_recovery_verdict verdict)
{
    struct lq_recovery *recovery = lq_recovery_new(CLUSTER, NODE, secret);
    struct lq_salvage salvage;
    uint64_t last;
    ck_assert(snapshot == NULL || lq_recovery_snapshot(recovery, snapshot->bytes, snapshot->len));
    lq_salvage_begin(&salvage, recovery);
    for (size_t i = 0; i < old.files.n; i++) {
        lq_journal_salvage_segment(&salvage.journal, old.files.names[i], old.files.bytes[i],
                                   old.files.lens[i]);
    }
    ck_assert_int_eq(lq_salvage_end(&salvage), verdict);
    last = lq_recovery_summary(recovery).last_index;
    lq_recovery_free(recovery);
    return last;
}

LQ_LOOP_TEST(the_log_ends_at_the_first_lost_entry_that_no_snapshot_covers, 0, 9)
{
    static const uint64_t alone[] = {6, 0, 1, 2, 3, 4, 5, 6, 6};
    static const uint64_t with_snapshot[] = {6, 6, 6, 6, 6, 4, 5, 6, 6};
    destroy(sector(0, (size_t)_i));
    ck_assert_uint_eq(salvaged(NULL, _i == 1 ? LQ_RECOVERY_BLANK : LQ_RECOVERY_GOOD), alone[_i]);
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), with_snapshot[_i]);
}

LQ_TEST(logs_of_two_leaders_are_not_joined)
{
    uint8_t *overwrite = write_entry(6, 4);
    (void)write_entry(7, 4);
    ck_assert_uint_eq(salvaged(NULL, LQ_RECOVERY_GOOD), 7);
    destroy(overwrite);
    ck_assert_uint_eq(salvaged(NULL, LQ_RECOVERY_GOOD), 6);
}

LQ_TEST(a_gap_within_a_term_costs_nothing)
{
    (void)write_entry(7, 2);
    destroy(sector(0, 7));
    ck_assert_uint_eq(salvaged(NULL, LQ_RECOVERY_GOOD), 7);
}

LQ_TEST(a_log_that_conflicts_with_the_snapshot_is_dropped_until_it_restarts)
{
    (void)write_entry(4, 3);
    (void)write_entry(5, 3);
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 4);
    rig_put(&old, (struct lq_journal_record){.kind = LQ_JOURNAL_RESTART, .index = 4, .term = 1});
    (void)write_entry(5, 4);
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 5);
}

LQ_TEST(misdirected_writes_are_ignored)
{
    memcpy(sector(0, 20), sector(0, 3), LQ_SECTOR);
    memcpy(sector(0, 2), sector(0, 6), LQ_SECTOR);
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 6);
}

LQ_LOOP_TEST(without_a_salt_only_an_unbroken_chain_through_the_snapshot_is_kept, 0, 4)
{
    memset(sector(0, 0), 0, (_i == 1 ? 5U : 3U) * LQ_SECTOR);
    if (_i == 2) { /* imitations, followed by the rest of the batch that holds them */
        destroy(sector(0, 6));
    } else if (_i == 3) {
        memcpy(sector(0, 2), sector(0, 4), LQ_SECTOR);
    }
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), _i == 0 ? 6 : 4);
}

LQ_TEST(searching_needs_the_salt_from_the_header_or_a_seal)
{
    destroy(sector(0, 0));
    destroy(sector(0, 4));
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 4);
    rig_begin_segment(&old);
    destroy(write_entry(7, 2));
    (void)write_entry(7, 2);
    destroy(sector(1, 0));
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 7);
}

LQ_TEST(a_later_format_is_not_damage)
{
    sector(0, 0)[11]++;
    lq_journal_sum_sector(sector(0, 0));
    (void)salvaged(&backup, LQ_RECOVERY_TOO_NEW);
}
