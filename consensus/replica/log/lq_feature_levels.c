/* Tracks the feature level of this node's log and the levels that members support, and raises the
 * cluster's level. The level is raised at an operator's request, or by the first leader of a new
 * cluster. protocol/lq_feature_level.h defines the levels.
 *
 * A new cluster starts at level 1. Its first leader appends a log entry that raises the level.
 * Until then no node may submit commands, so no lock is granted before that entry. The entry also
 * advances the fencing token counter to the wall clock time. A re-created cluster therefore issues
 * higher tokens than its predecessor.
 *
 * The first leader needs two things for that entry:
 * - It must know which levels every initial member supports. This can take a moment, because
 *   a peer's first HELLO may use the format of an earlier release.
 * - The wall clock must be plausible. A clock may be set only shortly after the machine boots.
 * The leader waits briefly for both, and then proceeds even if they are missing. */
#include "lq_check.h"
#include "lq_feature_level.h"
#include "lq_replica_impl.h"

/* How long the first leader of a new cluster waits for all members to support the highest feature
 * level.
 * - UNKNOWN_MS applies if a member has not connected. It gives that member time to restart.
 * - RELEASE_MS applies if a member appears to run an earlier release. It leaves time to check that
 *   member's version again. */
#define UNKNOWN_MS 3000
#define RELEASE_MS 1000

/* ---- The feature level of the log, including entries that are not applied yet. */

uint8_t lq_levels_in_log(const struct lq_replica *replica)
{
    uint8_t active = lq_table_level(replica->table);
    return replica->levels.logged > active ? replica->levels.logged : active;
}

/* Updates the log's feature level after entries were written from index `first` on. They may have
 * overwritten the entry that raised the level. In that case all unapplied entries are scanned
 * again. Applied entries are never overwritten. */
void lq_levels_logged(struct lq_replica *replica, uint64_t first)
{
    struct lq_levels *levels = &replica->levels;
    uint64_t last = lq_raftlog_last(&replica->log).index;
    if (first <= levels->logged_at) {
        levels->logged = 0;
        levels->logged_at = 0;
        first = replica->applied + 1;
    }
    for (uint64_t index = first; index <= last; index++) {
        const struct lq_raftlog_entry *entry = lq_raftlog_at(&replica->log, index);
        struct lq_level_entry level;
        if (entry->type == LQ_ENTRY_LEVEL) {
            LQ_CHECK(lq_level_decode(entry->bytes, entry->len, &level));
            levels->logged = level.level;
            levels->logged_at = index;
        }
    }
}

void lq_levels_applied(struct lq_replica *replica)
{
    uint64_t quarantine_ms = lq_table_instance(replica->table)->quarantine_ms;
    lq_effects_log_event(&replica->effects, LQ_NOTE_LEVEL, lq_table_level(replica->table),
                         lq_table_counts(replica->table).last_token);
    if (lq_table_level(replica->table) >= LQ_LEVEL_QUARANTINE &&
        lq_levels_is_cluster_unused(replica) && quarantine_ms < replica->options.quarantine_ms) {
        lq_effects_log_event(&replica->effects, LQ_NOTE_QUARANTINE_SHORT, quarantine_ms, 0);
    }
}

/* ---- Levels that members support. */

enum lq_level_blocker lq_replica_level_blocker(struct lq_replica *replica, uint32_t node,
                                               uint8_t level)
{
    const struct lq_peer *peer = lq_peer_find(replica, node);
    if (node == replica->options.node) {
        return replica->options.level_max >= level ? LQ_BLOCKER_NONE : LQ_BLOCKER_OLD_RELEASE;
    }
    if (peer == NULL || peer->level == 0) {
        return LQ_BLOCKER_NO_CONTACT;
    }
    if (peer->level < level) {
        return LQ_BLOCKER_OLD_RELEASE;
    }
    return peer->is_linked ? LQ_BLOCKER_NONE : LQ_BLOCKER_LINK_DOWN;
}

