/* Membership changes. They run one at a time, and each is idempotent. */
#include "lq_check.h"
#include "lq_drop_budget.h"
#include "lq_repair_advice.h"
#include "lq_replica_impl.h"

/* A removed node stays up this long, so that a removed leader can still tell the others that the
 * change is committed. */
#define REMOVED_MS 500

/* Makes the configuration that was just proposed a barrier if it removes a node with many waiters
 * (lq_drop_budget.h). */
static void set_barrier(struct lq_replica *replica, const struct lq_members *members)
{
    struct lq_origin_state origin = {0};
    while (lq_table_next_origin(replica->table, origin.id.node, &origin)) {
        if (lq_members_find(members, origin.id.node) == NULL &&
            lq_drop_budget_needs_barrier(replica, origin.id.node)) {
            replica->lead.barrier_index = lq_raftlog_last(&replica->log).index;
        }
    }
}

static bool submit(struct lq_replica *replica, const struct lq_members *members)
{
    struct lq_buffer bytes;
    bool is_accepted;
    lq_buffer_init(&bytes);
    lq_members_encode(members, &bytes);
    is_accepted = lq_engine_submit(replica->engine, LQ_ENTRY_MEMBERS, bytes.bytes, bytes.len);
    lq_buffer_done(&bytes);
    if (is_accepted) {
        set_barrier(replica, members);
    }
    return is_accepted;
}

static bool is_busy(const struct lq_replica *replica)
{
    return !lq_engine_can_change(replica->engine) || replica->promoting != 0 ||
           replica->removal.node != 0 || replica->transfer_to != 0;
}

/* Returns STARTED if `members` may be proposed as the new configuration. No other change may be in
 * progress, and there are two more conditions.
 *
 * First, a quorum of the new voters must be healthy. Otherwise the change cannot commit, and the cluster
 * may even be left without a leader until the nodes that are down return. The current leader could
 * not be reelected without that quorum. The removed or demoted node could not win an election
 * either, because its log lacks the new configuration.
 *
 * Second, if only one voter remains, it must be the current leader. Any other node would become
 * leader without an election, in a term that already had a leader. */
static enum lq_change_result check_list(struct lq_replica *replica,
                                        const struct lq_members *members)
{
    size_t n_voters = lq_members_n_voters(members);
    bool leaves_other_sole_voter =
        n_voters == 1 && !lq_members_is_voter(members, replica->options.node);
    if (n_voters == 0 || leaves_other_sole_voter) {
        return LQ_CHANGE_INVALID;
    }
    return is_busy(replica) || !lq_health_has_quorum(replica, members) ? LQ_CHANGE_BUSY
                                                                       : LQ_CHANGE_STARTED;
}

static enum lq_change_result change_list(struct lq_replica *replica,
                                         const struct lq_members *members)
{
    enum lq_change_result result = check_list(replica, members);
    return result == LQ_CHANGE_STARTED && !submit(replica, members) ? LQ_CHANGE_BUSY : result;
}

bool lq_change_add_standby(const struct lq_replica *replica, struct lq_members *members,
                           uint32_t node, const char *address)
{
    struct lq_origin_state origin;
    return !lq_table_origin(replica->table, node, &origin) &&
           lq_members_add(members, node, address, LQ_ROLE_STANDBY);
}

static enum lq_change_result add(struct lq_replica *replica, uint32_t node, const char *address)
{
    struct lq_members members = *lq_engine_members(replica->engine);
    const struct lq_member *present = lq_members_find(&members, node);
    if (present != NULL) {
        return address != NULL && strcmp(present->address, address) == 0 ? LQ_CHANGE_DONE
                                                                         : LQ_CHANGE_INVALID;
    }
    if (address == NULL || !lq_change_add_standby(replica, &members, node, address)) {
        return LQ_CHANGE_INVALID;
    }
    return change_list(replica, &members);
}

/* Returns whether the running process of `node` has registered in the Raft log, with an ORIGIN_OPEN
 * command. If so, the node is up, and the cluster knows which run of the node this is (its boot
 * number). */
static bool has_origin(struct lq_replica *replica, uint32_t node)
{
    const struct lq_peer *peer = lq_peer_find(replica, node);
    struct lq_origin_state origin;
    return peer != NULL && lq_table_origin(replica->table, node, &origin) && origin.is_open &&
           origin.id.incarnation >> 32 == peer->boot;
}

