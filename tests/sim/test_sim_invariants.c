/* Tests that each check of sim_invariants.h fails when the state of a real node is corrupted. */
#include "lq_engine_impl.h"
#include "lq_replica_impl.h"
#include "lq_test.h"
#include "sim_world.h"

#include <string.h>

static struct sim *sim;
static struct sim_node *leader, *follower;
static uint64_t term, last; /* the same on all nodes; the last entry is applied */

static void settle(void)
{
    sim_run_until(sim, sim->now_us + 5 * SIM_S);
    ck_assert_str_eq(sim->trace.failure, "");
    ck_assert_uint_ne(sim_leader(sim), 0);
    leader = &sim->nodes[sim_leader(sim)];
    follower = &sim->nodes[leader->id % 3 + 1];
    term = leader->replica->term;
    last = lq_raftlog_last(&leader->replica->log).index;
    ck_assert_uint_eq(follower->replica->applied, last);
}

static void setup(void)
{
    sim =
        sim_new(&(struct sim_options){.is_uniform = true, .seed = 1, .n_nodes = 3, .seconds = 60});
    sim->invariants.is_enabled = true;
    settle();
}

static void teardown(void)
{
    sim_free(sim);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown);

static void fails(const struct sim_node *node, const char *text)
{
    sim_invariants_flushed(node);
    ck_assert_msg(strstr(sim->trace.failure, text) != NULL, "expected '%s', but got '%s'", text,
                  sim->trace.failure);
}

static void append(const struct sim_node *node, uint64_t entry_term, uint64_t checksum)
{
    lq_raftlog_append(&node->replica->log, entry_term, LQ_ENTRY_BARRIER, checksum, NULL, 0);
}

/* Appends a configuration of the voters 1 to `n_voters` to the leader's log. */
static void append_members(uint32_t n_voters)
{
    struct lq_members members = *lq_replica_members(leader->replica);
    struct lq_buffer bytes = {0};
    members.n = n_voters;
    lq_members_encode(&members, &bytes);
    lq_raftlog_append(&leader->replica->log, term, LQ_ENTRY_MEMBERS, 0, bytes.bytes, bytes.len);
    lq_buffer_done(&bytes);
}

/* Moves the leader to the next term, without an election or a write. */
static void raise_term(void)
{
    lq_engine_raise_term(leader->replica->engine);
    term++;
}

static void send_to_follower(struct lq_message message)
{
    struct lq_buffer bytes = {0};
    lq_message_put(&bytes, &message, NULL, NULL);
    sim_network_send(sim, leader->id, follower->id, bytes.bytes, bytes.len);
    lq_buffer_done(&bytes);
}

static void restart_from_saved_disk(struct sim_node *node)
{
    sim_node_crash(node, SIM_DEATH_PROCESS);
    sim_disk_restore(&node->disk);
    sim_node_start(node);
}

/* ---- Logs, commit indexes and configurations. */

LQ_TEST(an_entry_of_a_future_term)
{
    append(follower, term + 1, 0);
    fails(follower, "term order:");
}

LQ_TEST(a_leader_truncates_its_log)
{
    lq_raftlog_truncate(&leader->replica->log, last);
    fails(leader, "append only:");
}

LQ_TEST(two_entries_with_one_index_and_term)
{
    append(leader, term, 1);
    sim_invariants_stepped(leader);
    append(follower, term, 2);
    fails(follower, "log matching:");
}

/* Completes a write of the next entry, with `disk_term` as the node's term. */
static void store_next(const struct sim_node *node, uint64_t disk_term)
{
    node->replica->store.journal.placed =
        (struct lq_journal_tail){.term = disk_term, .last = {.index = last + 1, .term = term}};
    sim_invariants_written(node);
}

static void commit_next_at_follower(void)
{
    append(follower, term, 0);
    store_next(follower, term);
    follower->replica->engine->commit++;
}

LQ_TEST(a_follower_commits_what_only_it_has_stored)
{
    commit_next_at_follower();
    fails(follower, "no quorum stored it during its term");
}

