/* Tracks the candidacies and votes of the current term, to tell whether its election can still produce
 * a leader. If not, waiting for the timeout would waste up to 20 s on slow disks. Split votes are also
 * most likely there, because a candidate's request waits for a sync. */
#include "lq_replica_impl.h"

static enum lq_ballot rate_rival(const struct lq_replica *replica, uint32_t node,
                                 const struct lq_message *request)
{
    struct lq_raftlog_point last = lq_raftlog_last(&replica->log);
    if (request->last_term != last.term) {
        return request->last_term > last.term ? LQ_BALLOT_BETTER_RIVAL : LQ_BALLOT_STALE_RIVAL;
    }
    if (request->last_index != last.index) {
        return request->last_index > last.index ? LQ_BALLOT_BETTER_RIVAL : LQ_BALLOT_STALE_RIVAL;
    }
    return node < replica->options.node ? LQ_BALLOT_BETTER_RIVAL : LQ_BALLOT_RIVAL;
}

void lq_ballots_record(const struct lq_replica *replica, struct lq_peer *peer,
                       const struct lq_message *message)
{
    if (message->is_pre_vote) {
        return;
    }
    if (message->kind == LQ_MESSAGE_VOTE) {
        peer->ballot_term = message->term;
        peer->ballot = rate_rival(replica, peer->node, message);
    } else if (message->kind == LQ_MESSAGE_VOTE_RESULT && message->term > peer->ballot_term) {
        peer->ballot_term = message->term;
        peer->ballot = message->is_granted ? LQ_BALLOT_GRANTED : LQ_BALLOT_REFUSED;
    }
    /* A voter that still has a leader refuses in its old term, so its vote remains pending. A late
     * refusal from an earlier election looks the same, and costs at most a duplicate request. */
    if (message->kind == LQ_MESSAGE_VOTE_RESULT && !message->is_granted &&
        message->term < replica->term) {
        peer->ask_again_ms = replica->now_ms + replica->options.heartbeat_ms;
    }
}

void lq_ballots_withdraw(struct lq_peer *peer)
{
    if (peer->ballot >= LQ_BALLOT_STALE_RIVAL) {
        peer->ballot_term = 0;
    }
}

static enum lq_ballot ballot_of(struct lq_replica *replica, uint32_t node)
{
    const struct lq_peer *peer = lq_peer_find(replica, node);
    if (node == replica->options.node) {
        return LQ_BALLOT_GRANTED;
    }
    if (peer == NULL) {
        return LQ_BALLOT_ABSENT;
    }
    if (peer->ballot_term != replica->term) {
        return lq_health_is_responsive(replica, peer) && lq_report_can_write(&peer->report)
                   ? LQ_BALLOT_PENDING
                   : LQ_BALLOT_ABSENT;
    }
    /* A candidate pings even while it waits for its disk. */
    if (peer->ballot >= LQ_BALLOT_STALE_RIVAL &&
        replica->loop_ms >= peer->received_loop + replica->timeouts.contact_ms + LQ_PING_MS) {
        return LQ_BALLOT_ABSENT;
    }
    return peer->ballot;
}

/* Only the best known candidate starts the next term, so the vote does not split again. Without a
 * quorum, it waits for voters to return. A rival whose request was lost is among those that refused. */
static enum lq_prospect prospect_of_candidate(const size_t n[LQ_BALLOTS], size_t n_voters)
{
    size_t quorum = n_voters / 2 + 1;
    size_t most_for_rival = (n[LQ_BALLOT_STALE_RIVAL] + n[LQ_BALLOT_RIVAL] > 0 ? 1 : 0) +
                            n[LQ_BALLOT_REFUSED] + n[LQ_BALLOT_PENDING];
    if (n[LQ_BALLOT_BETTER_RIVAL] > 0 || n_voters - n[LQ_BALLOT_ABSENT] < quorum ||
        n[LQ_BALLOT_GRANTED] + n[LQ_BALLOT_PENDING] >= quorum) {
        return LQ_PROSPECT_OPEN;
    }
    if (most_for_rival < quorum) {
        return LQ_PROSPECT_FAILED;
    }
    return n[LQ_BALLOT_PENDING] == 0 ? LQ_PROSPECT_DECIDED : LQ_PROSPECT_OPEN;
}

enum lq_prospect lq_ballots_prospect(struct lq_replica *replica)
{
    const struct lq_members *members = lq_replica_members(replica);
    size_t n[LQ_BALLOTS] = {0};
    for (size_t i = 0; i < members->n; i++) {
        if (members->items[i].role == LQ_ROLE_VOTER) {
            n[ballot_of(replica, members->items[i].node)]++;
        }
    }
    if (lq_engine_wants_votes(replica->engine)) {
        return prospect_of_candidate(n, lq_members_n_voters(members));
    }
    return n[LQ_BALLOT_RIVAL] + n[LQ_BALLOT_BETTER_RIVAL] > 0 ? LQ_PROSPECT_OPEN
                                                              : LQ_PROSPECT_FAILED;
}

/* Needs no deadline of its own, because pings wake the node. */
void lq_ballots_ask_again(struct lq_replica *replica)
{
    for (size_t i = 0; i < replica->n_peers; i++) {
        struct lq_peer *peer = &replica->peers[i];
        if (peer->ask_again_ms != 0 && replica->now_ms >= peer->ask_again_ms) {
            peer->ask_again_ms = 0;
            lq_engine_resend_vote_request(replica->engine, peer->node);
        }
    }
}
