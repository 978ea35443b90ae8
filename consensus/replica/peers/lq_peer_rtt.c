/* Round-trip times (RTT) to peers, and the leader's pacing for slow followers.
 *
 * While a quorum is nearby, a distant voter can fall behind unnoticed. If a nearby voter then dies,
 * nothing commits until the distant one has caught up. The leader therefore keeps a quorum plus one
 * extra voter up to date. When the extra voter lags, the leader pauses between entries. Entries
 * become fewer and larger, which lets the voter keep up.
 *
 * The leader only slows down for a voter that normally keeps up. It does not wait for a voter that
 * is down, stalled, far behind or receiving a snapshot. Such a voter must first catch up on its
 * own.
 *
 * Long before a member lags that far, a full link shows as a rising RTT. The leader then proposes
 * fewer entries beyond LQ_INFLIGHT_MAX (lq_replica_limits.h). That costs its clients little, so it
 * does the same for a standby, which has clients too and may be about to vote. */
#include "lq_replica_impl.h"

/* How far a voter may lag, in addition to its RTT, before the leader slows down. */
#define LAG_MAX_MS 500

/* If a voter lags this far, the leader stops slowing down for it. Such a voter has a slower link or
 * disk than the other voters. */
#define LAG_GIVE_UP_MS 4000

/* A voter counts as stalled if it lacks entries and has acknowledged none for this long, plus its
 * RTT. */
#define STALL_MS 300
_Static_assert(STALL_MS < LAG_MAX_MS, "the leader must never slow down for a stalled voter");

/* The longest pause that the leader inserts between two entries to let a voter catch up. */
#define PAUSE_MS 250

/* Limits on how much an RTT estimate rises at a time. Thanks to them, a burst of messages that a
 * fault has delayed barely affects the estimate. */
#define STEP_MS      100
#define NEXT_STEP_MS 50
#define RTT_MAX_MS   1000 /* longer samples measure queuing, not the link */

/* Groups RTT samples into rounds of about one round trip each, and records the lowest sample of
 * each round. A sample starts a new round if its request was sent after the current round began.
 * All messages that one fault delays therefore fall into the same round, however slowly they
 * arrive. */
static void record_round(struct lq_rtt *rtt, uint64_t sample_ms, uint64_t now_ms)
{
    if (now_ms < rtt->round_ms + sample_ms) {
        rtt->lowest_ms[0] = lq_earlier(rtt->lowest_ms[0], sample_ms);
        return;
    }
    for (size_t i = LQ_RTT_ROUNDS - 1; i > 0; i--) {
        rtt->lowest_ms[i] = rtt->lowest_ms[i - 1];
    }
    rtt->lowest_ms[0] = sample_ms;
    rtt->round_ms = now_ms;
}

void lq_rtt_record(struct lq_rtt *rtt, uint64_t sample_ms, uint64_t now_ms)
{
    uint64_t max_ms = rtt->ms + STEP_MS < RTT_MAX_MS ? rtt->ms + STEP_MS : RTT_MAX_MS;
    rtt->base_ms = rtt->round_ms == 0 ? sample_ms : lq_earlier(rtt->base_ms, sample_ms);
    record_round(rtt, sample_ms, now_ms);
    if (sample_ms <= rtt->ms) {
        rtt->ms = sample_ms;
    } else if (now_ms >= rtt->risen_ms + NEXT_STEP_MS) {
        rtt->ms = sample_ms < max_ms ? sample_ms : max_ms;
        rtt->risen_ms = now_ms;
    }
}

uint64_t lq_rtt_usual_ms(const struct lq_rtt *rtt)
{
    uint64_t usual_ms = rtt->lowest_ms[0];
    for (size_t i = 1; i < LQ_RTT_ROUNDS; i++) {
        usual_ms = lq_earlier(usual_ms, rtt->lowest_ms[i]);
    }
    return usual_ms;
}

static uint64_t current_ms(const struct lq_rtt *rtt)
{
    return rtt->ms;
}

/* Returns the network round-trip time that a commit needs. On a follower, this is the RTT to the
 * leader. The leader picks the nearest voters that form a quorum with it, and returns the highest
 * RTT among those voters. */
static uint64_t commit_rtt_ms(const struct lq_replica *replica,
                              uint64_t (*estimate_ms)(const struct lq_rtt *))
{
    const struct lq_members *members = lq_replica_members(replica);
    uint64_t rtts[LQ_MEMBERS_MAX];
    size_t n = 0, n_needed = lq_members_n_voters(members) / 2;
    for (size_t i = 0; i < replica->n_peers; i++) {
        const struct lq_peer *peer = &replica->peers[i];
        uint64_t rtt_ms = estimate_ms(&peer->rtt);
        size_t at = n;
        if (peer->node == replica->leader) {
            return rtt_ms;
        }
        if (!peer->is_linked || !lq_members_is_voter(members, peer->node) || n == LQ_MEMBERS_MAX) {
            continue;
        }
        for (; at > 0 && rtts[at - 1] > rtt_ms; at--) {
            rtts[at] = rtts[at - 1];
        }
        rtts[at] = rtt_ms;
        n++;
    }
    return n_needed > 0 && n >= n_needed ? rtts[n_needed - 1] : 0;
}

