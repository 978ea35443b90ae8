/* Tests recovery at startup from intact, torn and corrupt disks. */
#include "lq_engine.h"
#include "lq_mem.h"
#include "lq_snapshot.h"
#include "lq_startup_recovery.h"
#include "lq_startup_recovery_impl.h"
#include "lq_test.h"

#include <string.h>

#define SEGMENT_BYTES LQ_JOURNAL_SEGMENT_MIN
#define FILES_MAX     40

static const uint8_t secret[16] = "hashed like this";
static struct lq_journal journal;
static uint8_t *files[FILES_MAX]; /* segments, indexed by number */
static struct lq_journal_write last_write;
static struct lq_recovery *recovery;

static void set_up(void)
{
    lq_journal_init(&journal, 7, 1, SEGMENT_BYTES);
    recovery = lq_recovery_new(7, 1, secret);
}

static void tear_down(void)
{
    lq_journal_done(&journal);
    lq_recovery_free(recovery);
    for (size_t i = 0; i < FILES_MAX; i++) {
        lq_free(files[i]);
        files[i] = NULL;
    }
}

LQ_FIXTURE(.setup = set_up, .teardown = tear_down);

/* ---- Helpers that write the test journal. */

static void write_out(const struct lq_journal_write *write)
{
    if (write->len > 0) {
        memcpy(files[write->number] + write->offset, write->bytes, write->len);
    }
}

static void flush(void)
{
    if (!lq_journal_finish(&journal, &last_write)) {
        struct lq_journal_write header, seal;
        lq_journal_begin_segment(&journal, 5 + journal.segment.number, &header, &seal);
        ck_assert_uint_lt(header.number, FILES_MAX);
        files[header.number] = lq_calloc(1, SEGMENT_BYTES);
        write_out(&header);
        write_out(&seal);
        ck_assert(lq_journal_finish(&journal, &last_write));
    }
    write_out(&last_write);
    lq_journal_durable(&journal);
}

static void put(const struct lq_journal_record *record)
{
    if (!lq_journal_put(&journal, record)) {
        flush();
        ck_assert(lq_journal_put(&journal, record));
    }
}

static void put_entry_of(uint64_t index, uint64_t term, uint8_t type, const void *bytes,
                         uint32_t len)
{
    put(&(struct lq_journal_record){.kind = LQ_JOURNAL_ENTRY,
                                    .type = type,
                                    .len = len,
                                    .index = index,
                                    .term = term,
                                    .check = lq_journal_entry_check(index, term, type, bytes, len),
                                    .bytes = bytes});
}

static void put_entry(uint64_t index, uint64_t term)
{
    static const uint8_t bytes[300] = "an entry";
    put_entry_of(index, term, LQ_ENTRY_COMMANDS, bytes, sizeof bytes);
}

static struct lq_members members_of(uint32_t n)
{
    static const char *const addresses[] = {"a:1", "b:1", "c:1", "d:1"};
    struct lq_members members = {0};
    for (uint32_t i = 0; i < n; i++) {
        ck_assert(lq_members_add(&members, i + 1, addresses[i], LQ_ROLE_VOTER));
    }
    return members;
}

static void put_members(uint64_t index, uint64_t term, uint32_t n)
{
    struct lq_members members = members_of(n);
    struct lq_buffer bytes = {0};
    lq_members_encode(&members, &bytes);
    put_entry_of(index, term, LQ_ENTRY_MEMBERS, bytes.bytes, (uint32_t)bytes.len);
    lq_buffer_done(&bytes);
}

static void put_mark(uint64_t index, uint64_t term)
{
    put(&(struct lq_journal_record){.kind = LQ_JOURNAL_MARK, .index = index, .term = term});
}

/* Writes boot 3, term 4 with a vote for node 2, and entries 1 to `last`: a configuration, then
 * commands of term 4. */
static void write_log(uint64_t last)
{
    put(&(struct lq_journal_record){.kind = LQ_JOURNAL_BOOT, .boot = 3});
    put(&(struct lq_journal_record){.kind = LQ_JOURNAL_TERM, .term = 4, .vote = 2});
    put_members(1, 1, 3);
    for (uint64_t index = 2; index <= last; index++) {
        put_entry(index, 4);
    }
    flush();
}

