/* Tests that the probe refuses a libraft that misbehaves, and what a node does if libraft refuses an
 * event. The linker sends the calls of raft_step through this file, which spoils one of them. */
#include "lq_libraft_probe.h"
#include "lq_test.h"
#include "replica_fixture.h"

#include <raft.h>
#include <string.h>

enum flaw {
    NONE,
    IGNORES,
    REFUSES,
    MISPLACES,
    FREES_ENTRIES,
    COPIES_ENTRIES,
    HIDES_UPDATE,
    MOVES_FIELDS,
    COMMITS,
    PROMOTES
};

struct defect {
    enum flaw flaw;
    enum raft_event_type event;
    int message;  /* for RAFT_RECEIVE: an enum raft_message_type */
    unsigned nth; /* which of those events is spoiled, from 1 */
    const char *fault;
};

static struct defect defect;

static bool is_spoiled(const struct raft_event *event)
{
    return defect.nth > 0 && event->type == defect.event &&
           (event->type != RAFT_RECEIVE || (int)event->receive.message->type == defect.message) &&
           --defect.nth == 0;
}

int real_step(struct raft *raft, struct raft_event *event,
              struct raft_update *update) __asm__("__real_raft_step");
int spoiled_step(struct raft *raft, struct raft_event *event,
                 struct raft_update *update) __asm__("__wrap_raft_step");

int spoiled_step(struct raft *raft, struct raft_event *event, struct raft_update *update)
{
    enum flaw flaw = is_spoiled(event) ? defect.flaw : NONE;
    int code;
    if (flaw == IGNORES || flaw == REFUSES) {
        return flaw == REFUSES ? RAFT_INVALID : 0;
    }
    code = real_step(raft, event, update);
    if (flaw == MISPLACES) {
        update->entries.index++;
    } else if (flaw == FREES_ENTRIES) {
        raft_free(update->entries.batch[0].batch);
    } else if (flaw == COPIES_ENTRIES) { /* as revisions after 0.22.1 do */
        size_t len = update->entries.n * sizeof *update->entries.batch;
        update->entries.batch = memcpy(raft_malloc(len), update->entries.batch, len);
    } else if (flaw == HIDES_UPDATE) {
        update->flags = 0;
    } else if (flaw == MOVES_FIELDS) { /* so they read as zero */
        raft->follower_state.match = 0;
        raft->configuration_committed_index = raft->configuration_uncommitted_index = 0;
        raft->snapshot.installing = false;
    } else if (flaw == COMMITS) {
        raft->commit_index++;
    } else if (flaw == PROMOTES) {
        raft->leader_state.promotee_id = 4;
    }
    return code;
}

static const struct defect defects[] = {
    {REFUSES, RAFT_START, 0, 1, "refuses a valid event"},
    {IGNORES, RAFT_START, 0, 1, "struct layout"},
    {IGNORES, RAFT_RECEIVE, RAFT_APPEND_ENTRIES, 1, "struct layout"},
    {MISPLACES, RAFT_RECEIVE, RAFT_APPEND_ENTRIES, 1, "does not return the entries"},
    {MISPLACES, RAFT_RECEIVE, RAFT_APPEND_ENTRIES, 2, "does not return the entries"},
    {IGNORES, RAFT_RECEIVE, RAFT_APPEND_ENTRIES, 3, "does not discard entries"},
    {MISPLACES, RAFT_RECEIVE, RAFT_APPEND_ENTRIES, 4, "does not return the entries"},
    {FREES_ENTRIES, RAFT_SUBMIT, 0, 1, "frees memory that belongs to its caller"},
    {COPIES_ENTRIES, RAFT_SUBMIT, 0, 1, "leaves memory for its caller"},
    {IGNORES, RAFT_CONFIGURATION, 0, 2, "leaves memory for its caller"},
    {IGNORES, RAFT_PERSISTED_ENTRIES, 0, 1, "struct layout"},
    {MOVES_FIELDS, RAFT_RECEIVE, RAFT_APPEND_ENTRIES, 3, "struct layout"},
    {MOVES_FIELDS, RAFT_PERSISTED_ENTRIES, 0, 3, "struct layout"},
    {MOVES_FIELDS, RAFT_RECEIVE, RAFT_INSTALL_SNAPSHOT, 1, "struct layout"},
    {MOVES_FIELDS, RAFT_CONFIGURATION, 0, 2, "does not commit a configuration"},
    {COMMITS, RAFT_RECEIVE, RAFT_APPEND_ENTRIES_RESULT, 1, "commits without a quorum"},
    {IGNORES, RAFT_SNAPSHOT, 0, 1, "does not record a snapshot"},
    {HIDES_UPDATE, RAFT_RECEIVE, RAFT_INSTALL_SNAPSHOT, 1, "does not install a snapshot"},
    {IGNORES, RAFT_PERSISTED_SNAPSHOT, 0, 1, "does not install a snapshot"},
    {IGNORES, RAFT_RECEIVE, RAFT_INSTALL_SNAPSHOT, 2, "does not discard an old snapshot"},
    {IGNORES, RAFT_RECEIVE, RAFT_REQUEST_VOTE, 2, "refuses a pre-vote"},
    {HIDES_UPDATE, RAFT_TIMEOUT, 0, 1, "does not start an election with a pre-vote"},
    {HIDES_UPDATE, RAFT_RECEIVE, RAFT_REQUEST_VOTE_RESULT, 1, "does not report a new term"},
    {IGNORES, RAFT_RECEIVE, RAFT_REQUEST_VOTE_RESULT, 3, "does not begin its term"},
    {IGNORES, RAFT_RECEIVE, RAFT_APPEND_ENTRIES_RESULT, 2, "does not commit with a quorum"},
    {PROMOTES, RAFT_RECEIVE, RAFT_APPEND_ENTRIES_RESULT, 2, "struct layout"},
    {IGNORES, RAFT_CATCH_UP, 0, 1, "struct layout"},
};

LQ_TABLE_TEST(the_probe_names_the_defect, defects)
{
    defect = defects[_i];
    assert_contains(lq_libraft_probe(), defect.fault);
}

LQ_FIXTURE(.setup = set_up_stopped, .teardown = tear_down);

LQ_TEST(a_node_stops_if_libraft_refuses_a_heartbeat)
{
    form_under_node_1();
    defect = (struct defect){.flaw = REFUSES, .event = RAFT_TIMEOUT, .nth = 1};
    nodes.nodes[1].may_stop = true;
    lq_nodes_advance(&nodes, nodes.options.heartbeat_ms);
    assert_contains(nodes.nodes[1].stop_text, raft_strerror(RAFT_INVALID));
}

LQ_LOOP_TEST(commands_are_resent_if_libraft_refuses_their_entry, 1, 3)
{
    struct lq_rig_client *client;
    form_under_node_1();
    client = lq_nodes_connect(&nodes, (uint32_t)_i);
    defect = (struct defect){.flaw = REFUSES, .event = RAFT_SUBMIT, .nth = 1};
    lq_rig_send_text(client, "A 0 60 7 key");
    lq_nodes_advance(&nodes, 200);
    LQ_RECEIVES(client, "A 1 7 key");
}

LQ_TEST(a_dead_node_is_deregistered_again_if_libraft_refuses_the_entry)
{
    form_under_node_1();
    lq_nodes_kill(&nodes, 3);
    defect = (struct defect){.flaw = REFUSES, .event = RAFT_SUBMIT, .nth = 1};
    lq_nodes_advance(&nodes, 200);
    ck_assert_uint_eq(nodes.nodes[1].notes[LQ_NOTE_ORIGIN_DEAD], 2);
}