uint64_t lq_peer_rtt_commit_ms(const struct lq_replica *replica)
{
    return commit_rtt_ms(replica, current_ms);
}

uint64_t lq_peer_rtt_usual_commit_ms(const struct lq_replica *replica)
{
    return commit_rtt_ms(replica, lq_rtt_usual_ms);
}

/* ---- Follower lag. */

/* Returns a lower bound on how long the peer has lacked entries, or 0 if it is up to date. */
static uint64_t lag_ms(const struct lq_replica *replica, const struct lq_peer *peer)
{
    return peer->lag.match < lq_raftlog_last(&replica->log).index
               ? replica->now_ms - peer->lag.mark_ms
               : 0;
}

static bool is_progressing(const struct lq_replica *replica, const struct lq_peer *peer)
{
    return peer->is_linked && !peer->sending.is_active &&
           replica->now_ms - peer->lag.moved_ms < STALL_MS + peer->rtt.ms;
}

static void update_lag(struct lq_replica *replica, struct lq_peer *peer)
{
    struct lq_follower_lag *lag = &peer->lag;
    uint64_t last = lq_raftlog_last(&replica->log).index;
    uint64_t match = lq_engine_match(replica->engine, peer->node);
    if (match != lag->match || match == last) {
        lag->match = match;
        lag->moved_ms = replica->now_ms;
        lag->moved_loop = replica->loop_ms;
    }
    if (match == last) { /* no entries are queued, so a longer RTT means a longer route */
        peer->rtt.base_ms = peer->rtt.ms;
    }
    /* The peer now has all the entries that the leader had at time `lag->mark_ms`. */
    if (match >= lag->mark) {
        lag->is_keeping_up = replica->now_ms - lag->mark_ms <= LAG_MAX_MS + peer->rtt.ms;
        lag->mark = last;
        lag->mark_ms = replica->now_ms;
    }
    lag->is_keeping_up = lag->is_keeping_up && is_progressing(replica, peer) &&
                         lag_ms(replica, peer) < LAG_GIVE_UP_MS;
}

void lq_peer_rtt_begin(struct lq_replica *replica)
{
    for (size_t i = 0; i < replica->n_peers; i++) {
        replica->peers[i].lag = (struct lq_follower_lag){.moved_loop = replica->loop_ms};
    }
    replica->lead.pause_ms = 0;
}

void lq_peer_rtt_iterate(struct lq_replica *replica)
{
    const struct lq_members *members = lq_replica_members(replica);
    size_t n_keeping_up = lq_members_is_voter(members, replica->options.node);
    uint64_t pause_ms = PAUSE_MS, queuing_ms = 0;
    bool is_waited_for = false;
    for (size_t i = 0; i < replica->n_peers; i++) {
        struct lq_peer *peer = &replica->peers[i];
        uint64_t late_ms, allowed_ms = LAG_MAX_MS + peer->rtt.ms;
        if (lq_members_find(members, peer->node) == NULL) {
            peer->lag.moved_loop = replica->loop_ms;
            continue;
        }
        update_lag(replica, peer);
        if (is_progressing(replica, peer) && peer->rtt.ms > peer->rtt.base_ms) {
            queuing_ms = lq_later(queuing_ms, peer->rtt.ms - peer->rtt.base_ms);
        }
        if (!lq_members_is_voter(members, peer->node)) {
            continue;
        }
        late_ms = lag_ms(replica, peer);
        if (peer->lag.is_keeping_up && late_ms <= allowed_ms) {
            n_keeping_up++;
        } else if (peer->lag.is_keeping_up) {
            /* This voter lags. If several voters lag, the one that exceeds its allowed lag the
             * least determines the length of the pause. */
            is_waited_for = true;
            pause_ms = late_ms - allowed_ms < pause_ms ? late_ms - allowed_ms : pause_ms;
        }
    }
    /* Pause only if some voter lags and there is no up-to-date voter to spare. That is, the
     * up-to-date voters are at most a bare quorum. */
    is_waited_for = is_waited_for && n_keeping_up <= lq_members_n_voters(members) / 2 + 1;
    replica->lead.pause_ms = is_waited_for ? pause_ms : 0;
    replica->lead.queuing_ms = queuing_ms;
}
