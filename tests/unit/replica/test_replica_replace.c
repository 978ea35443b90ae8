/* Tests replacing a member, and membership changes that time out. */
#include "lq_test.h"
#include "support/replica_fixture.h"

#include <string.h>

LQ_FIXTURE(.setup = set_up_serving, .teardown = tear_down, .timeout_s = 60);

static enum lq_change_result replace(uint32_t old_node, uint32_t new_node, const char *address)
{
    struct lq_replica *replica = leader_replica();
    return replica == NULL ? LQ_CHANGE_NOT_LEADER
                           : lq_replica_replace(replica, old_node, new_node, address);
}

/* Repeats the request on the current leader until it is done, as an operator would. */
static void replace_and_wait(uint32_t old_node, uint32_t new_node, const char *address)
{
    enum lq_change_result result = replace(old_node, new_node, address);
    nodes.nodes[old_node].may_stop = true;
    for (int i = 0; i < 10000 && result != LQ_CHANGE_DONE; i++) {
        ck_assert_int_ne(result, LQ_CHANGE_INVALID);
        ck_assert_int_ne(result, LQ_CHANGE_BUSY);
        lq_nodes_advance(&nodes, 1);
        result = replace(old_node, new_node, address);
    }
    ck_assert_int_eq(result, LQ_CHANGE_DONE);
    lq_nodes_advance(&nodes, 1500);
}

static void change_and_wait(enum lq_change_kind kind, uint32_t node, const char *address)
{
    enum lq_change_result result = LQ_CHANGE_BUSY;
    for (int i = 0; i < 10000 && result != LQ_CHANGE_DONE; i++) {
        lq_nodes_advance(&nodes, 1);
        result = lq_replica_change(leader_replica(), kind, node, address);
        ck_assert_int_ne(result, LQ_CHANGE_INVALID);
    }
    ck_assert_int_eq(result, LQ_CHANGE_DONE);
}

static void add_four(void)
{
    lq_nodes_start(&nodes, 4);
    change_and_wait(LQ_CHANGE_ADD, 4, "node4:1");
    for (int i = 0; i < 3000 && !lq_nodes_status(&nodes, 4).is_serving; i++) {
        lq_nodes_advance(&nodes, 1);
    }
    ck_assert(lq_nodes_status(&nodes, 4).is_serving);
}

/* Checks that all members agree that node 4 has replaced `gone`, and that a lock can be acquired
 * through node 4. */
static void check_node_4_at(uint32_t gone, const char *address)
{
    struct lq_rig_client *client;
    for (uint32_t id = 1; id <= 4; id++) {
        const struct lq_members *members;
        if (id == gone) {
            continue;
        }
        members = lq_replica_members(replica_of(id));
        ck_assert_uint_eq(members->n, 3);
        ck_assert_uint_eq(lq_members_n_voters(members), 3);
        ck_assert(lq_members_is_voter(members, 4));
        ck_assert_str_eq(lq_members_find(members, 4)->address, address);
        ck_assert_ptr_null(lq_members_find(members, gone));
        ck_assert(lq_nodes_status(&nodes, id).is_serving);
    }
    client = lq_nodes_connect(&nodes, 4);
    lq_rig_send_text(client, "A 0 60 99 through-four");
    lq_nodes_advance(&nodes, 50);
    ck_assert_uint_eq(lq_rig_recv_count(client, LQ_OP_ACQUIRE), 1);
}

static void check_node_4_replaced(uint32_t gone)
{
    check_node_4_at(gone, "node4:1");
}

static bool is_origin_open(uint32_t at, uint32_t node)
{
    struct lq_origin_state origin;
    return lq_table_origin(lq_replica_table(replica_of(at)), node, &origin) && origin.is_open;
}

/* ---- Successful replacements. */

