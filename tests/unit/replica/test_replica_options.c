/* Tests that each invalid option produces an error message that names it. */
#include "lq_journal.h"
#include "lq_peer_message.h"
#include "lq_replica.h"
#include "lq_test.h"

#include <string.h>

static struct lq_replica_options valid_options(void)
{
    struct lq_replica_options options;
    lq_replica_defaults(&options);
    options.cluster = 7;
    options.node = 2;
    return options;
}

static void no_cluster(struct lq_replica_options *options)
{
    options->cluster = 0;
}

static void no_node(struct lq_replica_options *options)
{
    options->node = 0;
}

static void unknown_level(struct lq_replica_options *options)
{
    options->level_max = LQ_LEVEL_MAX + 1;
}

static void not_an_initial_member(struct lq_replica_options *options)
{
    ck_assert(lq_members_add(&options->initial_members, 1, "node1:1", LQ_ROLE_VOTER));
    ck_assert(lq_members_add(&options->initial_members, 3, "node3:1", LQ_ROLE_VOTER));
}

static void begins_as_a_standby(struct lq_replica_options *options)
{
    ck_assert(lq_members_add(&options->initial_members, 1, "node1:1", LQ_ROLE_VOTER));
    ck_assert(lq_members_add(&options->initial_members, 2, "node2:1", LQ_ROLE_STANDBY));
}

static void no_heartbeat(struct lq_replica_options *options)
{
    options->heartbeat_ms = 0;
}

static void short_election_timeout(struct lq_replica_options *options)
{
    options->election_ms = 3 * options->heartbeat_ms - 1;
}

static void short_origin_timeout(struct lq_replica_options *options)
{
    options->origin_timeout_ms = 2 * options->election_ms - 1;
}

static void tiny_segment(struct lq_replica_options *options)
{
    options->segment_bytes = LQ_JOURNAL_SEGMENT_MIN - LQ_SECTOR;
}

static void huge_segment(struct lq_replica_options *options)
{
    options->segment_bytes = LQ_JOURNAL_SEGMENT_MAX + LQ_SECTOR;
}

static void odd_segment(struct lq_replica_options *options)
{
    options->segment_bytes++;
}

static void empty_entries(struct lq_replica_options *options)
{
    options->entry_bytes = 0;
}

static void huge_entries(struct lq_replica_options *options)
{
    options->entry_bytes = LQ_MESSAGE_MAX / 4 + 1;
}

static void no_snapshot_entries(struct lq_replica_options *options)
{
    options->snapshot_entries = 0;
}

static void no_snapshot_bytes(struct lq_replica_options *options)
{
    options->snapshot_bytes = 0;
}

static void no_outbox(struct lq_replica_options *options)
{
    options->outbox_bytes = 0;
}

static const struct {
    void (*spoil)(struct lq_replica_options *options);
    const char *expected; /* a substring of the error message */
} faults[] = {
    {no_cluster, "id"},
    {no_node, "id"},
    {unknown_level, "level"},
    {not_an_initial_member, "voters"},
    {begins_as_a_standby, "voters"},
    {no_heartbeat, "heartbeat"},
    {short_election_timeout, "election"},
    {short_origin_timeout, "origin timeout"},
    {tiny_segment, "segment"},
    {huge_segment, "segment"},
    {odd_segment, "segment"},
    {empty_entries, "limit"},
    {huge_entries, "entries"},
    {no_snapshot_entries, "limit"},
    {no_snapshot_bytes, "limit"},
    {no_outbox, "limit"},
};

LQ_TABLE_TEST(each_invalid_option_is_named, faults)
{
    struct lq_replica_options options = valid_options();
    const char *text;
    faults[_i].spoil(&options);
    text = lq_replica_options_error(&options);
    ck_assert_msg(text != NULL, "fault %d was not detected", _i);
    ck_assert_msg(strstr(text, faults[_i].expected) != NULL, "fault %d: %s", _i, text);
}

LQ_TEST(the_defaults_are_valid)
{
    struct lq_replica_options options = valid_options();
    /* With no initial members, the options describe a node that joins later. */
    ck_assert_ptr_null(lq_replica_options_error(&options));
    ck_assert(lq_members_add(&options.initial_members, 1, "node1:1", LQ_ROLE_VOTER));
    ck_assert(lq_members_add(&options.initial_members, 2, "node2:1", LQ_ROLE_VOTER));
    ck_assert_ptr_null(lq_replica_options_error(&options));
}

LQ_TEST(boundary_values_are_valid)
{
    struct lq_replica_options options = valid_options();
    options.election_ms = 3 * options.heartbeat_ms;
    options.origin_timeout_ms = 2 * options.election_ms;
    options.segment_bytes = LQ_JOURNAL_SEGMENT_MAX;
    options.entry_bytes = LQ_MESSAGE_MAX / 4;
    options.snapshot_entries = options.snapshot_bytes = options.outbox_bytes = 1;
    options.trailing_entries = 0;
    ck_assert_ptr_null(lq_replica_options_error(&options));
}
