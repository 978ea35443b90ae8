/* Leadership transfers: on request, at shutdown, and away from a bad disk.
 *
 * The leader proposes nothing during a transfer, so that the target can catch up. Every client of the
 * cluster waits meanwhile. A transfer therefore starts only if its target is healthy, ends when the
 * target stops being so, is never extended, and is not repeated at once after it has failed. */
#include "lq_replica_impl.h"

/* A transfer is abandoned after this many contact timeouts and usual sync times. The commit timeout
 * would not do: one stall raises it, and only further writes lower it again. */
#define TRANSFER_TIMEOUTS 4

/* A target that did not take over is refused for this long. The command line repeats its request
 * several times per second, so it learns of the failure instead of causing another one. */
#define BACKOFF_MS 5000

/* A leader looks for a successor once its syncs take this many configured election timeouts. */
#define HANDOVER_TIMEOUTS 2

/* A voter does better than the leader if its syncs are faster by this factor. */
#define BETTER_FACTOR 3

/* Allocating a journal file, and starting it, each take up to this many syncs. */
#define SEGMENT_SYNCS 3

/* ---- Choosing the target. */

/* A leader that cannot write proposes nothing anyway, so it keeps trying. */
static bool is_backing_off(const struct lq_replica *replica, const struct lq_peer *peer)
{
    return replica->now_ms < peer->next_transfer_ms && lq_health_is_good(lq_health_own(replica));
}

static bool is_healthy_voter(const struct lq_replica *replica, const struct lq_peer *peer)
{
    return peer != NULL && lq_members_is_voter(lq_replica_members(replica), peer->node) &&
           lq_health_is_good(lq_health_peer(replica, peer));
}

static bool is_faster(const struct lq_replica *replica, const struct lq_peer *peer,
                      uint64_t own_sync_ms)
{
    uint64_t match = lq_engine_match(replica->engine, peer->node);
    if (peer->report.received_ms != 0) {
        return BETTER_FACTOR * peer->report.expected_sync_ms <= own_sync_ms;
    }
    return match == lq_raftlog_last(&replica->log).index &&
           match > lq_engine_last_stored(replica->engine);
}

/* Returns whether a quorum of the other voters may be faster than this leader. One that has fallen
 * silent counts, because it may be cut off from this node alone. So does one that lags, because it may
 * be waiting for a snapshot from this node's disk. */
static bool may_be_outpaced(struct lq_replica *replica, uint64_t own_sync_ms)
{
    const struct lq_members *members = lq_replica_members(replica);
    size_t n = 0;
    for (size_t i = 0; i < members->n; i++) {
        const struct lq_peer *peer = lq_peer_find(replica, members->items[i].node);
        if (members->items[i].role != LQ_ROLE_VOTER ||
            members->items[i].node == replica->options.node) {
            continue;
        }
        n += lq_health_is_responsive(replica, peer)
                 ? lq_report_can_write(&peer->report) && is_faster(replica, peer, own_sync_ms)
                 : peer == NULL || !peer->is_refused;
    }
    return n > lq_members_n_voters(members) / 2;
}

/* Returns whether only voters that store nothing keep this leader from stepping down, while the silent
 * ones would make a quorum with the healthy ones. A successor may be able to reach them. */
static bool has_useless_quorum(struct lq_replica *replica)
{
    const struct lq_members *members = lq_replica_members(replica);
    size_t half = lq_members_n_voters(members) / 2, n_responsive = 0, n_healthy = 0, n_silent = 0;
    for (size_t i = 0; i < replica->n_peers; i++) {
        const struct lq_peer *peer = &replica->peers[i];
        if (lq_members_is_voter(members, peer->node)) {
            bool is_responsive = lq_health_is_responsive(replica, peer);
            n_responsive += is_responsive;
            n_healthy += is_healthy_voter(replica, peer);
            n_silent += !is_responsive && !peer->is_refused;
        }
    }
    return n_responsive >= half && n_healthy < half && n_healthy + n_silent > half;
}

/* Returns the most up-to-date voter that could take over, or 0. Unless `own_sync_ms` is 0, it must be
 * faster than that. */
static uint32_t find_successor(const struct lq_replica *replica, uint64_t own_sync_ms)
{
    uint64_t best_match = 0;
    uint32_t best = 0;
    for (size_t i = 0; i < replica->n_peers; i++) {
        const struct lq_peer *peer = &replica->peers[i];
        uint64_t match = lq_engine_match(replica->engine, peer->node);
        bool is_better = match > best_match && is_healthy_voter(replica, peer) &&
                         !is_backing_off(replica, peer) &&
                         (own_sync_ms == 0 || is_faster(replica, peer, own_sync_ms));
        if (is_better) {
            best = peer->node;
            best_match = match;
        }
    }
    return best;
}

