/* Tests which entries a salvage keeps. The old disk has entry N in sector N, and its log ends with
 * entry 6 of term 2. */
#include "lq_salvage.h"
#include "lq_startup_recovery_impl.h"
#include "support/disaster_recovery_rig.h"

#define PAYLOAD_AT 70 /* an offset within the payload of a batch's first entry */

LQ_FIXTURE(.setup = setup, .teardown = teardown);

static uint8_t *sector(size_t file, size_t number)
{
    return old.files.bytes[file] + number * LQ_SECTOR;
}

static void destroy(uint8_t *at)
{
    memset(at, 0xAA, LQ_SECTOR);
}

static void put_entry(uint64_t index, uint64_t term, uint8_t type, size_t len)
{
    uint8_t bytes[2 * LQ_SECTOR];
    struct lq_journal_record entry = entry_of(index, term, memset(bytes, 1, len), len);
    entry.type = type;
    entry.check = lq_journal_entry_check(index, term, type, bytes, len);
    rig_put(&old, entry);
}

/* Writes the pending batch, and returns its last sector. */
static uint8_t *flush(void)
{
    rig_flush(&old);
    return sector(old.files.n - 1, old.journal.segment.end / LQ_SECTOR - 1);
}

/* Writes a batch with one entry, and returns its sector. */
static uint8_t *write_entry(uint64_t index, uint64_t term)
{
    put_entry(index, term, LQ_ENTRY_BARRIER, 8);
    return flush();
}

static uint8_t *write_term(uint64_t term)
{
    rig_put_term(&old, term, 0);
    return flush();
}

static void put_restart(uint64_t index, uint64_t term)
{
    rig_put(&old,
            (struct lq_journal_record){.kind = LQ_JOURNAL_RESTART, .index = index, .term = term});
}

static struct lq_journal_salvage found; /* by the latest salvage */

static struct lq_recovery *recovery_of(uint64_t cluster, uint32_t node,
                                       const struct lq_buffer *snapshot)
{
    struct lq_recovery *recovery = lq_recovery_new(cluster, node, secret);
    ck_assert(snapshot == NULL || lq_recovery_snapshot(recovery, snapshot->bytes, snapshot->len));
    return recovery;
}

/* Returns the last index that is kept, and frees `recovery`. */
static uint64_t salvaged_into(struct lq_recovery *recovery, enum lq_recovery_verdict verdict)
{
    struct lq_salvage salvage;
    uint64_t last;
    lq_salvage_begin(&salvage, recovery);
    for (size_t i = 0; i < old.files.n; i++) {
        lq_journal_salvage_segment(&salvage.journal, old.files.names[i], old.files.bytes[i],
                                   old.files.lens[i]);
    }
    ck_assert_int_eq(lq_salvage_end(&salvage), verdict);
    found = salvage.journal;
    last = lq_recovery_summary(recovery).last_index;
    lq_recovery_free(recovery);
    return last;
}

static uint64_t salvaged(const struct lq_buffer *snapshot, enum lq_recovery_verdict verdict)
{
    return salvaged_into(recovery_of(CLUSTER, NODE, snapshot), verdict);
}

/* Replaces the backup with one whose last entry has this index and term. */
static void back_up(uint64_t index, uint64_t term)
{
    struct lq_snapfile_head head = {
        .cluster = CLUSTER, .index = index, .term = term, .members_index = 1};
    struct lq_table *table = table_at(index);
    lq_buffer_done(&backup);
    backup = file_of(head, table);
    lq_table_free(table);
}

static bool has_clean_end(void)
{
    (void)salvaged(&backup, LQ_RECOVERY_GOOD);
    return found.has_clean_end;
}

LQ_LOOP_TEST(the_log_ends_at_the_first_lost_entry_that_no_snapshot_covers, 0, 9)
{
    static const uint64_t alone[] = {6, 0, 1, 2, 3, 4, 5, 6, 6};
    static const uint64_t with_snapshot[] = {6, 6, 6, 6, 6, 4, 5, 6, 6};
    destroy(sector(0, (size_t)_i));
    ck_assert_uint_eq(salvaged(NULL, _i == 1 ? LQ_RECOVERY_BLANK : LQ_RECOVERY_GOOD), alone[_i]);
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), with_snapshot[_i]);
    ck_assert_uint_eq(found.last_index, _i == 6 ? 5 : 6);
    ck_assert(found.has_clean_end == (_i < 6));
}

