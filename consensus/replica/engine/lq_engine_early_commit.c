/* Early commits: a follower learns of a commit one round trip before the leader could tell it.
 *
 * An entry is committed once a quorum has stored it during the entry's own term, whoever notices
 * that. With two or three voters, the leader and one follower are a quorum. So the leader
 * acknowledges its own writes to a follower, with the message that followers use for theirs.
 * docs/internals/decisions/0053-early-commits.md has the argument. If the message is lost, omitted or ignored,
 * the follower waits for the leader's commit index.
 *
 * libraft is not told, because it would take a made-up AppendEntries for contact with the leader.
 * Its commit index follows with the leader's later messages. */
#include "lq_engine_impl.h"
#include "lq_heap.h"

/* Returns whether this node and `other` are a quorum. While the membership changes, that depends on
 * the entry, so commits are left to the leader. */
static bool is_quorum_with(const struct lq_engine *engine, uint32_t other)
{
    const struct lq_members *members = &engine->members;
    return lq_engine_are_members_committed(engine) && lq_members_n_voters(members) <= 3 &&
           lq_members_is_voter(members, engine->options.node) &&
           lq_members_is_voter(members, other);
}

void lq_engine_send_leader_ack(struct lq_engine *engine, uint32_t node)
{
    uint64_t stored = lq_engine_last_stored(engine);
    struct lq_engine_peer *peer;
    if (stored <= engine->commit || !is_quorum_with(engine, node)) {
        return;
    }
    peer = lq_engine_peer(engine, node);
    bool is_streaming = peer->next != 0 && !peer->is_full; /* only a leader streams */
    if (is_streaming && stored > peer->sent_stored) {
        const struct lq_message ack = {
            .kind = LQ_MESSAGE_APPEND_RESULT, .term = lq_engine_term(engine), .last_index = stored};
        peer->sent_stored = stored;
        engine->callbacks.on_message(engine->callbacks.context, node, &ack, NULL);
    }
}

void lq_engine_receive_leader_ack(struct lq_engine *engine, uint32_t node,
                                  const struct lq_message *result)
{
    if (result->rejected == 0 && node == lq_engine_leader(engine)) {
        engine->leader_ack =
            (struct lq_leader_ack){.node = node, .term = result->term, .index = result->last_index};
        lq_engine_commit_early(engine);
    }
}

void lq_engine_commit_early(struct lq_engine *engine)
{
    const struct lq_leader_ack *ack = &engine->leader_ack;
    uint64_t term = lq_engine_term(engine);
    uint64_t index = lq_earlier(ack->index, lq_engine_last_stored(engine));
    bool is_current = ack->term == term && ack->node == lq_engine_leader(engine);
    if (index > engine->commit && is_current && lq_raftlog_term_of(engine->log, index) == term &&
        is_quorum_with(engine, ack->node)) {
        engine->commit = index;
    }
}
