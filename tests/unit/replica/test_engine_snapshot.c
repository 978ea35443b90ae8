/* Tests snapshots in the engine. A local snapshot compacts the log, and a snapshot from the leader
 * replaces it. */
#include "lq_test.h"
#include "support/replica_engines_fixture.h"

static struct lq_engines_node *const one = &engines.nodes[1];
static struct lq_engines_node *const three = &engines.nodes[3];

LQ_FIXTURE(.setup = set_up_stopped, .teardown = tear_down, .timeout_s = 30);

/* Returns the initial configuration, from node 2's log, which is never compacted. */
static struct lq_members members_of(void)
{
    const struct lq_raftlog_entry *entry = lq_raftlog_at(&engines.nodes[2].log, 1);
    struct lq_members members;
    ck_assert(lq_members_decode(&members, entry->bytes, entry->len));
    return members;
}

/* Elects node 1 and grows the log to at least index `last`. Stops node 3 at index `last` / 2. */
static void lead_far(uint64_t last)
{
    lq_engines_start_all(&engines, 3);
    lq_engines_elect_node(&engines, 1);
    while (lq_raftlog_last(&one->log).index < last) {
        ck_assert(lq_engines_submit(&engines, 1, "command"));
        lq_engines_run_until_idle(&engines);
        if (lq_raftlog_last(&one->log).index == last / 2) {
            lq_engines_stop(&engines, 3);
        }
    }
}

static void take_snapshot(uint64_t index, uint64_t keep_from)
{
    struct lq_raftlog_point point = {index, lq_raftlog_term_of(&one->log, index)};
    one->members = members_of();
    one->start.snapshot = point;
    one->start.members_index = 1;
    lq_engine_snapshot_taken(one->engine, point, keep_from, &one->members, 1);
    while (lq_engine_compact(one->engine)) {
    }
}

LQ_TEST(compaction_keeps_the_trailing_entries)
{
    lead_far(40);
    take_snapshot(30, 25);
    ck_assert_uint_eq(one->log.base.index, 25);
    ck_assert(lq_engines_submit(&engines, 1, "and on"));
    lq_engines_advance(&engines, 100);
    ck_assert_uint_eq(lq_engine_commit(one->engine), 41);
    take_snapshot(20, 10); /* an older snapshot is ignored */
    ck_assert_uint_eq(one->log.base.index, 25);
    ck_assert_ptr_null(lq_engine_fault(one->engine));
}

LQ_TEST(a_node_restarts_from_a_snapshot)
{
    lead_far(40);
    /* Keep 15 entries, so that any leader can still send node 3 the entries that it lacks. */
    take_snapshot(30, 15);
    lq_engines_stop(&engines, 1);
    one->start.snapshot.index = 30;
    lq_engines_start(&engines, 1);
    ck_assert_uint_eq(lq_engine_commit(one->engine), 30);
    ck_assert_uint_eq(lq_engine_last_stored(one->engine), 40);
    ck_assert_uint_eq(lq_engine_members(one->engine)->n, 3);
    lq_engines_start(&engines, 3);
    (void)lq_engines_elect(&engines);
    lq_engines_advance(&engines, 200);
    ck_assert_uint_ge(one->applied, 40);
    ck_assert_uint_ge(three->applied, 40);
}

LQ_TEST(a_late_append_that_the_snapshot_covers_is_acknowledged_up_to_the_snapshot)
{
    struct lq_message late = {.kind = LQ_MESSAGE_APPEND, .prev_index = 1, .prev_term = 1};
    const struct lq_engines_sent *result;
    lead_far(40);
    take_snapshot(30, 29);
    late.term = lq_engine_term(one->engine) + 1;
    lq_engines_feed(&engines, 1, 2, &late, NULL);
    result = lq_engines_last(&engines, 1, 2, LQ_MESSAGE_APPEND_RESULT);
    ck_assert(result != NULL && result->message.rejected == 0);
    ck_assert_uint_eq(result->message.last_index, 30);
}