/* Replaces voter number `_i`. In one of the runs, that voter is the leader. */
LQ_LOOP_TEST(a_voter_is_replaced, 1, 4)
{
    uint32_t old_node = (uint32_t)_i, other = old_node == 2 ? 3 : 2;
    struct lq_rig_client *holder = lq_nodes_connect(&nodes, other);
    struct lq_rig_client *waiter = lq_nodes_connect(&nodes, old_node);
    lq_rig_send_text(holder, "A 0 60 7 key");
    lq_nodes_advance(&nodes, 20);
    lq_rig_send_text(waiter, "A 60 60 8 key");
    lq_nodes_advance(&nodes, 100); /* time for a heartbeat to carry the commit index to followers */
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, other), 1);
    ck_assert(is_origin_open(other, old_node));
    lq_nodes_start(&nodes, 4);
    replace_and_wait(old_node, 4, "node4:1");
    check_node_4_replaced(old_node);
    ck_assert_ptr_null(replica_of(old_node));
    ck_assert_ptr_nonnull(strstr(nodes.nodes[old_node].stop_text, "removed"));
    ck_assert(!is_origin_open(other, old_node));
    ck_assert(is_origin_open(other, 4));
    ck_assert_uint_eq(lq_nodes_waiters(&nodes, other), 0);
    LQ_RECEIVES(holder, "A 1 7 key");
    lq_rig_send_text(holder, "R 1 key");
    lq_nodes_advance(&nodes, 20);
    LQ_RECEIVES(holder, "R 1 key");
    ck_assert_int_eq(replace(old_node, 4, "node4:1"), LQ_CHANGE_DONE);
}

/* The typical case: the old node is dead, and the new node starts only after the request. */
LQ_TEST(a_dead_voter_is_replaced)
{
    lq_nodes_kill(&nodes, 3);
    lq_nodes_advance(&nodes, 100);
    ck_assert_int_eq(replace(3, 4, "node4:1"), LQ_CHANGE_STARTED);
    lq_nodes_advance(&nodes, 2000);
    ck_assert_uint_eq(lq_replica_members(leader_replica())->n, 4);
    ck_assert_uint_eq(lq_members_n_voters(lq_replica_members(leader_replica())), 3);
    ck_assert_int_eq(replace(3, 4, "node4:1"), LQ_CHANGE_STARTED);
    lq_nodes_start(&nodes, 4);
    lq_nodes_advance(&nodes, 3000); /* one request suffices if the leader does not change */
    ck_assert_int_eq(replace(3, 4, "node4:1"), LQ_CHANGE_DONE);
    check_node_4_replaced(3);
    ck_assert(!is_origin_open(1, 3));
}

LQ_TEST(a_standby_is_replaced_by_a_standby)
{
    const struct lq_members *members;
    change_and_wait(LQ_CHANGE_DEMOTE, 3, NULL);
    lq_nodes_start(&nodes, 4);
    replace_and_wait(3, 4, "node4:1");
    members = lq_replica_members(replica_of(2));
    ck_assert_uint_eq(members->n, 3);
    ck_assert_uint_eq(lq_members_n_voters(members), 2);
    ck_assert_ptr_nonnull(lq_members_find(members, 4));
    ck_assert_ptr_null(lq_members_find(members, 3));
    ck_assert(!lq_members_is_voter(members, 4));
    ck_assert_int_eq(replace(3, 4, "node4:1"), LQ_CHANGE_DONE);
}

/* If the new node is already a member, only the remaining steps are performed. */
LQ_TEST(a_member_takes_the_place_of_another)
{
    add_four();
    replace_and_wait(3, 4, "node4:1");
    check_node_4_replaced(3);
}

LQ_LOOP_TEST(a_new_leader_resumes_a_repeated_replacement, 0, 30)
{
    lq_nodes_start(&nodes, 4);
    ck_assert_int_eq(replace(3, 4, "node4:1"), LQ_CHANGE_STARTED);
    nodes.nodes[3].may_stop = true;
    lq_nodes_advance(&nodes, (uint64_t)_i); /* varies how far the replacement gets */
    lq_nodes_kill(&nodes, 1);
    for (int i = 0; i < 3000 && leader_replica() == NULL; i++) {
        lq_nodes_advance(&nodes, 1);
    }
    lq_nodes_start(&nodes, 1);
    replace_and_wait(3, 4, "node4:1");
    check_node_4_replaced(3);
}

/* A new leader does not know about a replacement that its predecessor started. It continues the
 * replacement only if the request is repeated. */