LQ_TEST(logs_of_two_leaders_are_not_joined)
{
    uint8_t *overwrite;
    rig_put_term(&old, 5, 0);
    put_entry(6, 4, LQ_ENTRY_BARRIER, 200);
    overwrite = flush();
    (void)write_entry(7, 4);
    ck_assert_uint_eq(salvaged(NULL, LQ_RECOVERY_GOOD), 7);
    overwrite[200] ^= 1;
    ck_assert_uint_eq(salvaged(NULL, LQ_RECOVERY_GOOD), 6);
    destroy(overwrite);
    ck_assert_uint_eq(salvaged(NULL, LQ_RECOVERY_GOOD), 6);
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 6);
}

LQ_TEST(logs_are_not_joined_across_a_restart)
{
    put_restart(6, 3);
    (void)write_entry(7, 4);
    ck_assert_uint_eq(salvaged(NULL, LQ_RECOVERY_GOOD), 6);
}

LQ_TEST(only_a_log_with_its_term_or_a_later_one_follows_the_snapshot)
{
    (void)write_entry(7, 3);
    destroy(sector(0, 6));
    back_up(6, 2);
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 7);
    back_up(6, 4);
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 6);
}

/* The snapshot shows that the node is alone, or in the second run the log does. */
LQ_LOOP_TEST(a_gap_between_terms_costs_a_single_node_nothing, 0, 2)
{
    struct lq_recovery *recovery = recovery_of(CLUSTER, NODE, &backup);
    struct lq_members members = {0};
    struct lq_buffer bytes = {0};
    ck_assert(lq_members_add(&members, NODE, "three:1", LQ_ROLE_VOTER));
    lq_members_encode(&members, &bytes);
    if (_i == 0) {
        recovery->snapshot.members = members;
    } else {
        put_bytes(&old, 6, LQ_ENTRY_MEMBERS, &bytes);
        rig_flush(&old);
    }
    destroy(write_term(5));
    (void)write_entry(7, 5);
    ck_assert_uint_eq(salvaged_into(recovery, LQ_RECOVERY_GOOD), 7);
    lq_buffer_done(&bytes);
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
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 4);
    (void)write_entry(5, 3);
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 4);
    put_restart(4, 1);
    (void)write_entry(5, 4);
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 5);
}

LQ_LOOP_TEST(misdirected_writes_are_ignored, 1, 5)
{
    memcpy(sector(0, 20), sector(0, 3), LQ_SECTOR);
    memcpy(sector(0, (size_t)_i), sector(0, 6), LQ_SECTOR);
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 6);
}

LQ_LOOP_TEST(without_a_salt_only_an_unbroken_chain_through_the_snapshot_is_kept, 0, 6)
{
    memset(sector(0, 0), 0, (_i == 1 ? 5U : 3U) * LQ_SECTOR);
    if (_i == 2) { /* imitations, followed by the rest of the batch that holds them */
        destroy(sector(0, 6));
    } else if (_i == 3) {
        memcpy(sector(0, 2), sector(0, 4), LQ_SECTOR);
    } else if (_i == 4) {
        put_restart(9, 4);
        (void)write_entry(10, 4);
    } else if (_i == 5) {
        sector(0, 6)[PAYLOAD_AT] ^= 1;
    }
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), _i == 0 ? 6 : 4);
}

LQ_TEST(the_first_snapshot_of_a_cluster_anchors_no_chain)
{
    back_up(1, 1);
    memmove(sector(0, 2), sector(0, 1), 7 * LQ_SECTOR);
    memset(sector(0, 0), 0, 2 * LQ_SECTOR);
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 1);
}

LQ_LOOP_TEST(searching_needs_the_salt_from_the_header_or_a_seal, 0, 2)
{
    if (_i == 0) {
        destroy(sector(0, 0));
        destroy(sector(0, 4));
        ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 4);
    }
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

