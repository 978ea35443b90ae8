/* Applies committed entries to the lock table in log order, identically on every node. Each node
 * passes the outcomes of the commands that it submitted to its own proposer. The leader also sends
 * each other node the outcomes of that node's commands. */
#include "lq_check.h"
#include "lq_repair_advice.h"
#include "lq_replica_impl.h"

#include <inttypes.h>

/* ---- Digests: voters periodically compare their state. */

static struct lq_node_digests *digests_of(struct lq_replica *replica, uint32_t node)
{
    for (size_t i = 0; i < replica->n_digests; i++) {
        if (replica->digests[i].node == node) {
            return &replica->digests[i];
        }
    }
    if (replica->n_digests == LQ_MEMBERS_MAX) {
        /* A full array must include nodes that are no longer members, so clear it. */
        replica->n_digests = 0;
    }
    replica->digests[replica->n_digests] = (struct lq_node_digests){.node = node};
    return &replica->digests[replica->n_digests++];
}

static struct lq_digest_at *digest_slot(struct lq_node_digests *seen, uint64_t index)
{
    return &seen->kept[index / LQ_DIGEST_STEP % LQ_DIGESTS_KEPT];
}

/* Stops this node if its digest at `index` differs from a digest that a quorum agrees on. */
static void compare_digests(struct lq_replica *replica, uint64_t index)
{
    const struct lq_members *members = &replica->replay.members;
    struct lq_digest_at mine = *digest_slot(digests_of(replica, replica->options.node), index);
    size_t n_needed = lq_members_n_voters(members) / 2 + 1;
    for (size_t i = 0; i < members->n && mine.index == index; i++) {
        struct lq_digest_at theirs =
            *digest_slot(digests_of(replica, members->items[i].node), index);
        size_t n_agree = 0;
        if (theirs.index != index || theirs.digest == mine.digest) {
            continue;
        }
        for (size_t k = 0; k < members->n; k++) {
            struct lq_digest_at other =
                *digest_slot(digests_of(replica, members->items[k].node), index);
            n_agree += members->items[k].role == LQ_ROLE_VOTER && other.index == index &&
                       other.digest == theirs.digest;
        }
        if (n_agree >= n_needed) {
            lq_replica_stop(replica,
                            "the state of this node at log index %" PRIu64 " differs from that of "
                            "a majority: its memory or disk is damaged, or another node was put "
                            "back to an old copy of its disk. " LQ_ADVICE_REPAIR,
                            index);
        }
    }
}

void lq_apply_digest(struct lq_replica *replica, uint32_t node, uint64_t index, uint64_t digest)
{
    if (index % LQ_DIGEST_STEP == 0 && lq_members_find(&replica->replay.members, node) != NULL) {
        *digest_slot(digests_of(replica, node), index) = (struct lq_digest_at){index, digest};
        compare_digests(replica, index);
    }
}

static void broadcast_digest(struct lq_replica *replica)
{
    struct lq_message message = {.kind = LQ_MESSAGE_DIGEST,
                                 .index = replica->applied,
                                 .digest = lq_table_digest(replica->table)};
    lq_apply_digest(replica, replica->options.node, message.index, message.digest);
    for (size_t i = 0; i < replica->n_peers; i++) {
        lq_peer_send(replica, &replica->peers[i], &message, NULL, NULL, false);
    }
}

/* ---- Delivering the outcomes of applied commands. */

static void route(struct lq_replica *replica, const struct lq_outcome *outcome)
{
    const struct lq_proposer *proposer = &replica->proposer;
    if (outcome->seq == 0) {
        return; /* a control command comes from the leader, so no client awaits its outcome */
    }
    if (outcome->origin.node == proposer->id.node &&
        outcome->origin.incarnation == proposer->id.incarnation) {
        lq_proposer_outcome(replica, outcome);
    } else if (replica->lead.is_leading) {
        lq_lead_queue_outcome(replica, outcome);
    }
}

/* Schedules a message that tells the submitting node how far its commands have been applied. The
 * leader does this for every command, even an acquire that only joined a wait queue. */
static void record_progress(struct lq_replica *replica, const struct lq_command *command)
{
    struct lq_peer *peer;
    bool owes_progress = replica->lead.is_leading && lq_command_is_from_origin(command->type) &&
                         command->origin.node != replica->options.node;
    if (owes_progress && (peer = lq_peer_find(replica, command->origin.node)) != NULL) {
        peer->has_progress = true;
    }
}

static void on_command(void *context, const struct lq_stamp *stamp,
                       const struct lq_command *command, const struct lq_outcomes *outcomes)
{
    struct lq_replica *replica = context;
    if (replica->on_applied != NULL) {
        replica->on_applied(replica->on_applied_context, replica->applied, stamp, command,
                            outcomes->items, outcomes->count);
    }
    record_progress(replica, command);
    for (size_t i = 0; i < outcomes->count; i++) {
        route(replica, &outcomes->items[i]);
    }
    replica->n_commands += 1 + (uint64_t)command->list_len / LQ_ITERATION_LIST_BYTES;
}

void lq_apply_begin(struct lq_replica *replica)
{
    const struct lq_durable_snapshot *newest = &replica->snapshots.newest;
    lq_replay_done(&replica->replay);
    lq_replay_init(&replica->replay, replica->table, &newest->members, newest->members_index);
    replica->replay.on_command = on_command;
    replica->replay.context = replica;
}

