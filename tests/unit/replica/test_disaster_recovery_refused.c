/* Tests that input unsuitable for disaster recovery is refused with an explanation, and produces no
 * files. */
#include "lq_mem.h"
#include "support/disaster_recovery_rig.h"

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

/* ---- Invalid options. */

LQ_TEST(bad_options)
{
    static char long_address[LQ_ADDRESS_MAX + 2];
    const struct {
        uint64_t cluster;
        uint32_t node;
        const char *address, *why;
    } bad[] = {
        {0, NODE, "three:9", "an id that is not 0"},
        {CLUSTER, NODE, "three:9", "a different id: 00000000000000c1"},
        {NEW_CLUSTER, 0, "three:9", "an id that is not 0"},
        {NEW_CLUSTER, NODE, "", "an address"},
        {NEW_CLUSTER, NODE, "three 9", "an address"},
        {NEW_CLUSTER, NODE, long_address, "an address"},
    };
    memset(long_address, 'a', sizeof long_address - 1);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct lq_disaster_recovery_options options = usual_options();
        struct lq_disaster_recovery result;
        bool is_done;
        options.cluster = bad[i].cluster;
        options.node = bad[i].node;
        options.address = bad[i].address;
        check_not_recovered(&old.files, NULL, LQ_RECOVERY_GOOD, &options, bad[i].why);
        is_done = lq_disaster_recovery_restore(backup.bytes, backup.len, &options, &result);
        check_refused(is_done, &result, bad[i].why);
    }
}

/* ---- Unsuitable disks. */

LQ_TEST(blank_disks)
{
    struct lq_disaster_recovery_options options = usual_options();
    struct files none = {0};
    struct rig fresh; /* a node that started but never joined a cluster */
    check_not_recovered(&none, NULL, LQ_RECOVERY_BLANK, &options, "blank");
    rig_init(&fresh, SEGMENT_BYTES, 1);
    rig_put_boot(&fresh, 1);
    rig_flush(&fresh);
    check_not_recovered(&fresh.files, NULL, LQ_RECOVERY_GOOD, &options, "never part of a cluster");
    rig_done(&fresh);
}

LQ_TEST(damaged_disks)
{
    struct lq_disaster_recovery_options options = usual_options();
    struct files none = {0};
    check_not_recovered(&none, &backup, LQ_RECOVERY_CORRUPT, &options,
                        "damaged (there is a snapshot but no journal");
    old.files.bytes[0][3 * LQ_SECTOR + 40] ^= 1;
    check_not_recovered(&old.files, &backup, LQ_RECOVERY_CORRUPT, &options,
                        "damaged (journal segment 1, offset 1536");
}

LQ_TEST(data_of_another_node_or_cluster_is_refused)
{
    struct lq_disaster_recovery_options options = usual_options();
    struct lq_buffer foreign = snapshot_at(4, 0xCC);
    check_not_recovered(&old.files, &foreign, LQ_RECOVERY_GOOD, &options, "another cluster");
    options.node = 1;
    check_not_recovered(&old.files, NULL, LQ_RECOVERY_GOOD, &options,
                        "this is the disk of node 3, not of node 1");
    lq_buffer_done(&foreign);
}

/* The checksums are correct, but no leader would create these entries. */
LQ_LOOP_TEST(invalid_entries, 0, 2)
{
    struct lq_disaster_recovery_options options = usual_options();
    struct lq_buffer bytes;
    if (_i == 0) {
        begin_entry(&bytes, 4999); /* the timestamp goes backward */
        add_opening(&bytes, (struct lq_origin_id){2, 1});
    } else {
        (void)make_entry(5, &bytes);
        bytes.len--;
    }
    put_bytes(&old, LAST_INDEX + 1, LQ_ENTRY_COMMANDS, &bytes);
    rig_flush(&old);
    check_not_recovered(&old.files, &backup, LQ_RECOVERY_GOOD, &options,
                        "log entry 7 makes no sense");
    lq_buffer_done(&bytes);
}