LQ_TEST(a_later_type_of_entry_is_not_damage)
{
    put_entry(7, 4, LQ_ENTRY_LAST + 1, 8);
    rig_flush(&old);
    (void)salvaged(&backup, LQ_RECOVERY_TOO_NEW);
}

LQ_TEST(the_log_ends_before_a_malformed_entry)
{
    put_entry(7, 4, LQ_ENTRY_MEMBERS, 8);
    rig_flush(&old);
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 6);
}

LQ_LOOP_TEST(a_damaged_batch_is_kept_up_to_the_damage_unless_it_may_be_torn, 0, 2)
{
    uint8_t *last;
    if (_i == 1) {
        destroy(sector(0, 0));
    }
    put_entry(7, 4, LQ_ENTRY_BARRIER, 8);
    put_entry(8, 4, LQ_ENTRY_BARRIER, LQ_SECTOR);
    last = flush();
    last[PAYLOAD_AT] ^= 1;
    ck_assert_uint_eq(salvaged(NULL, LQ_RECOVERY_GOOD), 7);
    ck_assert(found.last_index == 7 && !found.has_clean_end);
    old.files.lens[0] = (size_t)(last - sector(0, 0));
    ck_assert_uint_eq(salvaged(NULL, LQ_RECOVERY_GOOD), 6);
    old.files.lens[0] = SEGMENT_BYTES;
    memset(last, 0, LQ_SECTOR);
    ck_assert_uint_eq(salvaged(NULL, LQ_RECOVERY_GOOD), 6);
}

LQ_TEST(segments_with_other_ids_are_skipped)
{
    struct lq_buffer foreign = snapshot_at(3, NEW_CLUSTER);
    ck_assert_uint_eq(salvaged_into(recovery_of(0, 0, NULL), LQ_RECOVERY_GOOD), 6);
    ck_assert(found.has_header && found.cluster == CLUSTER && found.node == NODE);
    ck_assert_uint_eq(salvaged_into(recovery_of(NEW_CLUSTER, NODE, NULL), LQ_RECOVERY_BLANK), 0);
    ck_assert_uint_eq(salvaged_into(recovery_of(0, 0, &foreign), LQ_RECOVERY_GOOD), 3);
    ck_assert_uint_eq(salvaged_into(recovery_of(CLUSTER, NODE + 1, &backup), LQ_RECOVERY_GOOD), 4);
    old.files.names[0]++;
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 4);
    lq_buffer_done(&foreign);
}

/* ---- Whether the end of the journal looks intact. */

LQ_TEST(only_a_later_entry_shows_that_a_lost_batch_held_none)
{
    destroy(sector(0, 7));
    (void)write_term(5);
    (void)write_term(6);
    ck_assert(!has_clean_end());
    (void)write_entry(7, 6);
    ck_assert(has_clean_end());
    sector(0, 10)[LQ_SECTOR - 1] ^= 1;
    ck_assert(!has_clean_end());
}

LQ_TEST(a_truncated_segment_has_no_clean_end)
{
    old.files.lens[0] = 9 * LQ_SECTOR;
    ck_assert(!has_clean_end());
    destroy(sector(0, 0));
    old.files.lens[0] = 8 * LQ_SECTOR;
    ck_assert(!has_clean_end());
}

LQ_TEST(a_later_segment_is_harmless_only_if_it_was_never_begun)
{
    uint8_t *next = files_add(&old.files, 2, SEGMENT_BYTES);
    ck_assert(has_clean_end());
    destroy(next);
    ck_assert(!has_clean_end());
    old.files.lens[1] = 0;
    ck_assert(!has_clean_end());
}

LQ_TEST(only_the_first_segment_is_never_empty)
{
    memset(sector(0, 1), 0, 7 * LQ_SECTOR);
    ck_assert(!has_clean_end());
    rig_begin_segment(&old);
    ck_assert(has_clean_end());
    ck_assert_uint_eq(found.last_index, 6);
    (void)write_entry(7, 4);
    files_remove(&old.files, 0);
    back_up(6, 2);
    ck_assert_uint_eq(salvaged(&backup, LQ_RECOVERY_GOOD), 7);
}