LQ_TEST(follower_within_the_retained_log_needs_no_snapshot)
{
    lead_far(40);
    take_snapshot(40, 15);
    lq_engines_start(&engines, 3);
    lq_engines_advance(&engines, 300);
    ck_assert_uint_eq(one->n_wanted, 0);
    ck_assert_uint_eq(three->applied, 40);
}

/* The leader's engine repeatedly calls on_snapshot_wanted for the same snapshot. It sends no
 * snapshot data itself. */
LQ_TEST(follower_behind_the_retained_log_needs_a_snapshot)
{
    lead_far(40);
    take_snapshot(35, 30);
    lq_engines_start(&engines, 3);
    lq_engines_advance(&engines, 600);
    ck_assert_uint_ge(one->n_wanted, 2);
    ck_assert_uint_eq(one->wanted_by, 3);
    ck_assert_uint_eq(one->wanted.index, 35);
    ck_assert_uint_eq(one->wanted.term, lq_raftlog_term_of(&one->log, 35));
    ck_assert_uint_eq(three->n_installs, 0);
    ck_assert_uint_lt(three->applied, 25);
    ck_assert_int_eq(lq_engine_role(one->engine), LQ_ENGINE_LEADER);
}

/* Offers node 3 the snapshot at index 35, from node `from`. */
static bool install(uint32_t from)
{
    struct lq_members members = members_of();
    return lq_engine_install(three->engine, from,
                             (struct lq_raftlog_point){35, lq_raftlog_term_of(&one->log, 35)},
                             &members, 1);
}

LQ_TEST(complete_snapshot_replaces_the_log)
{
    lead_far(40);
    take_snapshot(35, 30);
    lq_engines_start(&engines, 3);
    lq_engines_advance(&engines, 100);
    ck_assert(install(1));
    ck_assert_uint_eq(three->n_installs, 1);
    ck_assert_uint_eq(three->install.index, 35);
    ck_assert(lq_engine_is_installing(three->engine));
    ck_assert_uint_eq(lq_raftlog_last(&three->log).index, 35);
    ck_assert(!install(1)); /* already being installed */
    lq_engines_advance(&engines, 100);
    /* no entries are appended while the snapshot is being installed */
    ck_assert_uint_eq(lq_raftlog_last(&three->log).index, 35);
    lq_engine_installed(three->engine);
    ck_assert(!lq_engine_is_installing(three->engine));
    lq_engines_advance(&engines, 200);
    ck_assert_uint_eq(three->applied, lq_raftlog_last(&one->log).index);
    ck_assert_uint_eq(lq_engine_members(three->engine)->n, 3);
    ck_assert(!install(1)); /* the snapshot is now too old */
    ck_assert(lq_engines_submit(&engines, 1, "and on"));
    lq_engines_advance(&engines, 5);
    ck_assert_uint_eq(lq_raftlog_last(&three->log).index, lq_raftlog_last(&one->log).index);
}

LQ_TEST(a_write_that_completes_during_an_installation_is_dropped)
{
    lead_far(40);
    take_snapshot(35, 30);
    lq_engines_start(&engines, 3);
    lq_engines_advance(&engines, 100);
    three->holds_writes = true;
    ck_assert(install(1));
    for (uint64_t index = 1; index <= 40; index++) {
        lq_engine_stored(three->engine, index);
    }
    ck_assert_ptr_null(lq_engine_fault(three->engine));
    lq_engine_installed(three->engine);
    ck_assert_uint_eq(lq_engine_last_stored(three->engine), 35);
    /* a write that started before the snapshot was installed finishes only now */
    lq_engine_stored(three->engine, 20);
    ck_assert_uint_eq(lq_engine_last_stored(three->engine), 35);
    lq_engines_run_until_idle(&engines);
    ck_assert_uint_le(lq_engine_match(one->engine, 3), 35);
}