static void attach_monitor(struct lq_replica *replica, struct lq_gap gap)
{
    if (replica->monitor != NULL) {
        replica->monitor->index = replica->applied;
        lq_monitor_attach(replica->monitor, replica->table, gap);
    }
}

void lq_replica_monitor(struct lq_replica *replica, struct lq_monitor *monitor)
{
    replica->monitor = monitor;
    attach_monitor(replica, (struct lq_gap){.kind = LQ_GAP_START,
                                            .index = lq_raftlog_last(&replica->log).index,
                                            .time_ms = lq_replica_cluster_ms(replica)});
}

/* ---- Applying membership changes. */

static void remember_members(struct lq_replica *replica)
{
    const struct lq_members *members = &replica->replay.members;
    for (size_t i = 0; i < members->n; i++) {
        struct lq_peer *peer = lq_peer_find(replica, members->items[i].node);
        if (peer != NULL) {
            peer->was_member = true;
        }
    }
}

static void report_members(struct lq_replica *replica, bool was_member)
{
    const struct lq_replay *replay = &replica->replay;
    lq_effects_log_event(&replica->effects, LQ_NOTE_MEMBERS, replay->members_index, 0);
    if (was_member && lq_members_find(&replay->members, replica->options.node) == NULL) {
        replica->removed_ms = replica->now_ms;
    }
}

void lq_apply_install(struct lq_replica *replica)
{
    bool was_member = lq_members_find(&replica->replay.members, replica->options.node) != NULL;
    remember_members(replica);
    lq_apply_begin(replica);
    lq_revocation_log_rebuild(replica);
    attach_monitor(replica, (struct lq_gap){.kind = LQ_GAP_SNAPSHOT,
                                            .index = replica->applied,
                                            .time_ms = lq_table_counts(replica->table).time_ms});
    report_members(replica, was_member);
}

/* ---- Applying log entries. */

static void apply_entry(struct lq_replica *replica)
{
    uint64_t index = replica->applied + 1;
    const struct lq_raftlog_entry *entry = lq_raftlog_at(&replica->log, index);
    bool was_member = lq_members_find(&replica->replay.members, replica->options.node) != NULL;
    uint64_t extra_work = lq_table_extra_work(replica->table);
    uint8_t level = lq_table_level(replica->table);
    enum lq_replay_fault fault;
    LQ_CHECK(entry != NULL);
    if (entry->type == LQ_ENTRY_MEMBERS) {
        remember_members(replica);
        lq_replacement_record_removals(replica, entry->bytes, entry->len);
    }
    if (entry->term != replica->applied_term) {
        replica->applied_term = entry->term;
        replica->applied_term_ms = lq_table_counts(replica->table).time_ms + 1;
    }
    replica->applied = index;
    replica->applied_bytes += entry->len;
    if (replica->monitor != NULL) {
        replica->monitor->index = index;
    }
    fault = lq_replay_entry(&replica->replay, index, entry);
    replica->n_commands += lq_table_extra_work(replica->table) - extra_work;
    if (fault != LQ_REPLAY_OK) {
        lq_replica_stop(replica,
                        "log entry %" PRIu64 " is committed but %s: the memory of this "
                        "node or of the leader that made it is damaged",
                        index, lq_replay_fault_text(fault));
        return;
    }
    if (lq_table_level(replica->table) > level) {
        lq_levels_applied(replica);
    }
    if (entry->type == LQ_ENTRY_LEVEL) {
        lq_lead_restart_pace(replica); /* the jump of the token counter is not a debt */
    } else if (entry->type == LQ_ENTRY_REVOCATION) {
        lq_revocation_log_applied(replica);
    }
    if (replica->replay.members_index == index) {
        lq_engine_configured(replica->engine, index, &replica->replay.members);
        report_members(replica, was_member);
    }
    if (replica->on_applied != NULL) {
        replica->on_applied(replica->on_applied_context, index, NULL, NULL, NULL, 0);
    }
    lq_proposer_check_origin(replica);
    lq_lead_applied(replica);
    if (index % LQ_DIGEST_STEP == 0) {
        broadcast_digest(replica);
    }
}

/* Returns whether applying must pause until more entries are durable on this node. This happens
 * only while a snapshot is overdue. The snapshot will cover every applied entry, so those entries
 * must be on disk first. */
static bool must_wait_for_disk(const struct lq_replica *replica)
{
    return lq_snapshotter_is_overdue(replica) &&
           replica->applied >= lq_engine_last_stored(replica->engine);
}

bool lq_apply_has_more(const struct lq_replica *replica)
{
    return !lq_engine_is_installing(replica->engine) &&
           replica->applied < lq_engine_commit(replica->engine);
}

bool lq_apply_is_ready(const struct lq_replica *replica)
{
    return lq_apply_has_more(replica) && replica->stop == NULL && !must_wait_for_disk(replica);
}

/* Applies committed entries, and then handles any change of this node's role.
 *
 * The order matters because one entry may be a membership change that ends this node's leadership.
 * The entries after that change were still committed while this node was the leader. Computing the
 * age of their outcomes requires the leader's clock. */
void lq_apply(struct lq_replica *replica)
{
    while (lq_apply_is_ready(replica) && replica->n_commands < replica->n_commands_limit &&
           replica->applied < replica->applied_limit) {
        apply_entry(replica);
    }
    lq_replica_watch_role(replica);
}

void lq_apply_reset_budget(struct lq_replica *replica)
{
    replica->n_commands_limit = replica->n_commands + LQ_ITERATION_COMMANDS;
    replica->applied_limit = replica->applied + LQ_ITERATION_COMMANDS;
}
