/* The election timer. It alone decides when this node campaigns; libraft's own timer never fires.
 * Every campaign starts with a pre-vote, which nodes that hear from a leader refuse. So this file
 * affects only how soon there is a leader, never safety. The one election that it does not start is
 * that of a leadership transfer, which the leader orders.
 *
 *                                  any state: a leader is known
 *                                                |
 *                    its process died            v     it is silent, or steps down
 *                 +---------------------------- LED ----------------------------+
 *                 v                                                             v
 *   STARTING -> VACANT <------------------- VOTING --------------------------> SILENT
 *      a quorum          nobody can win          ^     timeout, a later term,
 *      is linked                                 |     or all votes are cast
 *                        any state but LED: this term has a candidate that may win
 *
 *   state      what this node knows              when the timer fires
 *   STARTING   nothing yet                       as in SILENT
 *   LED        the leader                        it forgets a silent leader, and so grants pre-votes
 *   SILENT     there may be a leader             it campaigns, every 1 to 2 contact timeouts
 *   VACANT     there is none                     it campaigns, within milliseconds and in ID order
 *   VOTING     an election is in progress        it campaigns, after 1 to 2 election timeouts
 *
 * Only what this process has seen counts as an election in progress (lq_ballots.c), not the vote on
 * its disk. It waits for each term's election at most once, and not if the term has had a leader. */
#include "lq_check.h"
#include "lq_replica_impl.h"

/* In VACANT, voters campaign in the order of their ids, which avoids split votes. They retry soon,
 * because the others may not have noticed the vacancy yet. */
#define RANK_DELAY_MS 20
#define RETRY_MS      20
#define JITTER_MS     6

/* After a start, a leader has this long to make itself known once a quorum is linked. */
#define START_HEARTBEATS 2

/* Returns the number of linked voters with a lower id than this node. */
static uint64_t rank(const struct lq_replica *replica)
{
    uint64_t n = 0;
    for (size_t i = 0; i < replica->n_peers; i++) {
        const struct lq_peer *peer = &replica->peers[i];
        n += peer->is_linked && peer->node < replica->options.node &&
             lq_members_is_voter(lq_replica_members(replica), peer->node);
    }
    return n;
}

/* Enters `state` and starts its timer at `since_ms`. */
static void enter(struct lq_replica *replica, enum lq_election_state state, uint64_t since_ms)
{
    struct lq_election *election = &replica->election;
    election->state = state;
    election->since_ms = since_ms;
    election->percent = lq_replica_random(replica, 100, 200);
    if (state == LQ_ELECTION_LED || state == LQ_ELECTION_VOTING) {
        election->awaited_term = replica->term;
        election->dead_leader = 0;
    }
}

static void enter_vacant(struct lq_replica *replica, uint64_t delay_ms)
{
    enter(replica, LQ_ELECTION_VACANT,
          replica->now_ms + delay_ms + lq_replica_random(replica, 0, JITTER_MS));
}

static bool is_new_term(const struct lq_replica *replica)
{
    return replica->term != replica->election.awaited_term;
}

/* Makes the transitions that follow from Raft's state and the ballots. */
static void advance(struct lq_replica *replica)
{
    const struct lq_election *election = &replica->election;
    if (replica->leader != 0) {
        if (election->state != LQ_ELECTION_LED || is_new_term(replica)) {
            enter(replica, LQ_ELECTION_LED, replica->now_ms);
        }
        return;
    }
    bool is_election_open =
        is_new_term(replica) && (lq_engine_wants_votes(replica->engine) ||
                                 lq_ballots_prospect(replica) == LQ_PROSPECT_OPEN);
    if (is_election_open) {
        enter(replica, LQ_ELECTION_VOTING, replica->now_ms);
    }
    switch (election->state) {
    case LQ_ELECTION_STARTING:
        if (lq_peers_has_quorum(replica, lq_engine_members(replica->engine))) {
            enter_vacant(replica, START_HEARTBEATS * (uint64_t)replica->options.heartbeat_ms +
                                      rank(replica) * RANK_DELAY_MS);
        }
        break;
    case LQ_ELECTION_LED:
        enter(replica, LQ_ELECTION_SILENT, lq_engine_contact_ms(replica->engine));
        break;
    case LQ_ELECTION_VOTING:
        if (is_new_term(replica) || lq_ballots_prospect(replica) == LQ_PROSPECT_DECIDED) {
            enter(replica, LQ_ELECTION_SILENT, replica->now_ms);
        } else if (lq_ballots_prospect(replica) == LQ_PROSPECT_FAILED) {
            /* Of the candidates in a split vote, only one gets here, so it has no need to queue. */
            enter_vacant(replica, lq_engine_wants_votes(replica->engine)
                                      ? 0
                                      : rank(replica) * RANK_DELAY_MS);
        }
        break;
    case LQ_ELECTION_SILENT:
    case LQ_ELECTION_VACANT:
        break;
    }
}

