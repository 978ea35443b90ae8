/* The one definition of a healthy member, for status, warnings, metrics and the guard on membership
 * changes. A member is healthy if it responds and its durable log keeps up. A slow disk alone is no
 * fault, because all disks may be equally slow. */
#include "lq_check.h"
#include "lq_replica_impl.h"

const char *lq_health_name(enum lq_member_health health)
{
    switch (health) {
    case LQ_HEALTH_OK:
        return "ok";
    case LQ_HEALTH_SLOW_DISK:
        return "slow_disk";
    case LQ_HEALTH_BEHIND:
        return "behind";
    case LQ_HEALTH_HUNG_DISK:
        return "hung_disk";
    case LQ_HEALTH_FULL_DISK:
        return "full_disk";
    case LQ_HEALTH_UNREACHABLE:
        return "unreachable";
    }
    LQ_BUG("unknown health");
}

bool lq_health_is_responsive(const struct lq_replica *replica, const struct lq_peer *peer)
{
    /* The contact timeout follows the nearest quorum, and this peer may be farther away. */
    return peer != NULL && peer->is_linked && peer->echoed_ms != 0 &&
           replica->now_ms <
               peer->echoed_ms + replica->timeouts.contact_ms +
                   lq_later(LQ_PING_MS, lq_later(peer->rtt.ms, lq_rtt_usual_ms(&peer->rtt)));
}

static enum lq_member_health reported_health(const struct lq_report *report)
{
    if (report->is_full) {
        return LQ_HEALTH_FULL_DISK;
    }
    if (report->is_hung) {
        return LQ_HEALTH_HUNG_DISK;
    }
    if (report->is_behind) {
        return LQ_HEALTH_BEHIND;
    }
    return report->usual_sync_ms >= LQ_SYNC_SLOW_MS ? LQ_HEALTH_SLOW_DISK : LQ_HEALTH_OK;
}

enum lq_member_health lq_health_own(const struct lq_replica *replica)
{
    const struct lq_report own = lq_reports_own(replica);
    return reported_health(&own);
}

/* Returns whether this leader has waited too long for the peer to acknowledge anything. That shows a
 * hung disk before the peer reports it. */
static bool is_stalled(const struct lq_replica *replica, const struct lq_peer *peer)
{
    uint64_t limit_ms =
        LQ_STALLED_TIMEOUTS * replica->timeouts.commit_ms + 2 * peer->report.usual_sync_ms;
    return replica->lead.is_leading && replica->loop_ms >= peer->lag.moved_loop + limit_ms;
}

enum lq_member_health lq_health_peer(const struct lq_replica *replica, const struct lq_peer *peer)
{
    enum lq_member_health health;
    if (!lq_health_is_responsive(replica, peer)) {
        return LQ_HEALTH_UNREACHABLE;
    }
    health = reported_health(&peer->report);
    return lq_health_is_good(health) && is_stalled(replica, peer) ? LQ_HEALTH_BEHIND : health;
}

bool lq_health_is_member_good(struct lq_replica *replica, uint32_t node)
{
    const struct lq_peer *peer = lq_peer_find(replica, node);
    return lq_health_is_good(node == replica->options.node ? lq_health_own(replica)
                                                           : lq_health_peer(replica, peer));
}

bool lq_health_has_quorum(struct lq_replica *replica, const struct lq_members *members)
{
    size_t n_healthy = 0;
    for (size_t i = 0; i < members->n; i++) {
        n_healthy += members->items[i].role == LQ_ROLE_VOTER &&
                     lq_health_is_member_good(replica, members->items[i].node);
    }
    return n_healthy > lq_members_n_voters(members) / 2;
}

/* ---- Logging. */

void lq_health_iterate(struct lq_replica *replica)
{
    const struct lq_report own = lq_reports_own(replica);
    /* A disk must get well below the threshold to count as fast again, which keeps the log quiet. */
    bool is_slow =
        own.usual_sync_ms >= LQ_SYNC_SLOW_MS || (replica->logged_disk == LQ_HEALTH_SLOW_DISK &&
                                                 own.expected_sync_ms >= LQ_SYNC_SLOW_MS / 2);
    enum lq_member_health disk = own.is_hung ? LQ_HEALTH_HUNG_DISK
                                 : is_slow   ? LQ_HEALTH_SLOW_DISK
                                             : LQ_HEALTH_OK;
    if (disk != replica->logged_disk && !own.is_full) {
        replica->logged_disk = disk;
        lq_effects_log_event(&replica->effects, LQ_NOTE_DISK_SPEED, disk,
                             own.is_hung ? own.expected_sync_ms : own.usual_sync_ms);
    }
}

/* A pending write is timed on a clock that advances only while the event loop runs. */
uint64_t lq_health_deadline(const struct lq_replica *replica)
{
    return replica->sync_times.is_pending ? replica->now_ms + LQ_PING_MS : LQ_NEVER;
}
