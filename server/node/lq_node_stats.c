/* Cluster statistics for operators: leader history, commit latency, timeline and membership changes. */
#include "lq_clock.h"
#include "lq_log.h"
#include "lq_node_impl.h"

#include <string.h>

/* ---- Leader history. */

static void record_leader(struct lq_node *node, const struct lq_replica_status *status)
{
    struct lq_node_stats *record = &node->record;
    if (record->n_leaders > 0 &&
        record->leaders[(record->n_leaders - 1) % LQ_LEADER_HISTORY].leader == status->leader) {
        /* The leader has not changed, so record nothing, even if the term has changed. That happens
         * during a leadership transfer: a voter learns of the new term while it still reports the
         * old leader. */
        return;
    }
    record->leaders[record->n_leaders++ % LQ_LEADER_HISTORY] = (struct lq_leader_change){
        .from_ms = node->now_ms, .term = status->term, .leader = status->leader};
    if (status->leader != 0 && status->term != node->last_leader_term) {
        record->leader_changes += node->last_leader_term != 0;
        node->last_leader_term = status->term;
    }
}

/* ---- Commit latency. It is measured here because the replica's clock has only millisecond
 * resolution. All entries appended in one event loop iteration count as one sample. */

static void time_commits(struct lq_node *node, const struct lq_replica_status *status)
{
    struct lq_pending_commits *pending_commits = &node->pending_commits;
    if (status->role != LQ_REPLICA_LEADER) {
        pending_commits->first = pending_commits->end;
        pending_commits->last_index = status->last_index;
        return;
    }
    if (status->last_index > pending_commits->last_index &&
        pending_commits->end - pending_commits->first < LQ_PENDING_COMMITS_MAX) {
        pending_commits->items[pending_commits->end++ % LQ_PENDING_COMMITS_MAX] =
            (struct lq_pending_commit){.index = status->last_index, .created_us = lq_clock_us()};
    }
    pending_commits->last_index = status->last_index;
    for (; pending_commits->first < pending_commits->end; pending_commits->first++) {
        const struct lq_pending_commit *pending =
            &pending_commits->items[pending_commits->first % LQ_PENDING_COMMITS_MAX];
        if (pending->index > status->commit_index) {
            break;
        }
        lq_histogram_add(&node->record.commits, lq_clock_us() - pending->created_us);
    }
}

/* ---- The timeline. Only a ready node has a fresh reading of the leader's clock. */

static void compare_clocks(struct lq_node *node, const struct lq_replica_status *status)
{
    struct lq_timeline *timeline = &node->record.timeline;
    struct lq_timeline_now now = {.cluster_ms = status->cluster_ms, .own_ms = node->now_ms};
    if (!lq_timeline_extend(timeline, now, status->applied_ms) &&
        status->term_from_ms != LQ_NEVER && lq_replica_not_ready(node->replica) == NULL) {
        lq_timeline_begin(timeline, now, status->term_from_ms, status->applied_ms);
    }
}

void lq_node_stats_iterate(struct lq_node *node)
{
    struct lq_replica_status status = lq_replica_status(node->replica);
    record_leader(node, &status);
    time_commits(node, &status);
    compare_clocks(node, &status);
}

/* ---- Membership changes. */

static void log_member(const char *msg, const struct lq_member *member)
{
    lq_log(LQ_LOG_INFO, msg, LQ_NUMBER("member", member->node), LQ_TEXT("address", member->address),
           LQ_TEXT("role", lq_admin_member_role(member->role)));
}

void lq_node_record_members(struct lq_node *node, const struct lq_members *members)
{
    for (size_t i = 0; i < node->members.n; i++) {
        if (lq_members_find(members, node->members.items[i].node) == NULL) {
            log_member("a member left", &node->members.items[i]);
        }
    }
    for (size_t i = 0; i < members->n; i++) {
        const struct lq_member *member = &members->items[i];
        const struct lq_member *before = lq_members_find(&node->members, member->node);
        if (before == NULL) {
            log_member("a member joined", member);
        } else if (before->role != member->role) {
            log_member("a member has another role", member);
        } else if (strcmp(before->address, member->address) != 0) {
            log_member("a member has a new address", member);
        }
    }
    node->members = *members;
}