static struct lq_buffer snapshot_at(uint64_t index, uint64_t term, uint64_t cluster)
{
    struct lq_table *table = lq_table_new(secret, 1);
    struct lq_snapfile_head head = {.cluster = cluster,
                                    .index = index,
                                    .term = term,
                                    .members_index = 1,
                                    .members = members_of(3)};
    struct lq_buffer file = {0}, state = {0};
    struct lq_snapfile_writer *writer = lq_snapfile_begin(&head, &file);
    struct lq_snapshot *snapshot = lq_snapshot_begin(table, &state);
    uint64_t total, check;
    while (!lq_snapshot_step(snapshot, 100, &state)) {
    }
    lq_snapfile_add(writer, state.bytes, state.len, &file);
    lq_snapfile_end(writer, &file, &total, &check);
    lq_snapfile_free(writer);
    lq_snapshot_end(snapshot);
    lq_buffer_done(&state);
    lq_table_free(table);
    return file;
}

/* ---- Helpers that pass the files to recovery. */

static bool offer_snapshot(uint64_t index, uint64_t term)
{
    struct lq_buffer file = snapshot_at(index, term, 7);
    bool is_good = lq_recovery_snapshot(recovery, file.bytes, file.len);
    lq_buffer_done(&file);
    return is_good;
}

static enum lq_recovery_verdict offer_journal(void)
{
    for (uint64_t number = 1; number < FILES_MAX; number++) {
        if (files[number] != NULL) {
            lq_recovery_segment(recovery, number, files[number], SEGMENT_BYTES);
        }
    }
    return lq_recovery_end(recovery);
}

static void refuses_with(const char *expected)
{
    ck_assert_int_eq(offer_journal(), LQ_RECOVERY_CORRUPT);
    ck_assert_msg(strstr(lq_recovery_text(recovery), expected) != NULL, "%s",
                  lq_recovery_text(recovery));
}

LQ_TEST(an_empty_disk_is_blank)
{
    ck_assert_int_eq(offer_journal(), LQ_RECOVERY_BLANK);
    ck_assert_str_eq(lq_recovery_text(recovery), "");
    ck_assert_uint_eq(lq_recovery_summary(recovery).term, 0);
}

LQ_TEST(an_intact_journal_is_fully_recovered)
{
    struct lq_recovery_summary facts;
    write_log(40);
    ck_assert_uint_gt(journal.segment.number, 2);
    ck_assert_int_eq(offer_journal(), LQ_RECOVERY_GOOD);
    facts = lq_recovery_summary(recovery);
    ck_assert_uint_eq(facts.term, 4);
    ck_assert_uint_eq(facts.vote, 2);
    ck_assert_uint_eq(facts.boot, 3);
    ck_assert_uint_eq(facts.first_index, 1);
    ck_assert_uint_eq(facts.last_index, 40);
    ck_assert_uint_eq(facts.last_term, 4);
    ck_assert_uint_eq(facts.snapshot_index, 0);
    ck_assert_uint_eq(facts.members.n, 3);
}

LQ_TEST(an_overwritten_configuration_is_ignored)
{
    write_log(10);
    put_members(11, 4, 4);
    put_entry(12, 4);
    put(&(struct lq_journal_record){.kind = LQ_JOURNAL_TERM, .term = 5});
    put_members(13, 5, 2);
    put_entry(13, 5);
    flush();
    ck_assert_int_eq(offer_journal(), LQ_RECOVERY_GOOD);
    ck_assert_uint_eq(lq_recovery_summary(recovery).members.n, 4);
    ck_assert_uint_eq(lq_recovery_summary(recovery).last_index, 13);
    ck_assert_uint_eq(lq_recovery_summary(recovery).last_term, 5);
}