static enum lq_change_result promote(struct lq_replica *replica, uint32_t node)
{
    const struct lq_member *member = lq_members_find(lq_engine_members(replica->engine), node);
    if (member == NULL) {
        return LQ_CHANGE_INVALID;
    }
    if (member->role == LQ_ROLE_VOTER) {
        return LQ_CHANGE_DONE;
    }
    if (replica->promoting == node) {
        return LQ_CHANGE_STARTED;
    }
    if (is_busy(replica)) {
        return LQ_CHANGE_BUSY;
    }
    if (!has_origin(replica, node)) {
        return LQ_CHANGE_BUSY; /* the node has not yet registered its running process in the log */
    }
    replica->promoting = node;
    replica->is_catching_up = false;
    return LQ_CHANGE_STARTED;
}

/* Returns the members after `node` is demoted or removed. */
static struct lq_members members_after(const struct lq_replica *replica, enum lq_change_kind kind,
                                       uint32_t node)
{
    struct lq_members members = *lq_engine_members(replica->engine);
    if (kind == LQ_CHANGE_DEMOTE) {
        (void)lq_members_set_role(&members, node, LQ_ROLE_STANDBY);
    } else {
        (void)lq_members_remove(&members, node);
    }
    return members;
}

/* Without a healthy voter, the quorum may need one that has failed unnoticed: only a write reveals a
 * hung or full disk. The change therefore waits until a quorum of the others has stored a new entry.
 * An unhealthy voter leaves at once, which may be what ends an outage. */
static enum lq_change_result remove_voter(struct lq_replica *replica, enum lq_change_kind kind,
                                          uint32_t node)
{
    const struct lq_members members = members_after(replica, kind, node);
    enum lq_change_result result;
    if (replica->removal.node == node && replica->removal.kind == kind) {
        return LQ_CHANGE_STARTED;
    }
    if (!lq_health_is_member_good(replica, node)) {
        return change_list(replica, &members);
    }
    result = check_list(replica, &members);
    if (result == LQ_CHANGE_STARTED) {
        replica->removal = (struct lq_voter_removal){
            .node = node, .kind = kind, .index = lq_raftlog_last(&replica->log).index + 1};
    }
    return result;
}

static enum lq_change_result demote(struct lq_replica *replica, uint32_t node)
{
    const struct lq_member *member = lq_members_find(lq_engine_members(replica->engine), node);
    if (member == NULL) {
        return LQ_CHANGE_INVALID;
    }
    return member->role == LQ_ROLE_VOTER ? remove_voter(replica, LQ_CHANGE_DEMOTE, node)
                                         : LQ_CHANGE_DONE;
}

static enum lq_change_result remove_member(struct lq_replica *replica, uint32_t node)
{
    struct lq_members members = *lq_engine_members(replica->engine);
    if (replica->replacement.new_node == node) {
        replica->replacement.new_node = 0; /* removing the new node cancels the replacement */
    }
    if (lq_members_is_voter(&members, node)) {
        return remove_voter(replica, LQ_CHANGE_REMOVE, node);
    }
    return lq_members_remove(&members, node) ? change_list(replica, &members) : LQ_CHANGE_DONE;
}

/* Raft counts votes and acknowledgements by node id, so an address change alters no quorum. */
static enum lq_change_result update(struct lq_replica *replica, uint32_t node, const char *address)
{
    struct lq_members members = *lq_engine_members(replica->engine);
    const struct lq_member *member = lq_members_find(&members, node);
    if (member == NULL || address == NULL) {
        return LQ_CHANGE_INVALID;
    }
    if (strcmp(member->address, address) == 0) {
        return LQ_CHANGE_DONE;
    }
    return lq_members_set_address(&members, node, address) ? change_list(replica, &members)
                                                           : LQ_CHANGE_INVALID;
}

/* Returns `result`, but changes DONE to STARTED while the current configuration is uncommitted. An
 * uncommitted configuration may never reach a quorum, and the next leader may have a different one.
 */
static enum lq_change_result when_committed(const struct lq_replica *replica,
                                            enum lq_change_result result)
{
    return result == LQ_CHANGE_DONE && !lq_engine_are_members_committed(replica->engine)
               ? LQ_CHANGE_STARTED
               : result;
}

enum lq_change_result lq_replica_change(struct lq_replica *replica, enum lq_change_kind kind,
                                        uint32_t node, const char *address)
{
    if (!replica->lead.is_leading || replica->stop != NULL) {
        return kind == LQ_CHANGE_REMOVE && lq_replica_was_removed(replica, node)
                   ? LQ_CHANGE_DONE_ELSEWHERE
                   : LQ_CHANGE_NOT_LEADER;
    }
    if (!replica->lead.is_ready) {
        return LQ_CHANGE_BUSY; /* a new leader must first commit an entry of its own term */
    }
    switch (kind) {
    case LQ_CHANGE_ADD:
        return when_committed(replica, add(replica, node, address));
    case LQ_CHANGE_PROMOTE:
        return when_committed(replica, promote(replica, node));
    case LQ_CHANGE_DEMOTE:
        return when_committed(replica, demote(replica, node));
    case LQ_CHANGE_REMOVE:
        return when_committed(replica, remove_member(replica, node));
    case LQ_CHANGE_TRANSFER:
        return lq_leadership_transfer(replica, node);
    case LQ_CHANGE_UPDATE:
        return when_committed(replica, update(replica, node, address));
    }
    return LQ_CHANGE_INVALID;
}

