/* Timeouts that follow the measured round-trip and sync times
 * (docs/internals/decisions/0015-raft-timeouts.md). Each lies between the configured election timeout and
 * CAP_MS, and equals the former on fast disks and links.
 *
 *   contact    covers a response that needs no disk: a heartbeat, a ping or a pre-vote
 *   commit     covers a step that needs the disks of a quorum
 *   election   also covers this node's own disk, and doubles with each further election that fails
 *
 * A follower therefore detects a silent leader just as quickly on slow disks, but gives the election
 * that follows enough time.
 *
 * A leader cannot tell a partition from a jump in latency until the delayed responses arrive. So it
 * gives up in two steps:
 *
 *             no message from a quorum                 no acknowledgment from a quorum
 *             for an election timeout                  for STEP_DOWN_TIMEOUTS
 *   LEADING ---------------------------> SUSPENDED -----------------------------------> FOLLOWER
 *           <---------------------------
 *                  messages arrive
 *
 * To clients and followers, a suspended leader is as good as none: it is not ready, submits no
 * request and sends no heartbeat. But it resumes without an election. */
#include "lq_replica_impl.h"

#define CAP_MS 10000

/* An election takes a sync on the candidate and then one on each voter. Either may have to wait for
 * a write that is already in flight. */
#define SYNCS_PER_TIMEOUT 4

#define RTTS_PER_TIMEOUT 3

/* In configured timeouts. By default, this is as long as a silent link stays open. */
#define STEP_DOWN_TIMEOUTS UINT64_C(8)

/* The timeout backs off only after this many terms without a commit, because a split vote is normal.
 */
#define NORMAL_ELECTIONS 2
#define DOUBLINGS_MAX    12

struct sorted {
    uint64_t ms[LQ_MEMBERS_MAX];
    size_t n;
};

static void insert(struct sorted *sorted, uint64_t ms)
{
    size_t at = sorted->n++;
    for (; at > 0 && sorted->ms[at - 1] > ms; at--) {
        sorted->ms[at] = sorted->ms[at - 1];
    }
    sorted->ms[at] = ms;
}

bool lq_report_can_write(const struct lq_report *report)
{
    return report != NULL && !report->is_full && !report->is_hung;
}

/* Returns the report of `node`, or NULL if that node is unreachable. A peer that has not
 * reported yet is assumed to have the same kind of disk as this node. */
static const struct lq_report *report_of(struct lq_replica *replica, uint32_t node,
                                         const struct lq_report *own)
{
    const struct lq_peer *peer = lq_peer_find(replica, node);
    if (node == replica->options.node) {
        return own;
    }
    if (!lq_health_is_responsive(replica, peer)) {
        return NULL;
    }
    return peer->report.received_ms != 0 ? &peer->report : own;
}

/* A node whose own messages get lost still hears the leader, and so asks for no pre-votes. */
static bool is_cut_off(struct lq_replica *replica)
{
    bool is_following = replica->leader != 0 && replica->leader != replica->options.node;
    return lq_engine_is_pre_voting(replica->engine) ||
           (is_following &&
            !lq_health_is_responsive(replica, lq_peer_find(replica, replica->leader)));
}

/* Hung and full disks do not count. Waiting longer for them would only delay the report of an
 * outage. Nor does this node's disk while it is cut off from the leader. It then writes nothing, so
 * one slow write would otherwise keep it ready for a minute. */
static void measure_quorum(struct lq_replica *replica)
{
    const struct lq_members *members = lq_replica_members(replica);
    const struct lq_report own = lq_reports_own(replica);
    struct lq_timeouts *timeouts = &replica->timeouts;
    struct sorted expected = {.n = 0}, usual = {.n = 0};
    size_t last = lq_members_n_voters(members) / 2;
    for (size_t i = 0; i < members->n; i++) {
        const struct lq_report *report = report_of(replica, members->items[i].node, &own);
        if (members->items[i].role == LQ_ROLE_VOTER && lq_report_can_write(report)) {
            bool is_idle = members->items[i].node == replica->options.node && is_cut_off(replica);
            insert(&expected, is_idle ? 0 : report->expected_sync_ms);
            insert(&usual, report->usual_sync_ms);
        }
    }
    timeouts->expected_sync_ms = expected.n > last ? expected.ms[last] : 0;
    timeouts->usual_sync_ms = usual.n > last ? usual.ms[last] : 0;
    timeouts->own_sync_ms =
        expected.n > last && lq_report_can_write(&own) ? own.expected_sync_ms : 0;
}

