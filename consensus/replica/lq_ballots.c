/* Ends an election that no candidate can win. Raft would wait for a timeout, which is up to 20 s on
 * slow disks. Split votes are also most likely there, because a candidate's request waits for a sync.
 *
 * Only the best candidate of the term starts the next one, so the vote does not split again. This
 * changes only the timing of elections. */
#include "lq_replica_impl.h"

static bool is_better(const struct lq_replica *replica, uint32_t node,
                      const struct lq_message *request)
{
    struct lq_raftlog_point last = lq_raftlog_last(&replica->log);
    if (request->last_term != last.term) {
        return request->last_term > last.term;
    }
    if (request->last_index != last.index) {
        return request->last_index > last.index;
    }
    return node < replica->options.node;
}

void lq_split_vote_record(const struct lq_replica *replica, struct lq_peer *peer,
                          const struct lq_message *message)
{
    /* A voter that still has a leader refuses in its old term, so its vote remains pending. A late
     * refusal from an earlier election looks the same, and costs at most a duplicate request. */
    if (replica->role == LQ_ENGINE_CANDIDATE && message->kind == LQ_MESSAGE_VOTE_RESULT &&
        !message->is_pre_vote && !message->is_granted && message->term < replica->term) {
        peer->ask_again_ms = replica->now_ms + replica->options.heartbeat_ms;
    }
    if (message->kind == LQ_MESSAGE_VOTE && !message->is_pre_vote) {
        peer->ballot_term = message->term;
        peer->ballot =
            is_better(replica, peer->node, message) ? LQ_BALLOT_BETTER_RIVAL : LQ_BALLOT_RIVAL;
    } else if (message->kind == LQ_MESSAGE_VOTE_RESULT && !message->is_pre_vote &&
               message->term > peer->ballot_term) {
        peer->ballot_term = message->term;
        peer->ballot = message->is_granted ? LQ_BALLOT_GRANTED : LQ_BALLOT_REFUSED;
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
    if (peer->ballot_term == replica->term) {
        return peer->ballot;
    }
    return lq_health_is_responsive(replica, peer) && lq_report_can_write(&peer->report)
               ? LQ_BALLOT_PENDING
               : LQ_BALLOT_ABSENT;
}

static void count_ballots(struct lq_replica *replica, size_t n[LQ_BALLOTS])
{
    const struct lq_members *members = lq_replica_members(replica);
    for (size_t i = 0; i < members->n; i++) {
        if (members->items[i].role == LQ_ROLE_VOTER) {
            n[ballot_of(replica, members->items[i].node)]++;
        }
    }
}

bool lq_split_vote_outranks_candidates(struct lq_replica *replica)
{
    size_t n[LQ_BALLOTS] = {0};
    count_ballots(replica, n);
    return !lq_engine_has_voted(replica->engine) && n[LQ_BALLOT_RIVAL] > 0 &&
           n[LQ_BALLOT_BETTER_RIVAL] == 0;
}

/* Returns whether this candidate is the best known one of a split vote that a quorum took part in.
 * A rival whose request was lost is among the voters that refused. */
static bool must_retry(struct lq_replica *replica)
{
    size_t n[LQ_BALLOTS] = {0}, n_voters = lq_members_n_voters(lq_replica_members(replica));
    size_t quorum = n_voters / 2 + 1, most_for_rival;
    count_ballots(replica, n);
    most_for_rival = (n[LQ_BALLOT_RIVAL] > 0 ? 1 : 0) + n[LQ_BALLOT_REFUSED] + n[LQ_BALLOT_PENDING];
    return n[LQ_BALLOT_BETTER_RIVAL] == 0 && n_voters - n[LQ_BALLOT_ABSENT] >= quorum &&
           most_for_rival < quorum && n[LQ_BALLOT_GRANTED] + n[LQ_BALLOT_PENDING] < quorum;
}

/* Needs no deadline of its own, because pings wake the node. */
static void ask_again(struct lq_replica *replica)
{
    for (size_t i = 0; i < replica->n_peers; i++) {
        struct lq_peer *peer = &replica->peers[i];
        if (peer->ask_again_ms != 0 && replica->now_ms >= peer->ask_again_ms) {
            peer->ask_again_ms = 0;
            lq_engine_resend_vote_request(replica->engine, peer->node);
        }
    }
}

void lq_split_vote_iterate(struct lq_replica *replica)
{
    if (replica->role != LQ_ENGINE_CANDIDATE || lq_engine_is_pre_voting(replica->engine)) {
        return;
    }
    ask_again(replica);
    if (must_retry(replica) && lq_engine_skip_timeout(replica->engine)) {
        lq_replica_watch_role(replica);
    }
}