/* Logs the reason for a handover to `successor`, unless that is 0, and returns it. */
static uint32_t explain(struct lq_replica *replica, uint32_t successor, enum lq_note reason,
                        uint64_t sync_ms)
{
    if (successor != 0) {
        lq_effects_log_event(&replica->effects, reason, successor, sync_ms);
    }
    return successor;
}

/* Returns the voter to which this leader should hand over unasked, or 0. */
static uint32_t find_due_successor(struct lq_replica *replica)
{
    const struct lq_report own = lq_reports_own(replica);
    uint64_t pending_ms = lq_sync_times_pending_ms(&replica->sync_times, replica->loop_ms);
    uint64_t n_syncs = replica->store.state == LQ_STORE_WRITING ? 1 : SEGMENT_SYNCS;
    uint64_t sync_ms = lq_later(own.usual_sync_ms, (pending_ms + n_syncs - 1) / n_syncs);
    if (replica->is_leaving && !replica->proposer.is_open) {
        return find_successor(replica, 0);
    }
    if (!lq_report_can_write(&own)) {
        return explain(replica, find_successor(replica, 0), LQ_NOTE_HANDOVER_NO_DISK, 0);
    }
    if (has_useless_quorum(replica)) {
        return explain(replica, find_successor(replica, 0), LQ_NOTE_HANDOVER_NO_QUORUM, 0);
    }
    if (lq_later(sync_ms, pending_ms) <
            HANDOVER_TIMEOUTS * (uint64_t)replica->options.election_ms ||
        !may_be_outpaced(replica, sync_ms)) {
        return 0; /* commits would be no faster after the election */
    }
    return explain(replica, find_successor(replica, sync_ms), LQ_NOTE_HANDOVER_SLOW_DISK,
                   lq_later(sync_ms, pending_ms));
}

/* ---- The transfer. */

static void begin(struct lq_replica *replica, struct lq_peer *target)
{
    replica->transfer_to = target->node;
    replica->transfer_until_ms =
        replica->now_ms +
        TRANSFER_TIMEOUTS * (replica->timeouts.contact_ms + replica->timeouts.usual_sync_ms);
    /* Set now, because this node may lose its leadership and regain it before it sees a failure. */
    target->next_transfer_ms = replica->transfer_until_ms + BACKOFF_MS;
}

enum lq_change_result lq_leadership_transfer(struct lq_replica *replica, uint32_t node)
{
    struct lq_peer *target;
    if (node == replica->options.node) {
        return LQ_CHANGE_DONE;
    }
    bool is_under_way = replica->transfer_to != 0 && (node == 0 || node == replica->transfer_to);
    if (is_under_way) {
        return LQ_CHANGE_STARTED;
    }
    target = lq_peer_find(replica, node == 0 ? find_successor(replica, 0) : node);
    bool is_eligible = target != NULL &&
                       lq_members_is_voter(lq_replica_members(replica), target->node) &&
                       target->is_linked && lq_report_can_write(&target->report) &&
                       !is_backing_off(replica, target);
    if (!is_eligible) {
        return LQ_CHANGE_INVALID;
    }
    if (replica->transfer_to != 0 || !is_healthy_voter(replica, target)) {
        return LQ_CHANGE_BUSY; /* a connected target may just be catching up */
    }
    begin(replica, target);
    return LQ_CHANGE_STARTED;
}

void lq_leadership_iterate(struct lq_replica *replica)
{
    uint32_t successor = replica->transfer_to == 0 ? find_due_successor(replica) : 0;
    if (successor != 0) {
        begin(replica, lq_peer_find(replica, successor));
    }
    if (replica->transfer_to == 0) {
        return;
    }
    if (replica->now_ms >= replica->transfer_until_ms ||
        !is_healthy_voter(replica, lq_peer_find(replica, replica->transfer_to))) {
        lq_effects_log_event(&replica->effects, LQ_NOTE_CHANGE_FAILED, replica->transfer_to,
                             LQ_CHANGE_TRANSFER);
        replica->transfer_to = 0;
        /* libraft would wait for an election timeout, which grows while this disk is stalled. */
        lq_engine_abandon_transfer(replica->engine);
    } else {
        (void)lq_engine_transfer(replica->engine, replica->transfer_to);
    }
}

void lq_leadership_observed(struct lq_replica *replica, uint32_t leader)
{
    struct lq_peer *peer = lq_peer_find(replica, leader);
    if (peer != NULL) {
        peer->next_transfer_ms = 0;
    }
}