/* Limits `ms` to the allowed range. Rounds it up to a multiple of the configured timeout, so that
 * it does not follow every fluctuation. */
static uint64_t bounded(const struct lq_replica *replica, uint64_t ms)
{
    uint64_t step_ms = replica->options.election_ms;
    return lq_later(step_ms, lq_earlier((ms + step_ms - 1) / step_ms * step_ms, CAP_MS));
}

uint64_t lq_timeouts_election_ms(const struct lq_replica *replica)
{
    uint64_t normal_term = replica->timeouts.settled_term + NORMAL_ELECTIONS;
    uint64_t doublings = replica->term > normal_term ? replica->term - normal_term : 0;
    uint64_t own_ms = bounded(replica, SYNCS_PER_TIMEOUT * replica->timeouts.own_sync_ms);
    return bounded(replica, lq_later(replica->timeouts.commit_ms, own_ms)
                                << lq_earlier(doublings, DOUBLINGS_MAX));
}

/* The extra time runs down instead of ending at once. When slow disks turn out to be hung, the node
 * can thus reject its unsubmitted requests before an overdue one closes their connection. */
uint64_t lq_timeouts_extra_ms(const struct lq_replica *replica)
{
    return lq_later(replica->timeouts.extra_until_ms, replica->now_ms) - replica->now_ms;
}

void lq_timeouts_start(struct lq_replica *replica, uint64_t term)
{
    replica->timeouts.contact_ms = replica->timeouts.commit_ms = replica->options.election_ms;
    replica->timeouts.settled_term = term;
}

static bool hears_quorum(const struct lq_replica *replica, uint64_t within_ms)
{
    const struct lq_members *members = lq_replica_members(replica);
    size_t n = lq_members_is_voter(members, replica->options.node);
    for (size_t i = 0; i < replica->n_peers; i++) {
        const struct lq_peer *peer = &replica->peers[i];
        n += lq_members_is_voter(members, peer->node) &&
             replica->loop_ms < peer->received_loop + within_ms;
    }
    return n > lq_members_n_voters(members) / 2;
}

/* libraft's timeout is extended only once it is due, because it also paces snapshots and transfers.
 * Closed links get no extension, since no delayed response arrives on them. */
static void limit_leadership(struct lq_replica *replica)
{
    uint64_t timeout_ms = lq_timeouts_election_ms(replica);
    bool is_leading = replica->lead.is_leading;
    lq_engine_set_suspended(replica->engine, is_leading && !hears_quorum(replica, timeout_ms));
    if (is_leading && replica->now_ms >= lq_engine_contact_ms(replica->engine) + timeout_ms &&
        lq_peers_has_quorum(replica, lq_replica_members(replica))) {
        timeout_ms = lq_later(timeout_ms,
                              bounded(replica, STEP_DOWN_TIMEOUTS * replica->options.election_ms));
    }
    lq_engine_set_quorum_timeout(replica->engine, (uint32_t)timeout_ms);
}

/* A sample of the round-trip time includes up to one ping interval of waiting. */
uint64_t lq_timeouts_network_ms(uint64_t rtt_ms)
{
    return RTTS_PER_TIMEOUT * (lq_later(rtt_ms, LQ_PING_MS) - LQ_PING_MS);
}

/* The contact timeout follows only the usual round-trip time, so that a brief delay slows no
 * failover. The commit timeout must grow before a jump in latency makes the node not ready. */
void lq_timeouts_iterate(struct lq_replica *replica)
{
    struct lq_timeouts *timeouts = &replica->timeouts;
    uint64_t usual_ms = lq_peer_rtt_usual_commit_ms(replica);
    uint64_t current_ms = lq_later(usual_ms, lq_peer_rtt_commit_ms(replica));
    if (lq_raftlog_term_of(&replica->log, lq_engine_commit(replica->engine)) == replica->term) {
        timeouts->settled_term = replica->term;
    }
    timeouts->contact_ms = bounded(replica, lq_timeouts_network_ms(usual_ms));
    measure_quorum(replica);
    timeouts->commit_ms = bounded(replica, lq_timeouts_network_ms(current_ms) +
                                               SYNCS_PER_TIMEOUT * timeouts->expected_sync_ms);
    timeouts->extra_until_ms =
        lq_later(timeouts->extra_until_ms,
                 replica->now_ms + timeouts->commit_ms - replica->options.election_ms);
    limit_leadership(replica);
}