static bool all_support(struct lq_replica *replica, uint8_t level)
{
    const struct lq_members *members = lq_replica_members(replica);
    for (size_t i = 0; i < members->n; i++) {
        if (lq_replica_level_blocker(replica, members->items[i].node, level) != LQ_BLOCKER_NONE) {
            return false;
        }
    }
    return true;
}

/* ---- Raising the level. */

bool lq_levels_is_cluster_unused(const struct lq_replica *replica)
{
    struct lq_origin_state origin;
    return !lq_table_next_origin(replica->table, 0, &origin);
}

uint64_t lq_levels_instance(const struct lq_replica *replica)
{
    if (lq_table_level(replica->table) >= LQ_LEVEL_INSTANCE) {
        return lq_table_instance(replica->table)->id;
    }
    return lq_levels_is_cluster_unused(replica) ? 0 : replica->options.cluster;
}

void lq_replica_set_wall_clock(struct lq_replica *replica, uint64_t wall_us)
{
    replica->levels.wall_us = wall_us;
}

/* Builds the log entry that raises the feature level. The entry also sets the cluster instance ID,
 * which clients use to tell clusters apart. A cluster that has already served clients keeps the ID
 * that they have seen. */
static struct lq_level_entry entry_for(struct lq_replica *replica, uint8_t level, uint64_t token)
{
    const struct lq_replica_options *options = &replica->options;
    /* Cluster time comes from peers, and an entry with too high a time could not be decoded. */
    uint64_t time_ms = lq_earlier(lq_replica_next_stamp(replica), LQ_LEVEL_TIME_MAX_MS);
    struct lq_level_entry entry = {.level = level,
                                   .token = token,
                                   .instance = options->cluster,
                                   .max_lease_ms = options->limits.lease_ms,
                                   .time_ms = time_ms};
    if (lq_levels_is_cluster_unused(replica)) {
        entry.instance =
            options->instance != 0 ? options->instance : lq_replica_random(replica, 1, UINT64_MAX);
        entry.quarantine_ms = options->quarantine_ms;
    }
    return entry;
}

/* Gets the token for an entry that raises the level to `level`. Below the level of the token floor,
 * peers may not report their clocks. Returns false if the leader must wait for their reports. */
static bool read_token(struct lq_replica *replica, uint8_t level, uint64_t *ret_token)
{
    if (level >= LQ_LEVEL_TOKEN_FLOOR) {
        return lq_token_floor_read(replica, ret_token);
    }
    *ret_token = lq_level_token(replica->levels.wall_us);
    return true;
}

static bool append(struct lq_replica *replica, uint8_t level, uint64_t token)
{
    struct lq_level_entry entry = entry_for(replica, level, token);
    struct lq_buffer bytes;
    bool is_accepted;
    lq_buffer_init(&bytes);
    lq_level_put(&bytes, &entry);
    is_accepted = lq_engine_submit(replica->engine, LQ_ENTRY_LEVEL, bytes.bytes, bytes.len);
    lq_buffer_done(&bytes);
    if (is_accepted && entry.token == 0) {
        lq_effects_log_event(&replica->effects, LQ_NOTE_BAD_WALL_CLOCK, replica->levels.wall_us, 0);
    }
    return is_accepted;
}

bool lq_levels_advance_tokens(struct lq_replica *replica, uint64_t token)
{
    return !lq_change_stops_proposals(replica) && append(replica, lq_levels_in_log(replica), token);
}

enum lq_change_result lq_replica_raise_level(struct lq_replica *replica)
{
    uint8_t level = replica->options.level_max;
    uint64_t token;
    if (!replica->lead.is_leading || replica->stop != NULL) {
        return LQ_CHANGE_NOT_LEADER;
    }
    if (lq_levels_in_log(replica) == level) {
        return lq_table_level(replica->table) == level ? LQ_CHANGE_DONE : LQ_CHANGE_STARTED;
    }
    if (!all_support(replica, level)) {
        return LQ_CHANGE_INVALID;
    }
    if (!replica->lead.is_ready || !read_token(replica, level, &token)) {
        return LQ_CHANGE_BUSY;
    }
    return append(replica, level, token) ? LQ_CHANGE_STARTED : LQ_CHANGE_BUSY;
}

