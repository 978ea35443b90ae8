/* The cluster of a replica test program, with the setups and helpers that such programs share. */
#ifndef LQ_REPLICA_FIXTURE_H
#define LQ_REPLICA_FIXTURE_H

#include "lq_entry.h"
#include "replica_rig.h"

#include <string.h>

static struct lq_nodes nodes;

/* Configures three voters, so that the test can change their options before it starts them. */
static inline void set_up_stopped(void)
{
    lq_nodes_init(&nodes, 3);
}

/* Starts the three nodes, waits until they serve, and makes node 1 the leader. */
static inline void form_under_node_1(void)
{
    (void)lq_nodes_form(&nodes, 3);
    lq_nodes_lead(&nodes, 1);
}

static inline void set_up_serving(void)
{
    set_up_stopped();
    form_under_node_1();
}

static inline void tear_down(void)
{
    lq_nodes_done(&nodes);
}

static inline void start_all(void)
{
    for (uint32_t id = 1; id <= 3; id++) {
        lq_nodes_start(&nodes, id);
    }
}

static inline struct lq_replica *replica_of(uint32_t id)
{
    return nodes.nodes[id].replica;
}

/* Returns NULL if there is no leader. */
static inline struct lq_replica *leader_replica(void)
{
    return replica_of(lq_nodes_leader(&nodes));
}

/* Kills a node, and starts it again once its peers have noticed. */
static inline void restart_node(uint32_t id)
{
    lq_nodes_kill(&nodes, id);
    lq_nodes_advance(&nodes, 2);
    lq_nodes_start(&nodes, id);
}

/* Drops, or stops dropping, all messages to node 2. Its outgoing messages are still delivered. */
static inline void cut_inbound(bool is_cut)
{
    nodes.is_cut[1][2] = nodes.is_cut[3][2] = is_cut;
}

/* Makes the leader append `n` entries, with acquires of one key. */
static inline void append_entries(unsigned n)
{
    struct lq_rig_client *filler = lq_nodes_connect(&nodes, lq_nodes_leader(&nodes));
    for (unsigned i = 0; i < n; i++) {
        lq_rig_send_text(filler, "A 0 60 7 filler");
        lq_nodes_advance(&nodes, 4);
    }
}

/* Links node 1 with a node of this ID that has node 2's boot. */
static inline enum lq_link_verdict link_as(uint32_t id)
{
    struct lq_hello hello = lq_replica_hello(replica_of(2), 1);
    hello.from = id;
    return lq_replica_link_up(replica_of(1), &hello);
}

/* Returns a segment of `n` copies of a command. */
static inline struct lq_buffer new_segment(struct lq_origin_id origin, uint64_t first_seq,
                                           const struct lq_command *command, unsigned n)
{
    struct lq_buffer segment = {0};
    struct lq_segment_writer at = lq_segment_begin(&segment, LQ_SEGMENT_ORIGIN, origin, first_seq);
    for (unsigned i = 0; i < n; i++) {
        lq_segment_add(&segment, &at, command);
    }
    return segment;
}

/* Submits a segment to node 1, and frees it. Returns false if the message is invalid. */
static inline bool offer_segment(uint32_t from, uint64_t term, struct lq_buffer segment)
{
    const struct lq_message message = {
        .kind = LQ_MESSAGE_SUBMIT, .term = term, .bytes = segment.bytes, .len = segment.len};
    bool is_valid = lq_nodes_offer(&nodes, from, 1, &message, NULL);
    lq_buffer_done(&segment);
    return is_valid;
}

static inline void assert_contains(const char *text, const char *part)
{
    ck_assert_msg(text != NULL && strstr(text, part) != NULL, "\"%s\" lacks \"%s\"",
                  text == NULL ? "" : text, part);
}

/* A filter that keeps log entries from node 2, but not heartbeats. */
static inline enum lq_nodes_fate no_entries_to_two(uint32_t from, uint32_t to,
                                                   const struct lq_message *message)
{
    (void)from;
    return to == 2 && message->kind == LQ_MESSAGE_APPEND && message->count > 0 ? LQ_NODES_DROP
                                                                               : LQ_NODES_PASS;
}

#endif