LQ_TEST(exhausted_counters)
{
    struct lq_disaster_recovery_options options = usual_options();
    rig_put_boot(&old, UINT64_C(1) << 31);
    rig_flush(&old);
    check_not_recovered(&old.files, NULL, LQ_RECOVERY_GOOD, &options, "the boot counter of node 3");
    rig_put_boot(&old, UINT64_C(1) << 40);
    rig_put_term(&old, (UINT64_C(1) << 61) + 1, 0);
    rig_flush(&old);
    check_not_recovered(&old.files, NULL, LQ_RECOVERY_GOOD, &options, "index or term");
}

/* A non-voter may be behind all other nodes. Its disk is accepted with a warning. */
LQ_LOOP_TEST(recovery_from_a_standby_warns, 0, 2)
{
    struct lq_disaster_recovery_options options = usual_options();
    struct lq_members members = {0};
    struct lq_buffer bytes = {0};
    struct lq_recovery *recovery;
    struct lq_disaster_recovery result;
    ck_assert(lq_members_add(&members, 1, "one:1", LQ_ROLE_VOTER));
    ck_assert(_i == 0 || lq_members_add(&members, NODE, "three:1", LQ_ROLE_STANDBY));
    lq_members_encode(&members, &bytes);
    put_bytes(&old, LAST_INDEX + 1, LQ_ENTRY_MEMBERS, &bytes);
    rig_flush(&old);
    recovery = read_disk(CLUSTER, &old.files, NULL, LQ_RECOVERY_GOOD);
    ck_assert(lq_disaster_recovery_recover(recovery, &options, &result));
    ck_assert_ptr_nonnull(strstr(result.text, "not a voter"));
    /* In case 0 the node was removed from the cluster, which already dropped its waiter. Recovery
     * then has one waiter to drop instead of two. */
    ck_assert_uint_eq(result.dropped, _i == 0 ? 1 : 2);
    lq_recovery_free(recovery);
    lq_disaster_recovery_done(&result);
    lq_buffer_done(&bytes);
}

/* ---- Unsuitable backups. */

static void check_not_restored(const uint8_t *bytes, size_t len, const char *why)
{
    struct lq_disaster_recovery_options options = usual_options();
    struct lq_disaster_recovery result;
    uint8_t *copy = lq_malloc(len);
    bool is_done;
    memcpy(copy, bytes, len);
    is_done = lq_disaster_recovery_restore(copy, len, &options, &result);
    check_refused(is_done, &result, why);
    lq_free(copy);
}

LQ_TEST(damaged_backups)
{
    check_not_restored(backup.bytes, 0, "invalid snapshot");
    for (size_t len = 1; len < backup.len; len += 13) {
        check_not_restored(backup.bytes, len, "invalid snapshot");
    }
    for (size_t at = 0; at < backup.len; at++) {
        backup.bytes[at] ^= 0x10;
        check_not_restored(backup.bytes, backup.len, "invalid snapshot");
        backup.bytes[at] ^= 0x10;
    }
    check_not_restored(old.files.bytes[0], SEGMENT_BYTES, "not a snapshot file");
}

/* A valid file whose state is malformed or has an unknown version. */
LQ_LOOP_TEST(invalid_state, 0, 2)
{
    struct lq_snapfile_head head = {.cluster = CLUSTER, .index = 4, .term = 1};
    struct lq_buffer file = {0};
    struct lq_snapfile_writer *writer;
    uint64_t total, check;
    ck_assert(lq_members_add(&head.members, 1, "one:1", LQ_ROLE_VOTER));
    writer = lq_snapfile_begin(&head, &file);
    lq_snapfile_add(writer, (const uint8_t *)(_i == 0 ? "\1onsense" : "\3onsense"), 8, &file);
    lq_snapfile_end(writer, &file, &total, &check);
    lq_snapfile_free(writer);
    check_not_restored(file.bytes, file.len,
                       _i == 0 ? "its state is malformed" : "by a later release");
    lq_buffer_done(&file);
}

/* Well-formed files with log positions or tokens that no real cluster reaches. */
static const struct {
    uint64_t index, term, token_raise;
    const char *why;
} impossible[] = {
    {0, 1, 0, "no state"},
    {1, 0, 0, "no state"},
    {UINT64_MAX, 1, 0, "index or term"},
    {1, UINT64_MAX, 0, "index or term"},
    {1, 1, UINT64_MAX / 2 - 1, "the last token"},
};