LQ_TEST(a_new_leader_does_not_resume_unprompted)
{
    ck_assert_int_eq(replace(3, 4, "node4:1"), LQ_CHANGE_STARTED);
    lq_nodes_advance(&nodes, 100);
    lq_nodes_lead(&nodes, 2);
    lq_nodes_start(&nodes, 4);
    lq_nodes_advance(&nodes, 3000);
    ck_assert_uint_eq(lq_replica_members(leader_replica())->n, 4);
    ck_assert_uint_eq(lq_members_n_voters(lq_replica_members(leader_replica())), 3);
    replace_and_wait(3, 4, "node4:1");
    check_node_4_replaced(3);
}

/* ---- The new node has the old node's address, for example after a disk was lost. */

LQ_TEST(a_voter_is_replaced_at_the_same_address)
{
    lq_nodes_kill(&nodes, 3);
    lq_nodes_start(&nodes, 4);
    ck_assert_int_eq(replace(3, 4, "node3:1"), LQ_CHANGE_STARTED);
    lq_nodes_advance(&nodes, 3000); /* one request suffices if the leader does not change */
    ck_assert_int_eq(replace(3, 4, "node3:1"), LQ_CHANGE_DONE);
    check_node_4_at(3, "node3:1");
    ck_assert_uint_eq(nodes.nodes[1].notes[LQ_NOTE_CHANGE_FAILED], 0);
}

LQ_LOOP_TEST(same_address_replacement_survives_leader_changes, 0, 30)
{
    lq_nodes_kill(&nodes, 3);
    lq_nodes_start(&nodes, 4);
    ck_assert_int_eq(replace(3, 4, "node3:1"), LQ_CHANGE_STARTED);
    lq_nodes_advance(&nodes, (uint64_t)_i);
    lq_nodes_kill(&nodes, 1);
    lq_nodes_advance(&nodes, 100);
    lq_nodes_start(&nodes, 1);
    for (int i = 0; i < 3000 && leader_replica() == NULL; i++) {
        lq_nodes_advance(&nodes, 1);
    }
    replace_and_wait(3, 4, "node3:1");
    check_node_4_at(3, "node3:1");
}

LQ_TEST(a_leader_is_replaced_at_the_same_address)
{
    lq_nodes_start(&nodes, 4);
    replace_and_wait(1, 4, "node1:1");
    check_node_4_at(1, "node1:1");
}

LQ_TEST(a_standby_is_replaced_at_the_same_address)
{
    change_and_wait(LQ_CHANGE_DEMOTE, 3, NULL);
    lq_nodes_kill(&nodes, 3);
    lq_nodes_start(&nodes, 4);
    replace_and_wait(3, 4, "node3:1");
    ck_assert_uint_eq(lq_members_n_voters(lq_replica_members(leader_replica())), 2);
    ck_assert_ptr_nonnull(lq_members_find(lq_replica_members(leader_replica()), 4));
}

/* The new node gets the old one's role even if the leader changes in between. `_i` selects that
 * role, the address, and whether the number of voters is odd or even. */
LQ_LOOP_TEST(the_role_survives_leader_changes, 0, 8)
{
    bool is_voter = (_i & 1) != 0;
    const char *address = (_i & 2) != 0 ? "node3:1" : "node5:1";
    if ((_i & 4) != 0) {
        add_four();
        change_and_wait(LQ_CHANGE_PROMOTE, 4, NULL);
    }
    if (!is_voter) {
        change_and_wait(LQ_CHANGE_DEMOTE, 3, NULL);
    }
    lq_nodes_kill(&nodes, 3);
    ck_assert_int_eq(replace(3, 5, address), LQ_CHANGE_STARTED);
    lq_nodes_advance(&nodes, 500);
    lq_nodes_lead(&nodes, 2);
    lq_nodes_start(&nodes, 5);
    for (uint32_t next = 1; next <= 2; next++) {
        replace_and_wait(3, 5, address);
        ck_assert_int_eq(lq_members_is_voter(lq_replica_members(leader_replica()), 5), is_voter);
        lq_nodes_lead(&nodes, next);
    }
}

/* Node 4 never ran, so the lock table does not know it. */
LQ_TEST(a_standby_that_never_started_is_replaced)
{
    change_and_wait(LQ_CHANGE_ADD, 4, "node4:1");
    replace_and_wait(4, 5, "node4:1");
    lq_nodes_lead(&nodes, 2);
    ck_assert_int_eq(replace(4, 5, "node4:1"), LQ_CHANGE_DONE);
    ck_assert_int_eq(replace(9, 5, "node4:1"), LQ_CHANGE_INVALID);
}