/* ---- New clusters. */

bool lq_levels_is_initial_raise_pending(const struct lq_replica *replica)
{
    return replica->options.level_max >= LQ_LEVEL_RAISE &&
           lq_levels_in_log(replica) == LQ_LEVEL_BASE && !replica->levels.is_settled &&
           lq_levels_is_cluster_unused(replica);
}

/* Finds the first member that is not known to support feature level `level`. Stores its id in
 * `ret_node` and returns the reason, or returns LQ_BLOCKER_NONE if there is no such member.
 *
 * A member that is down counts as supporting the level if it did so when it was last connected. In
 * a cluster created with `loquet cluster init`, all members count as supporting levels up to 3,
 * because that command requires level 3 of all initial members. */
static enum lq_level_blocker first_blocker(struct lq_replica *replica, uint8_t level,
                                           uint32_t *ret_node)
{
    const struct lq_members *members = lq_replica_members(replica);
    if (replica->creation.is_initialized && level <= LQ_LEVEL_CLUSTER_INIT) {
        return LQ_BLOCKER_NONE;
    }
    for (size_t i = 0; i < members->n; i++) {
        enum lq_level_blocker blocker =
            lq_replica_level_blocker(replica, members->items[i].node, level);
        if (blocker == LQ_BLOCKER_OLD_RELEASE || blocker == LQ_BLOCKER_NO_CONTACT) {
            *ret_node = members->items[i].node;
            return blocker;
        }
    }
    return LQ_BLOCKER_NONE;
}

static uint8_t highest_supported(struct lq_replica *replica)
{
    uint8_t level = LQ_LEVEL_RAISE;
    uint32_t node;
    while (level < replica->options.level_max &&
           first_blocker(replica, level + 1, &node) == LQ_BLOCKER_NONE) {
        level++;
    }
    return level;
}

static uint64_t patience_ms(enum lq_level_blocker blocker)
{
    return blocker == LQ_BLOCKER_OLD_RELEASE ? RELEASE_MS : UNKNOWN_MS;
}

/* Raises the feature level of a new cluster once its members and the wall clock are ready, or the
 * wait for them has timed out. The timeout needs no timer. During the wait, this node repeatedly
 * asks for permission to submit commands, and each retry wakes the event loop. */
void lq_levels_iterate(struct lq_replica *replica)
{
    struct lq_levels *levels = &replica->levels;
    enum lq_level_blocker blocker;
    uint32_t node = 0;
    uint64_t waited_ms;
    if (!replica->lead.is_ready || !lq_levels_is_initial_raise_pending(replica)) {
        levels->wait_since_ms = 0;
        return;
    }
    levels->wait_since_ms = levels->wait_since_ms == 0 ? replica->now_ms : levels->wait_since_ms;
    waited_ms = replica->now_ms - levels->wait_since_ms;
    blocker = first_blocker(replica, replica->options.level_max, &node);
    if (blocker != LQ_BLOCKER_NONE && waited_ms < patience_ms(blocker)) {
        return;
    }
    blocker = first_blocker(replica, LQ_LEVEL_RAISE, &node);
    if (blocker == LQ_BLOCKER_NONE) {
        uint8_t level = highest_supported(replica);
        uint64_t token;
        bool can_raise =
            read_token(replica, level, &token) && (token > 0 || waited_ms >= UNKNOWN_MS);
        if (can_raise) {
            (void)append(replica, level, token);
        }
    } else if (waited_ms >= patience_ms(blocker)) {
        levels->is_settled = true;
        lq_effects_log_event(&replica->effects, LQ_NOTE_LEVEL_NOT_RAISED, node, blocker);
    }
}