LQ_TEST(a_follower_counts_a_copy_from_a_later_term)
{
    store_next(leader, term + 1);
    commit_next_at_follower();
    fails(follower, "no quorum stored it during its term");
}

LQ_TEST(a_follower_commits_a_configuration)
{
    store_next(leader, term);
    commit_next_at_follower();
    sim->invariants.nodes[follower->id].members_index = last + 1;
    fails(follower, "its configuration is not committed");
}

LQ_TEST(a_leader_commits_an_entry_of_an_earlier_term)
{
    append(leader, term, 0);
    raise_term();
    leader->replica->engine->commit++;
    fails(leader, "commit rule:");
}

LQ_TEST(a_follower_drops_a_committed_entry)
{
    lq_raftlog_truncate(&follower->replica->log, last);
    fails(follower, "committed prefix:");
}

LQ_TEST(a_new_leader_lacks_a_committed_entry)
{
    raise_term();
    lq_raftlog_truncate(&leader->replica->log, last);
    leader->replica->engine->commit--;
    fails(leader, "leader completeness:");
}

LQ_TEST(two_voters_leave_at_once)
{
    append_members(1);
    fails(leader, "changes several voters");
}

LQ_TEST(two_changes_overlap)
{
    append_members(2);
    append_members(1);
    fails(leader, "follows an uncommitted one");
}

LQ_TEST(a_term_starts_with_a_change)
{
    raise_term();
    append_members(2);
    fails(leader, "precedes the first commit");
}

LQ_TEST(a_logged_configuration_is_not_in_use)
{
    append_members(2);
    fails(leader, "latest configuration:");
}

/* ---- Durability. */

LQ_TEST(a_message_precedes_its_term)
{
    send_to_follower((struct lq_message){.kind = LQ_MESSAGE_APPEND_RESULT, .term = term + 1});
    fails(leader, "durable vote:");
}

LQ_TEST(a_node_votes_twice)
{
    send_to_follower(
        (struct lq_message){.kind = LQ_MESSAGE_VOTE_RESULT, .term = term, .is_granted = true});
    fails(leader, "one vote:");
}

LQ_TEST(a_restart_loses_a_term)
{
    struct sim_node *node = follower;
    sim_disk_save(&node->disk);
    sim_node_leave(leader);
    settle();
    restart_from_saved_disk(node);
    fails(node, "recovery: the term or vote");
}

LQ_TEST(a_restart_loses_an_entry)
{
    sim_disk_save(&follower->disk);
    lq_lead_propose_empty(leader->replica);
    settle();
    restart_from_saved_disk(follower);
    fails(follower, "recovery: the durable entry");
}

LQ_TEST(a_follower_lacks_what_it_acknowledged)
{
    lq_raftlog_truncate(&follower->replica->log, last);
    follower->replica->engine->commit--;
    fails(follower, "match index:");
}

LQ_TEST(a_snapshot_has_no_file)
{
    follower->replica->snapshots.newest.name =
        (struct lq_snapshot_name){.index = last, .term = term};
    fails(follower, "snapshot file:");
}

LQ_TEST(a_snapshot_has_the_wrong_term)
{
    follower->replica->snapshots.newest.name = (struct lq_snapshot_name){.index = 1, .term = term};
    fails(follower, "committed prefix:");
}

/* ---- The parts of one replica. */

LQ_TEST(a_follower_advances_cluster_time)
{
    follower->replica->clock.is_leading = true;
    fails(follower, "role copies:");
}

LQ_TEST(a_leader_is_ready_too_early)
{
    leader->replica->applied = 1;
    fails(leader, "ready leader:");
}

LQ_TEST(an_unwritten_record_counts_as_durable)
{
    follower->replica->store.n_durable++;
    fails(follower, "store order:");
}

LQ_TEST(the_log_is_compacted_without_a_snapshot)
{
    lq_raftlog_compact(&follower->replica->log, last);
    fails(follower, "snapshot range:");
}

LQ_TEST(a_numbered_command_is_missing)
{
    follower->replica->proposer.last_seq++;
    fails(follower, "outbox:");
}