/* ---- A leader that cannot remove itself. */

LQ_TEST(the_only_voter_is_replaced)
{
    change_and_wait(LQ_CHANGE_DEMOTE, 3, NULL);
    change_and_wait(LQ_CHANGE_DEMOTE, 2, NULL);
    ck_assert_int_eq(replace(1, 4, "node1:1"), LQ_CHANGE_INVALID);
    lq_nodes_start(&nodes, 4);
    replace_and_wait(1, 4, "node4:1");
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 4);
    ck_assert_uint_eq(lq_members_n_voters(lq_replica_members(leader_replica())), 1);
}

LQ_TEST(the_leader_of_two_voters_is_replaced_at_the_same_address)
{
    change_and_wait(LQ_CHANGE_DEMOTE, 3, NULL);
    lq_nodes_start(&nodes, 4);
    replace_and_wait(1, 4, "node1:1");
    ck_assert(lq_members_is_voter(lq_replica_members(leader_replica()), 4));
    ck_assert_ptr_null(lq_members_find(lq_replica_members(leader_replica()), 1));
}

/* ---- Followers. */

LQ_TEST(a_follower_confirms_only_what_it_has_applied)
{
    struct lq_replica *follower = replica_of(2);
    lq_nodes_kill(&nodes, 3);
    ck_assert_int_eq(lq_replica_change(follower, LQ_CHANGE_REMOVE, 3, NULL), LQ_CHANGE_NOT_LEADER);
    ck_assert_int_eq(replace(3, 4, "node3:1"), LQ_CHANGE_STARTED);
    lq_nodes_advance(&nodes, 500); /* node 3 is removed, but node 4 is still a standby */
    ck_assert_int_eq(lq_replica_change(follower, LQ_CHANGE_REMOVE, 3, NULL),
                     LQ_CHANGE_DONE_ELSEWHERE);
    ck_assert_int_eq(lq_replica_replace(follower, 3, 4, "node3:1"), LQ_CHANGE_NOT_LEADER);
    lq_nodes_start(&nodes, 4);
    replace_and_wait(3, 4, "node3:1");
    ck_assert_int_eq(lq_replica_replace(follower, 3, 4, "node3:1"), LQ_CHANGE_DONE_ELSEWHERE);
    ck_assert_int_eq(lq_replica_replace(follower, 3, 4, "other:1"), LQ_CHANGE_NOT_LEADER);
    ck_assert_int_eq(lq_replica_replace(follower, 9, 4, "node3:1"), LQ_CHANGE_NOT_LEADER);
}

/* ---- Messages from a node's previous process. */

/* Makes the leader register a newer process of node 4 in the log, as if node 4 had restarted. */
static void open_later_boot_of_node_4(void)
{
    uint64_t boot = lq_nodes_status(&nodes, 4).boot;
    struct lq_message open = {.kind = LQ_MESSAGE_OPEN, .incarnation = (boot + 1) << 32 | 1};
    struct lq_buffer buffer;
    const uint8_t *body;
    size_t len, used;
    lq_buffer_init(&buffer);
    lq_message_put(&buffer, &open, NULL, NULL);
    ck_assert_int_eq(
        lq_message_unframe(buffer.bytes, buffer.len, LQ_MESSAGE_MAX, &body, &len, &used),
        LQ_FRAMED_ONE);
    ck_assert(lq_replica_receive(leader_replica(), 4, body, len,
                                 lq_nodes_local_ms(&nodes, lq_nodes_leader(&nodes))));
    lq_buffer_done(&buffer);
}

/* Node 2 was paused. It learns from the log that node 4 has restarted, and only then reads messages
 * from node 4's previous process. It must ignore them without treating them as invalid. */
LQ_TEST(late_messages_from_an_earlier_boot_are_ignored)
{
    struct lq_origin_state origin;
    uint64_t boot;
    add_four();
    boot = lq_nodes_status(&nodes, 4).boot;
    nodes.nodes[2].is_paused = true;
    for (uint32_t id = 1; id <= 3; id++) {
        nodes.is_cut[id][4] = true;
    }
    open_later_boot_of_node_4();
    lq_nodes_advance(&nodes, 200);
    nodes.nodes[2].is_paused = false;
    lq_nodes_advance(&nodes, 100);
    ck_assert(lq_table_origin(lq_replica_table(replica_of(2)), 4, &origin));
    ck_assert_uint_eq(origin.id.incarnation >> 32, boot + 1);
    ck_assert(lq_nodes_status(&nodes, 2).is_serving);
}