static void time_out(struct lq_replica *replica)
{
    const struct lq_election *election = &replica->election;
    switch (election->state) {
    case LQ_ELECTION_LED:
        lq_engine_forget_leader(replica->engine);
        break;
    case LQ_ELECTION_VACANT:
        if (lq_engine_campaign(replica->engine)) {
            lq_effects_log_event(&replica->effects, LQ_NOTE_FAST_ELECTION, election->dead_leader,
                                 0);
        }
        enter_vacant(replica, RETRY_MS + rank(replica) * RANK_DELAY_MS / 2);
        break;
    case LQ_ELECTION_STARTING:
    case LQ_ELECTION_SILENT:
    case LQ_ELECTION_VOTING:
        (void)lq_engine_campaign(replica->engine);
        enter(replica, election->state == LQ_ELECTION_VOTING ? LQ_ELECTION_SILENT : election->state,
              replica->now_ms);
        break;
    }
}

/* The timeouts are read anew each time, because they grow while a slow write is pending. */
uint64_t lq_election_deadline(const struct lq_replica *replica)
{
    const struct lq_election *election = &replica->election;
    switch (election->state) {
    case LQ_ELECTION_LED:
        return replica->role == LQ_ENGINE_LEADER
                   ? LQ_NEVER
                   : lq_engine_contact_ms(replica->engine) + replica->timeouts.contact_ms;
    case LQ_ELECTION_STARTING:
    case LQ_ELECTION_SILENT:
        return election->since_ms + replica->timeouts.contact_ms * election->percent / 100;
    case LQ_ELECTION_VACANT:
        return election->since_ms;
    case LQ_ELECTION_VOTING:
        return election->since_ms + lq_timeouts_election_ms(replica) * election->percent / 100;
    }
    LQ_BUG("unknown state");
}

/* ---- Events. */

void lq_election_start(struct lq_replica *replica)
{
    enter(replica, LQ_ELECTION_STARTING, replica->now_ms);
}

void lq_election_peer_died(struct lq_replica *replica, struct lq_peer *peer)
{
    lq_ballots_withdraw(peer);
    if (replica->leader == peer->node) {
        advance(replica);
        lq_engine_forget_leader(replica->engine);
        lq_replica_watch_role(replica);
        replica->election.dead_leader = peer->node;
        enter_vacant(replica, rank(replica) * RANK_DELAY_MS);
    }
}

bool lq_election_accepts(struct lq_replica *replica, struct lq_peer *peer,
                         const struct lq_message *message)
{
    lq_ballots_record(replica, peer, message);
    if (message->kind != LQ_MESSAGE_VOTE_RESULT || !message->is_pre_vote || !message->is_granted) {
        return true;
    }
    /* This node may have voted since it asked. Its campaign would then depose the winner. */
    advance(replica);
    return replica->election.state != LQ_ELECTION_VOTING;
}

void lq_election_iterate(struct lq_replica *replica)
{
    advance(replica);
    if (replica->now_ms >= lq_election_deadline(replica)) {
        time_out(replica);
        lq_replica_watch_role(replica);
        advance(replica);
    }
    lq_ballots_ask_again(replica);
}