LQ_TEST(a_torn_last_batch_is_discarded)
{
    write_log(4);
    put_entry(5, 4);
    put_entry(6, 4);
    put_entry(7, 4);
    flush();
    ck_assert_uint_gt(last_write.len, LQ_SECTOR);
    memset(files[last_write.number] + last_write.offset + last_write.len - LQ_SECTOR, 0, LQ_SECTOR);
    ck_assert_int_eq(offer_journal(), LQ_RECOVERY_TORN);
    ck_assert_uint_eq(lq_recovery_summary(recovery).last_index, 4);
    ck_assert_uint_eq(lq_recovery_summary(recovery).vote, 2);
    ck_assert_ptr_nonnull(strstr(lq_recovery_text(recovery), "torn"));
    ck_assert_ptr_nonnull(strstr(lq_recovery_text(recovery), "may have been acknowledged"));
    ck_assert_ptr_nonnull(strstr(lq_recovery_text(recovery), "continuing without it"));
    ck_assert_uint_eq(lq_recovery_fault_segment(recovery), last_write.number);
}

LQ_TEST(a_corrupt_batch_is_refused)
{
    write_log(4);
    put_entry(5, 4);
    flush();
    /* Flip one bit. Every sector was written, so this is corruption and not a torn write. */
    files[last_write.number][last_write.offset + 100] ^= 1;
    refuses_with("segment");
    ck_assert_uint_eq(lq_recovery_fault_segment(recovery), last_write.number);
}

LQ_TEST(a_corrupt_batch_before_good_ones_is_refused)
{
    struct lq_journal_write first;
    write_log(4);
    first = last_write;
    put_entry(5, 4);
    flush();
    memset(files[first.number] + first.offset, 0, LQ_SECTOR);
    refuses_with("segment 1");
}

LQ_TEST(a_missing_segment_is_refused)
{
    write_log(40);
    lq_free(files[2]);
    files[2] = NULL;
    refuses_with("segment");
}

LQ_LOOP_TEST(a_disk_of_another_node_or_cluster_is_refused, 0, 2)
{
    write_log(4);
    lq_recovery_free(recovery);
    recovery = lq_recovery_new(_i == 0 ? 8 : 7, _i == 0 ? 1 : 2, secret);
    ck_assert_int_eq(offer_journal(), LQ_RECOVERY_CORRUPT);
}

LQ_TEST(a_snapshot_of_another_cluster_is_rejected)
{
    struct lq_buffer file = snapshot_at(5, 4, 8);
    ck_assert(!lq_recovery_snapshot(recovery, file.bytes, file.len));
    lq_buffer_done(&file);
}

LQ_TEST(a_damaged_snapshot_is_rejected)
{
    struct lq_buffer file = snapshot_at(5, 4, 7);
    for (size_t i = 0; i < file.len; i++) {
        file.bytes[i] ^= 0x10;
        ck_assert(!lq_recovery_snapshot(recovery, file.bytes, file.len));
        file.bytes[i] ^= 0x10;
    }
    for (size_t len = 0; len < file.len; len++) {
        ck_assert(!lq_recovery_snapshot(recovery, file.bytes, len));
    }
    ck_assert(lq_recovery_snapshot(recovery, file.bytes, file.len));
    lq_buffer_done(&file);
}

/* ---- Snapshot and journal. */

LQ_TEST(a_snapshot_within_the_log_keeps_the_log)
{
    write_log(40);
    put_mark(20, 4);
    flush();
    ck_assert(offer_snapshot(20, 4));
    ck_assert_int_eq(offer_journal(), LQ_RECOVERY_GOOD);
    ck_assert_uint_eq(lq_recovery_summary(recovery).snapshot_index, 20);
    ck_assert_uint_eq(lq_recovery_summary(recovery).first_index, 1);
    ck_assert_uint_eq(lq_recovery_summary(recovery).last_index, 40);
    ck_assert(!recovery->needs_restart);
    ck_assert_uint_eq(lq_recovery_summary(recovery).snapshot_term, 4);
}

LQ_TEST(an_older_snapshot_that_contradicts_the_log_is_refused)
{
    write_log(40);
    put_mark(20, 4);
    flush();
    ck_assert(offer_snapshot(10, 3));
    refuses_with("the newest snapshot is missing");
}