/* ---- Refused requests. */

LQ_TEST(invalid_requests_are_refused)
{
    char long_address[LQ_ADDRESS_MAX + 2];
    memset(long_address, 'a', sizeof long_address);
    long_address[LQ_ADDRESS_MAX + 1] = 0;
    ck_assert_int_eq(replace(3, 3, "node3:1"), LQ_CHANGE_INVALID);
    ck_assert_int_eq(replace(9, 4, "node4:1"), LQ_CHANGE_INVALID);
    ck_assert_int_eq(replace(3, 2, "other:1"), LQ_CHANGE_INVALID);
    ck_assert_int_eq(replace(3, 4, NULL), LQ_CHANGE_INVALID);
    ck_assert_int_eq(replace(3, 4, long_address), LQ_CHANGE_INVALID);
    ck_assert_int_eq(lq_replica_replace(replica_of(2), 3, 4, "node4:1"), LQ_CHANGE_NOT_LEADER);
    lq_nodes_advance(&nodes, 500);
    ck_assert_uint_eq(lq_replica_members(leader_replica())->n, 3);
    ck_assert_uint_eq(nodes.nodes[1].notes[LQ_NOTE_CHANGE_FAILED], 0);
}

LQ_TEST(a_concurrent_replacement_is_refused)
{
    ck_assert_int_eq(replace(3, 4, "node4:1"), LQ_CHANGE_STARTED);
    lq_nodes_advance(&nodes, 100);
    ck_assert_int_eq(replace(3, 5, "node5:1"), LQ_CHANGE_BUSY);
    ck_assert_int_eq(replace(2, 4, "node4:1"), LQ_CHANGE_BUSY);
    ck_assert_int_eq(replace(3, 4, "node4:1"), LQ_CHANGE_STARTED);
    lq_nodes_start(&nodes, 4);
    replace_and_wait(3, 4, "node4:1");
    check_node_4_replaced(3);
    lq_nodes_start(&nodes, 5);
    replace_and_wait(2, 5, "node5:1");
    ck_assert(lq_members_is_voter(lq_replica_members(leader_replica()), 5));
}

/* Node 1 starts to promote node 4 (0), or to replace node 3 with it (1), while node 4 is paused. */
LQ_LOOP_TEST(a_leader_forgets_its_changes_when_its_term_ends, 0, 2)
{
    add_four();
    nodes.nodes[4].is_paused = true;
    ck_assert_int_eq(_i == 0 ? lq_replica_change(replica_of(1), LQ_CHANGE_PROMOTE, 4, NULL)
                             : replace(3, 4, "node4:1"),
                     LQ_CHANGE_STARTED);
    lq_nodes_advance(&nodes, 100);
    lq_nodes_lead(&nodes, 2);
    nodes.nodes[4].is_paused = false;
    lq_nodes_lead(&nodes, 1);
    lq_nodes_advance(&nodes, 500);
    ck_assert(!lq_members_is_voter(lq_replica_members(replica_of(1)), 4));
    ck_assert_uint_eq(nodes.nodes[1].notes[LQ_NOTE_CHANGE_FAILED], 0);
}

LQ_TEST(removing_the_new_node_cancels_a_replacement)
{
    ck_assert_int_eq(replace(3, 4, "node4:1"), LQ_CHANGE_STARTED);
    lq_nodes_advance(&nodes, 200);
    change_and_wait(LQ_CHANGE_REMOVE, 4, NULL);
    lq_nodes_advance(&nodes, 200);
    ck_assert_uint_eq(lq_replica_members(replica_of(1))->n, 3);
}

LQ_TEST(a_replacement_whose_address_gets_taken_fails_once)
{
    ck_assert_int_eq(replace(3, 4, "new:1"), LQ_CHANGE_STARTED);
    ck_assert_int_eq(lq_replica_change(replica_of(1), LQ_CHANGE_ADD, 5, "new:1"),
                     LQ_CHANGE_STARTED);
    lq_nodes_advance(&nodes, 200);
    ck_assert_uint_eq(nodes.nodes[1].notes[LQ_NOTE_CHANGE_FAILED], 1);
    ck_assert_uint_eq(nodes.nodes[1].last_note[LQ_NOTE_CHANGE_FAILED].a, 4);
}