/* ---- Advancing the changes in progress, once per event loop iteration. */

static void fail(struct lq_replica *replica, uint32_t node, enum lq_change_kind kind)
{
    lq_effects_log_event(&replica->effects, LQ_NOTE_CHANGE_FAILED, node, (uint64_t)kind);
}

static void continue_promotion(struct lq_replica *replica)
{
    struct lq_members members = *lq_engine_members(replica->engine);
    uint32_t node = replica->promoting;
    if (!replica->is_catching_up) {
        if (lq_engine_can_change(replica->engine)) {
            replica->is_catching_up = true;
            lq_engine_catch_up(replica->engine, node);
            /* Append an empty entry, because libraft checks whether the node has caught up only
             * when a new entry is acknowledged. */
            lq_lead_propose_empty(replica);
        }
        return;
    }
    switch (lq_engine_catch_up_state(replica->engine, node)) {
    case LQ_CATCH_UP_RUNNING:
        return;
    case LQ_CATCH_UP_FINISHED:
        replica->promoting = 0;
        if (!lq_members_set_role(&members, node, LQ_ROLE_VOTER) ||
            change_list(replica, &members) != LQ_CHANGE_STARTED) {
            fail(replica, node, LQ_CHANGE_PROMOTE);
        }
        return;
    case LQ_CATCH_UP_ABORTED:
    case LQ_CATCH_UP_NONE:
        replica->promoting = 0;
        fail(replica, node, LQ_CHANGE_PROMOTE);
        return;
    }
}

static bool has_quorum_stored(const struct lq_replica *replica, const struct lq_members *members,
                              uint64_t index)
{
    size_t n = 0;
    for (size_t i = 0; i < members->n; i++) {
        uint32_t node = members->items[i].node;
        uint64_t stored = node == replica->options.node ? lq_engine_last_stored(replica->engine)
                                                        : lq_engine_match(replica->engine, node);
        n += members->items[i].role == LQ_ROLE_VOTER && stored >= index;
    }
    return n > lq_members_n_voters(members) / 2;
}

/* Needs no deadline: a voter that does not store the entry soon stops being healthy. */
static void continue_removal(struct lq_replica *replica)
{
    const struct lq_voter_removal removal = replica->removal;
    const struct lq_members members = members_after(replica, removal.kind, removal.node);
    if (lq_raftlog_last(&replica->log).index < removal.index) {
        lq_lead_propose_empty(replica);
    }
    if (lq_health_has_quorum(replica, &members) &&
        !has_quorum_stored(replica, &members, removal.index)) {
        return;
    }
    replica->removal.node = 0;
    if (change_list(replica, &members) != LQ_CHANGE_STARTED) {
        fail(replica, removal.node, removal.kind);
    }
}

void lq_change_iterate(struct lq_replica *replica)
{
    if (replica->removed_ms != 0 && replica->now_ms >= replica->removed_ms + REMOVED_MS) {
        lq_replica_stop(
            replica, "this node was removed from the cluster (log index %llu); " LQ_ADVICE_REJOIN,
            (unsigned long long)replica->replay.members_index);
    }
    if (!replica->lead.is_leading) {
        return;
    }
    if (replica->lead.is_ready) {
        lq_replacement_iterate(replica);
    }
    if (replica->promoting != 0) {
        continue_promotion(replica);
    }
    if (replica->removal.node != 0) {
        continue_removal(replica);
    }
    lq_leadership_iterate(replica);
    lq_replica_watch_role(replica);
}

bool lq_change_stops_proposals(const struct lq_replica *replica)
{
    return replica->transfer_to != 0 || lq_engine_is_transferring(replica->engine) ||
           !lq_health_is_good(lq_health_own(replica)) ||
           lq_store_backlog(&replica->store) > LQ_PROPOSE_BYTES_MAX;
}

uint64_t lq_change_deadline(const struct lq_replica *replica)
{
    uint64_t deadline = replica->removed_ms != 0 ? replica->removed_ms + REMOVED_MS : LQ_NEVER;
    if (replica->transfer_to != 0) {
        deadline = lq_earlier(deadline, replica->transfer_until_ms);
    }
    if (replica->is_leaving && replica->now_ms < replica->leaving_until_ms) {
        deadline = lq_earlier(deadline, replica->leaving_until_ms);
    }
    return deadline;
}