/* The node crashed before the first batch of a new segment, whose predecessor is obsolete. */
LQ_TEST(a_segment_without_records_gives_the_log_position_and_the_boot)
{
    struct lq_journal_write header, seal;
    write_log(5);
    put_mark(5, 4);
    flush();
    put_entry(6, 4);
    lq_journal_begin_segment(&journal, 9, &header, &seal);
    files[header.number] = lq_calloc(1, SEGMENT_BYTES);
    write_out(&header);
    lq_free(files[1]);
    files[1] = NULL;
    ck_assert(offer_snapshot(5, 4));
    ck_assert_int_eq(offer_journal(), LQ_RECOVERY_GOOD);
    ck_assert_uint_eq(lq_recovery_summary(recovery).last_index, 5);
    ck_assert_uint_eq(lq_recovery_summary(recovery).members.n, 3);
    ck_assert_uint_eq(recovery->boots.latest.boot, 3);
    ck_assert(!recovery->needs_restart);
}

/* The snapshot file was renamed, but the journal has no MARK record for it yet. */
LQ_TEST(a_snapshot_not_yet_recorded_in_the_journal_keeps_the_log)
{
    write_log(40);
    ck_assert(offer_snapshot(20, 4));
    ck_assert_int_eq(offer_journal(), LQ_RECOVERY_GOOD);
    ck_assert_uint_eq(lq_recovery_summary(recovery).last_index, 40);
    ck_assert(!recovery->needs_restart);
}

LQ_TEST(a_snapshot_ahead_of_the_journal_replaces_the_log)
{
    write_log(10);
    ck_assert(offer_snapshot(20, 4));
    ck_assert_int_eq(offer_journal(), LQ_RECOVERY_GOOD);
    ck_assert(recovery->needs_restart);
    ck_assert_uint_eq(lq_recovery_summary(recovery).first_index, 21);
    ck_assert_uint_eq(lq_recovery_summary(recovery).last_index, 20);
    ck_assert_uint_eq(lq_recovery_summary(recovery).last_term, 4);
    ck_assert_uint_eq(lq_recovery_summary(recovery).vote, 2);
}

/* The log has a different term at the snapshot's index, so those entries were never committed. */
LQ_TEST(a_snapshot_that_contradicts_the_log_replaces_it)
{
    write_log(40);
    ck_assert(offer_snapshot(20, 5));
    ck_assert_int_eq(offer_journal(), LQ_RECOVERY_GOOD);
    ck_assert(recovery->needs_restart);
    ck_assert_uint_eq(lq_recovery_summary(recovery).last_index, 20);
    ck_assert_uint_eq(lq_recovery_summary(recovery).last_term, 5);
}

LQ_TEST(the_log_continues_after_an_installed_snapshot)
{
    write_log(10);
    put(&(struct lq_journal_record){.kind = LQ_JOURNAL_RESTART, .index = 30, .term = 4});
    put_entry(31, 4);
    flush();
    ck_assert(offer_snapshot(30, 4));
    ck_assert_int_eq(offer_journal(), LQ_RECOVERY_GOOD);
    ck_assert(!recovery->needs_restart);
    ck_assert_uint_eq(lq_recovery_summary(recovery).first_index, 31);
    ck_assert_uint_eq(lq_recovery_summary(recovery).last_index, 31);
}

LQ_TEST(a_missing_snapshot_is_refused)
{
    write_log(10);
    put(&(struct lq_journal_record){.kind = LQ_JOURNAL_RESTART, .index = 30, .term = 4});
    put_entry(31, 4);
    flush();
    refuses_with("snapshot");
}

LQ_TEST(a_missing_snapshot_recorded_in_the_journal_is_refused)
{
    write_log(40);
    put_mark(20, 4);
    flush();
    refuses_with("snapshot");
}

LQ_TEST(an_older_snapshot_is_enough_if_the_log_continues_from_it)
{
    write_log(40);
    put_mark(10, 4);
    put_mark(20, 4);
    flush();
    ck_assert(offer_snapshot(10, 4)); /* as if the newer snapshot were corrupt */
    ck_assert_int_eq(offer_journal(), LQ_RECOVERY_GOOD);
    ck_assert_uint_eq(lq_recovery_summary(recovery).snapshot_index, 10);
    ck_assert_uint_eq(lq_recovery_summary(recovery).last_index, 40);
    ck_assert(!recovery->needs_restart);
}

LQ_TEST(an_older_snapshot_is_refused_if_a_gap_follows_it)
{
    write_log(10);
    put_mark(5, 4);
    put(&(struct lq_journal_record){.kind = LQ_JOURNAL_RESTART, .index = 30, .term = 4});
    flush();
    ck_assert(offer_snapshot(5, 4));
    refuses_with("snapshot");
}