LQ_TEST(a_member_moves_to_a_free_address_only)
{
    ck_assert_int_eq(lq_replica_change(replica_of(1), LQ_CHANGE_UPDATE, 9, "b:1"),
                     LQ_CHANGE_INVALID);
    ck_assert_int_eq(lq_replica_change(replica_of(1), LQ_CHANGE_UPDATE, 2, "node3:1"),
                     LQ_CHANGE_INVALID);
    change_and_wait(LQ_CHANGE_UPDATE, 2, "b:1");
    lq_nodes_advance(&nodes, 10);
    ck_assert_str_eq(lq_members_find(lq_replica_members(replica_of(3)), 2)->address, "b:1");
    ck_assert_uint_eq(nodes.nodes[3].last_note[LQ_NOTE_MEMBERS].a,
                      lq_nodes_status(&nodes, 3).last_index);
}

static enum lq_nodes_fate drop_removed(uint32_t from, uint32_t to, const struct lq_message *message)
{
    (void)from;
    (void)to;
    return message->kind == LQ_MESSAGE_REMOVED ? LQ_NODES_DROP : LQ_NODES_PASS;
}

LQ_TEST(a_removed_leader_stops_without_being_told)
{
    nodes.filter = drop_removed;
    nodes.nodes[1].may_stop = true;
    ck_assert_int_eq(lq_replica_change(replica_of(1), LQ_CHANGE_REMOVE, 1, NULL),
                     LQ_CHANGE_STARTED);
    lq_nodes_advance(&nodes, 400);
    ck_assert_ptr_nonnull(replica_of(1));
    lq_nodes_advance(&nodes, 200);
    assert_contains(nodes.nodes[1].stop_text, "removed from the cluster (log index");
}

LQ_TEST(a_removed_standby_that_never_served_is_told)
{
    lq_nodes_start(&nodes, 4);
    nodes.nodes[4].may_stop = true;
    lq_nodes_partition(&nodes, 4, true);
    change_and_wait(LQ_CHANGE_ADD, 4, "node4:1");
    change_and_wait(LQ_CHANGE_REMOVE, 4, NULL);
    lq_nodes_partition(&nodes, 4, false);
    lq_nodes_advance(&nodes, 200);
    assert_contains(nodes.nodes[4].stop_text, "removed");
}

LQ_TEST(an_address_in_use_is_refused)
{
    ck_assert_int_eq(replace(3, 4, "node2:1"), LQ_CHANGE_INVALID);
    lq_nodes_advance(&nodes, 500);
    ck_assert_uint_eq(lq_replica_members(leader_replica())->n, 3);
    lq_nodes_start(&nodes, 4);
    replace_and_wait(3, 4, "node4:1");
    check_node_4_replaced(3);
}

LQ_TEST(a_removed_node_id_cannot_be_reused)
{
    lq_nodes_start(&nodes, 4);
    replace_and_wait(3, 4, "node4:1");
    ck_assert_int_eq(replace(2, 3, "node3:1"), LQ_CHANGE_INVALID);
    lq_nodes_advance(&nodes, 500);
    ck_assert_ptr_null(lq_members_find(lq_replica_members(leader_replica()), 3));
    ck_assert_ptr_nonnull(lq_members_find(lq_replica_members(leader_replica()), 2));
}

/* ---- Logging of membership changes that time out. */

LQ_TEST(a_failed_promotion_is_logged)
{
    uint64_t *n_failed = &nodes.nodes[1].notes[LQ_NOTE_CHANGE_FAILED];
    add_four();
    *n_failed = 0;
    lq_nodes_partition(&nodes, 4, true);
    ck_assert_int_eq(lq_replica_change(leader_replica(), LQ_CHANGE_PROMOTE, 4, NULL),
                     LQ_CHANGE_STARTED);
    for (int i = 0; i < 10000 && *n_failed == 0; i++) {
        lq_nodes_advance(&nodes, 1);
    }
    ck_assert_uint_eq(*n_failed, 1);
    ck_assert(!lq_members_is_voter(lq_replica_members(leader_replica()), 4));
    lq_nodes_partition(&nodes, 4, false);
    change_and_wait(LQ_CHANGE_PROMOTE, 4, NULL);
    ck_assert_uint_eq(*n_failed, 1);
}