LQ_TABLE_TEST(impossible_backups, impossible)
{
    struct lq_table *table = table_at(4);
    struct lq_snapfile_head head = {.cluster = CLUSTER,
                                    .index = impossible[_i].index,
                                    .term = impossible[_i].term,
                                    .members_index = 1};
    struct lq_buffer file;
    lq_table_disaster_recovery(table, impossible[_i].token_raise, 0);
    file = file_of(head, table);
    check_not_restored(file.bytes, file.len, impossible[_i].why);
    lq_buffer_done(&file);
    lq_table_free(table);
}

/* ---- Replaying log entries (lq_replay) without a disaster recovery. */

static size_t n_reported;

static void on_command(void *context, const struct lq_stamp *stamp,
                       const struct lq_command *command, const struct lq_outcomes *outcomes)
{
    ck_assert_ptr_eq(context, &n_reported);
    ck_assert_uint_eq(stamp->time_ms, 2000);
    ck_assert_uint_eq(command->type, LQ_COMMAND_ACQUIRE);
    ck_assert_uint_eq(outcomes->count, 1);
    ck_assert_uint_eq(outcomes->items[0].kind,
                      n_reported == 0 ? LQ_OUTCOME_GRANTED : LQ_OUTCOME_QUEUED);
    n_reported++;
}

LQ_TEST(replay_validates_each_entry)
{
    struct lq_table *table = table_at(3);
    struct lq_members none = {0};
    struct lq_replay replay;
    struct lq_buffer bytes;
    struct lq_raftlog_entry entry = {.term = 1, .type = make_entry(4, &bytes)};
    lq_replay_init(&replay, table, &none, 0);
    replay.on_command = on_command;
    replay.context = &n_reported;
    entry.bytes = bytes.bytes;
    entry.len = (uint32_t)bytes.len;
    entry.check = lq_journal_entry_check(4, 1, entry.type, bytes.bytes, bytes.len);
    ck_assert_int_eq(lq_replay_entry(&replay, 5, &entry), LQ_REPLAY_CHECKSUM);
    ck_assert_int_eq(lq_replay_entry(&replay, 4, &entry), LQ_REPLAY_OK);
    ck_assert_uint_eq(n_reported, 2);
    entry.type = LQ_ENTRY_MEMBERS;
    entry.check = lq_journal_entry_check(5, 1, entry.type, bytes.bytes, bytes.len);
    ck_assert_int_eq(lq_replay_entry(&replay, 5, &entry), LQ_REPLAY_MEMBERS);
    entry.type = 77;
    entry.check = lq_journal_entry_check(5, 1, entry.type, bytes.bytes, bytes.len);
    ck_assert_int_eq(lq_replay_entry(&replay, 5, &entry), LQ_REPLAY_TYPE);
    for (int fault = LQ_REPLAY_OK; fault <= LQ_REPLAY_LEVEL; fault++) {
        ck_assert_uint_gt(strlen(lq_replay_fault_text((enum lq_replay_fault)fault)), 5);
    }
    lq_replay_done(&replay);
    lq_table_free(table);
    lq_buffer_done(&bytes);
}

static const struct {
    uint8_t level, type;
    enum lq_replay_fault fault;
} malformed[] = {{1, LQ_ENTRY_LEVEL, LQ_REPLAY_LEVEL},
                 {1, LQ_ENTRY_REVOCATION, LQ_REPLAY_LEVEL},
                 {LQ_LEVEL_MAX, LQ_ENTRY_REVOCATION, LQ_REPLAY_COMMANDS}};

LQ_TABLE_TEST(replay_refuses_a_malformed_level_or_revocation, malformed)
{
    uint8_t bytes[] = "x";
    struct lq_table *table = table_at(3);
    struct lq_raftlog_entry entry = {
        .term = 1, .type = malformed[_i].type, .bytes = bytes, .len = 1};
    struct lq_replay replay;
    lq_table_raise_level(table,
                         &(struct lq_level_entry){.level = malformed[_i].level, .instance = 7});
    lq_replay_init(&replay, table, &(struct lq_members){0}, 0);
    entry.check = lq_journal_entry_check(4, 1, entry.type, bytes, entry.len);
    ck_assert_int_eq(lq_replay_entry(&replay, 4, &entry), malformed[_i].fault);
    lq_replay_done(&replay);
    lq_table_free(table);
}