LQ_TEST(recovery_succeeds_after_old_segments_are_deleted)
{
    write_log(40);
    put_mark(30, 4);
    flush();
    while (lq_journal_deletable(&journal, 21) > 0) {
        uint64_t number = lq_journal_deletable(&journal, 21);
        lq_free(files[number]);
        files[number] = NULL;
        lq_journal_deleted(&journal);
    }
    ck_assert_ptr_null(files[1]);
    ck_assert(offer_snapshot(30, 4));
    ck_assert_int_eq(offer_journal(), LQ_RECOVERY_GOOD);
    ck_assert_uint_gt(lq_recovery_summary(recovery).first_index, 1);
    ck_assert_uint_le(lq_recovery_summary(recovery).first_index, 31);
    ck_assert_uint_eq(lq_recovery_summary(recovery).last_index, 40);
    ck_assert_uint_eq(lq_recovery_summary(recovery).term, 4);
    ck_assert_uint_eq(lq_recovery_summary(recovery).vote, 2);
    ck_assert_uint_eq(lq_recovery_summary(recovery).boot, 3);
    /* The cluster clock needs the term of the entry that precedes the log. */
    ck_assert_uint_ne(recovery->log.base.term, 0);
}

LQ_TEST(a_snapshot_without_a_journal_is_refused)
{
    ck_assert(offer_snapshot(20, 4));
    refuses_with("no journal");
}

/* ---- Validation of log entries. */

LQ_LOOP_TEST(invalid_entries_are_refused, 0, 4)
{
    static const uint8_t nonsense[] = "no members";
    put(&(struct lq_journal_record){.kind = LQ_JOURNAL_BOOT, .boot = 1});
    put(&(struct lq_journal_record){.kind = LQ_JOURNAL_TERM, .term = 1});
    switch (_i) {
    case 0:
        put_entry(1, 1); /* the first entry must be a configuration */
        break;
    case 1:
        put_members(1, 1, 3);
        put_entry_of(2, 1, 0, nonsense, sizeof nonsense);
        break;
    case 2:
        put_members(1, 1, 3);
        put_entry_of(2, 1, LQ_ENTRY_LEVEL, (const uint8_t[]){2, 1}, 2);
        break;
    default:
        put_members(1, 1, 3);
        put_entry_of(2, 1, LQ_ENTRY_MEMBERS, nonsense, sizeof nonsense);
        break;
    }
    flush();
    refuses_with("contains an invalid entry");
}

/* The loop index `_i` selects what the log contains:
 * - 0: an unknown entry type, which is refused.
 * - 1: an unknown feature level, which is refused.
 * - 2: the current feature level, which an earlier release refuses.
 * - 3: the current feature level, which this release accepts. */
LQ_LOOP_TEST(data_from_a_later_release_is_refused, 0, 4)
{
    static const uint8_t something[] = "something";
    struct lq_buffer bytes;
    lq_buffer_init(&bytes);
    put(&(struct lq_journal_record){.kind = LQ_JOURNAL_BOOT, .boot = 1});
    put(&(struct lq_journal_record){.kind = LQ_JOURNAL_TERM, .term = 1});
    put_members(1, 1, 3);
    if (_i == 0) {
        put_entry_of(2, 1, LQ_ENTRY_LAST + 1, something, sizeof something);
    } else {
        uint8_t level = _i == 1 ? LQ_LEVEL_MAX + 1 : LQ_LEVEL_MAX;
        lq_level_put(&bytes, &(struct lq_level_entry){.level = level, .token = 7, .instance = 9});
        put_entry_of(2, 1, LQ_ENTRY_LEVEL, bytes.bytes, (uint32_t)bytes.len);
    }
    if (_i == 2) {
        lq_recovery_limit(recovery, LQ_LEVEL_MAX - 1);
    }
    flush();
    ck_assert_int_eq(offer_journal(), _i == 3 ? LQ_RECOVERY_GOOD : LQ_RECOVERY_TOO_NEW);
    ck_assert((strstr(lq_recovery_text(recovery), "log entry 2 was written by a later release") !=
               NULL) == (_i < 3));
    lq_buffer_done(&bytes);
}