LQ_TEST(a_failed_transfer_is_logged)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 1);
    uint64_t *n_failed = &nodes.nodes[1].notes[LQ_NOTE_CHANGE_FAILED];
    lq_nodes_partition(&nodes, 2, true);
    ck_assert_int_eq(lq_replica_change(leader_replica(), LQ_CHANGE_TRANSFER, 2, NULL),
                     LQ_CHANGE_STARTED);
    ck_assert_int_eq(lq_replica_change(leader_replica(), LQ_CHANGE_TRANSFER, 3, NULL),
                     LQ_CHANGE_BUSY);
    lq_nodes_advance(&nodes, 200);
    ck_assert_uint_eq(*n_failed, 0);
    lq_nodes_advance(&nodes, 200);
    ck_assert_uint_eq(*n_failed, 1);
    lq_rig_send_text(client, "A 0 60 7 key");
    lq_nodes_advance(&nodes, 500);
    LQ_RECEIVES(client, "A 1 7 key");
    ck_assert_uint_eq(lq_nodes_leader(&nodes), 1);
    lq_nodes_partition(&nodes, 2, false);
    lq_nodes_advance(&nodes, 5000); /* a failed transfer is not repeated at once */
    ck_assert_uint_eq(*n_failed, 1);
    lq_nodes_lead(&nodes, 2);
}

/* ---- A change is not done until it is committed. */

static enum lq_change_result change(enum lq_change_kind kind, uint32_t node, const char *address)
{
    return lq_replica_change(replica_of(1), kind, node, address);
}

LQ_LOOP_TEST(an_uncommitted_change_is_not_reported_done, 0, 3)
{
    static const struct {
        enum lq_change_kind kind;
        uint32_t node;
        const char *address;
    } rows[] = {
        {LQ_CHANGE_REMOVE, 3, NULL}, {LQ_CHANGE_DEMOTE, 3, NULL}, {LQ_CHANGE_ADD, 4, "node4:1"}};
    lq_nodes_partition(&nodes, 1, true);
    ck_assert_int_eq(change(rows[_i].kind, rows[_i].node, rows[_i].address), LQ_CHANGE_STARTED);
    for (int i = 0; i < 100; i++) {
        ck_assert_int_eq(change(rows[_i].kind, rows[_i].node, rows[_i].address), LQ_CHANGE_STARTED);
        lq_nodes_advance(&nodes, 1);
    }
    lq_nodes_advance(&nodes, 2000); /* the others elect a leader that lacks the change */
    lq_nodes_partition(&nodes, 1, false);
    lq_nodes_advance(&nodes, 1000);
    ck_assert_uint_eq(lq_replica_members(leader_replica())->n, 3);
    ck_assert_uint_eq(lq_members_n_voters(lq_replica_members(leader_replica())), 3);
}

/* Only two of three voters are up. Removing either would block all commits until the third is back.
 */
LQ_TEST(a_voter_needed_for_quorum_is_not_removed)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 1);
    lq_nodes_kill(&nodes, 3);
    lq_nodes_advance(&nodes, 100);
    ck_assert_int_eq(change(LQ_CHANGE_REMOVE, 2, NULL), LQ_CHANGE_BUSY);
    ck_assert_int_eq(change(LQ_CHANGE_REMOVE, 1, NULL), LQ_CHANGE_BUSY);
    ck_assert_int_eq(change(LQ_CHANGE_DEMOTE, 2, NULL), LQ_CHANGE_BUSY);
    ck_assert_int_eq(replace(2, 4, "node2:1"), LQ_CHANGE_STARTED);
    lq_nodes_advance(&nodes, 2000);
    lq_rig_send_text(client, "A 0 60 7 key");
    lq_nodes_advance(&nodes, 100);
    LQ_RECEIVES(client, "A 1 7 key");
    nodes.nodes[2].may_stop = true;
    lq_nodes_start(&nodes, 3);
    lq_nodes_advance(&nodes, 2000);
    ck_assert_ptr_null(lq_members_find(lq_replica_members(leader_replica()), 2));
    ck_assert_ptr_nonnull(lq_members_find(lq_replica_members(leader_replica()), 4));
}