LQ_TEST(a_snapshot_from_a_non_leader_is_refused)
{
    lead_far(40);
    take_snapshot(35, 30);
    lq_engines_start(&engines, 3);
    ck_assert(!install(1)); /* node 3 does not know the leader yet */
    lq_engines_advance(&engines, 100);
    ck_assert(!install(2));
    ck_assert_uint_eq(three->n_installs, 0);
    ck_assert_ptr_null(lq_engine_fault(three->engine));
}

LQ_TEST(snapshot_of_applied_entries_is_refused)
{
    lead_far(40);
    take_snapshot(35, 15);
    lq_engines_start(&engines, 3);
    lq_engines_advance(&engines, 300);
    ck_assert(!install(1));
    ck_assert_uint_eq(three->applied, 40);
    ck_assert_uint_eq(three->n_installs, 0);
}

/* The follower's log already contains the snapshot's last entry, although it is not committed yet.
 * libraft then responds to the leader without installing the snapshot. */
LQ_TEST(a_snapshot_whose_last_entry_is_in_the_log_is_refused)
{
    struct lq_message_entry entries[3] = {lq_engines_entry(2, 2, "a"), lq_engines_entry(3, 2, "b"),
                                          lq_engines_entry(4, 2, "c")};
    struct lq_members members = members_of();
    lq_engines_start(&engines, 1);
    engines.is_mute = true;
    lq_engines_feed(&engines, 1, 2,
                    &(struct lq_message){.kind = LQ_MESSAGE_APPEND,
                                         .term = 2,
                                         .prev_index = 1,
                                         .prev_term = 1,
                                         .commit = 1,
                                         .count = 3},
                    entries);
    lq_engines_run_until_idle(&engines);
    ck_assert(!lq_engine_install(one->engine, 2, (struct lq_raftlog_point){3, 2}, &members, 1));
    ck_assert_uint_eq(one->n_installs, 0);
    ck_assert_uint_eq(lq_raftlog_last(&one->log).index, 4);
    ck_assert(!lq_engine_is_installing(one->engine));
}

/* The leader changes while the old leader's snapshot is being installed. */
LQ_TEST(an_installation_survives_a_change_of_leaders)
{
    lead_far(40);
    take_snapshot(35, 30);
    lq_engines_start(&engines, 3);
    lq_engines_advance(&engines, 100);
    ck_assert(install(1));
    ck_assert(!lq_engine_campaign(three->engine));
    ck_assert(lq_engine_transfer(one->engine, 2));
    lq_engines_advance(&engines, 100);
    ck_assert_int_eq(lq_engine_role(engines.nodes[2].engine), LQ_ENGINE_LEADER);
    lq_engine_installed(three->engine);
    lq_engines_advance(&engines, 500);
    ck_assert_uint_eq(three->applied, lq_raftlog_last(&engines.nodes[2].log).index);
}

LQ_TEST(snapshot_configuration_takes_effect)
{
    struct lq_members members;
    lead_far(40);
    lq_engines_start(&engines, 3);
    lq_engines_advance(&engines, 300);
    lq_engines_stop(&engines, 3);
    members = members_of();
    ck_assert(lq_members_add(&members, 4, "node4:1", LQ_ROLE_STANDBY));
    ck_assert(lq_engines_submit_members(&engines, 1, &members));
    lq_engines_advance(&engines, 20);
    ck_assert_uint_eq(one->applied_members_index, 41);
    lq_engine_snapshot_taken(one->engine,
                             (struct lq_raftlog_point){41, lq_raftlog_term_of(&one->log, 41)}, 41,
                             &members, 41);
    lq_engines_start(&engines, 3);
    lq_engines_advance(&engines, 100);
    ck_assert_uint_eq(one->wanted.index, 41);
    ck_assert(lq_engine_install(three->engine, 1, one->wanted, &members, 41));
    lq_engine_installed(three->engine);
    ck_assert_uint_eq(lq_engine_members(three->engine)->n, 4);
    lq_engines_advance(&engines, 100);
    ck_assert_uint_eq(lq_engine_match(one->engine, 3), lq_raftlog_last(&one->log).index);
}
