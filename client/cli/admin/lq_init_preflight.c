#include "lq_init_preflight.h"

#include "lq_locks_parser.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define REPAIR                                                                                     \
    "Replace a node that lost its disk with loquet member replace; if most nodes are lost for "    \
    "good, follow docs/operate/disaster-recovery.md"
#define START_OVER "stop all nodes and empty their data directories"

__attribute__((format(printf, 3, 4))) static bool
set_verdict(struct lq_init_plan *plan, enum lq_init_verdict verdict, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(plan->why, sizeof plan->why, format, arguments);
    va_end(arguments);
    plan->verdict = verdict;
    return false;
}

static const json_t *creation_of(const struct lq_health_node *node)
{
    return json_object_get(node->json, "creation");
}

/* Returns true if an earlier init reached this node but was interrupted before the
 * cluster formed. */
static bool is_initialized(const struct lq_health_node *node)
{
    return lq_json_is_text(creation_of(node), "state", "forming") &&
           lq_json_is_true(creation_of(node), "initialized");
}

/* ---- No node may already belong to a cluster. */

static bool check_empty(const struct lq_health_node *node, struct lq_init_plan *plan)
{
    const struct lq_reply_status *status = &node->status;
    const char *existing = lq_json_text(creation_of(node), "existing_cluster");
    if (status->is_in_memory) {
        return set_verdict(
            plan, LQ_INIT_REFUSE,
            "%s is an in-memory server: configure node_id, peer, data_dir and initial_cluster",
            node->admin);
    }
    if (strcmp(status->role, "waiting") != 0) {
        return set_verdict(plan, LQ_INIT_REFUSE,
                           "node %" PRIu32 " at %s already belongs to cluster %s. Add new nodes "
                           "with loquet cluster join. " REPAIR,
                           status->node, node->admin, status->cluster_id);
    }
    if (lq_json_is_text(creation_of(node), "state", "forbidden")) {
        return set_verdict(
            plan, LQ_INIT_REFUSE,
            "cluster %s already exists, and node %" PRIu32 " at %s cannot join it, because "
            "it cannot prove that it has not lost its disk. Once the cluster has a leader, "
            "run loquet member replace %" PRIu32
            ". If most nodes cannot join, follow docs/operate/disaster-recovery.md",
            status->cluster_id, status->node, node->admin, status->node);
    }
    if (existing != NULL) {
        return set_verdict(plan, LQ_INIT_REFUSE,
                           "a running node of cluster %s is contacting node %" PRIu32
                           ". That cluster still has state. " REPAIR,
                           existing, status->node);
    }
    if (!is_initialized(node) && !lq_json_is_text(creation_of(node), "state", "awaits_init")) {
        return set_verdict(
            plan, LQ_INIT_REFUSE,
            "node %" PRIu32 " at %s was started with cluster_id, and is bound "
            "to cluster %s. Remove that option, empty its data directory and start it again",
            status->node, node->admin, status->cluster_id);
    }
    return true;
}

static bool check_same_members(const struct lq_health_node *first,
                               const struct lq_health_node *node, struct lq_init_plan *plan)
{
    return json_equal(json_object_get(creation_of(first), "members_hash"),
                      json_object_get(creation_of(node), "members_hash")) ||
           set_verdict(plan, LQ_INIT_REFUSE,
                       "initial_cluster or cluster_name differs between node %" PRIu32
                       " at %s and node "
                       "%" PRIu32 " at %s",
                       first->status.node, first->admin, node->status.node, node->admin);
}

/* ---- All initial members must respond. */

static bool find_member(const struct lq_health_node *nodes, size_t n,
                        const struct lq_reply_member *member, struct lq_init_plan *plan)
{
    const struct lq_health_node *silent = NULL;
    for (size_t i = 0; i < n; i++) {
        if (nodes[i].json != NULL && nodes[i].status.node == member->node) {
            plan->members[plan->n_members++] = i;
            return true;
        }
        silent = silent == NULL && nodes[i].json == NULL ? &nodes[i] : silent;
    }
    if (silent != NULL) {
        return set_verdict(plan, LQ_INIT_WAIT, "node %" PRIu32 " has not responded (%s: %s)",
                           member->node, silent->admin, silent->reason);
    }
    return set_verdict(plan, LQ_INIT_REFUSE,
                       "node %" PRIu32 " (peer address %s) is also an initial member: pass the "
                       "admin addresses of all nodes with --admin or LOQUET_ADMIN",
                       member->node, member->address);
}

/* Locates every initial member among `nodes`. Servers list them by ascending node ID. */
static bool find_members(const struct lq_health_node *nodes, size_t n,
                         const struct lq_health_node *first, struct lq_init_plan *plan)
{
    static struct lq_reply_members members;
    if (!lq_reply_members(first->json, &members) || members.n == 0) {
        return set_verdict(plan, LQ_INIT_REFUSE, "%s lists no initial members", first->admin);
    }
    for (size_t i = 0; i < members.n; i++) {
        if (!find_member(nodes, n, &members.items[i], plan)) {
            return false;
        }
    }
    return true;
}

/* ---- Choosing the cluster ID and the quarantine. */

static bool check_resumable(const struct lq_health_node *node, struct lq_init_plan *plan)
{
    if (plan->cluster_id[0] != '\0' && strcmp(plan->cluster_id, node->status.cluster_id) != 0) {
        return set_verdict(plan, LQ_INIT_REFUSE,
                           "the nodes were initialized for different clusters: " START_OVER);
    }
    if (lq_json_number(creation_of(node), "quarantine_ms") < plan->quarantine_ms) {
        return set_verdict(plan, LQ_INIT_REFUSE,
                           "node %" PRIu32 " was initialized with a shorter quarantine. To change "
                           "it, " START_OVER,
                           node->status.node);
    }
    (void)snprintf(plan->cluster_id, sizeof plan->cluster_id, "%s", node->status.cluster_id);
    return true;
}

/* Any node counts, even if it is not an initial member. */
static void check_holders(const struct lq_health_node *node, struct lq_init_plan *plan)
{
    uint64_t left_ms = lq_json_number(creation_of(node), "holders_left_ms");
    if (left_ms > 0 && plan->quarantine_ms == 0) {
        (void)set_verdict(plan, LQ_INIT_REFUSE,
                          "clients have tried to renew or release locks of an earlier cluster at "
                          "node %" PRIu32 ". Restore a backup, or add --quarantine %" PRIu64
                          "s (more if the earlier max_lease was longer)",
                          node->status.node, (left_ms + 999) / 1000);
    }
}

static void finish_plan(const struct lq_health_node *nodes, struct lq_init_plan *plan)
{
    for (size_t i = 0; i < plan->n_members; i++) {
        uint64_t wanted_ms = lq_json_number(creation_of(&nodes[plan->members[i]]), "quarantine_ms");
        plan->quarantine_ms = wanted_ms > plan->quarantine_ms ? wanted_ms : plan->quarantine_ms;
    }
    for (size_t i = 0; i < plan->n_members && plan->verdict != LQ_INIT_REFUSE; i++) {
        const struct lq_health_node *node = &nodes[plan->members[i]];
        if (is_initialized(node)) {
            (void)check_resumable(node, plan);
        } else if (lq_json_number(creation_of(node), "listen_left_ms") > 0) {
            (void)set_verdict(plan, LQ_INIT_WAIT,
                              "node %" PRIu32 " is still listening for an existing cluster",
                              node->status.node);
        }
    }
}

void lq_init_plan(const struct lq_health_node *nodes, size_t n, uint64_t quarantine_ms,
                  struct lq_init_plan *ret_plan)
{
    const struct lq_health_node *first = NULL;
    *ret_plan = (struct lq_init_plan){.verdict = LQ_INIT_GO, .quarantine_ms = quarantine_ms};
    for (size_t i = 0; i < n; i++) {
        if (nodes[i].json != NULL && !check_empty(&nodes[i], ret_plan)) {
            return;
        }
    }
    for (size_t i = 0; i < n; i++) {
        first = first == NULL && nodes[i].json != NULL ? &nodes[i] : first;
        if (nodes[i].json != NULL && !check_same_members(first, &nodes[i], ret_plan)) {
            return;
        }
    }
    if (first == NULL) {
        (void)set_verdict(ret_plan, LQ_INIT_WAIT,
                          "no node responded (%s: %s). Check --admin or LOQUET_ADMIN",
                          nodes[0].admin, nodes[0].reason);
    } else if (find_members(nodes, n, first, ret_plan)) {
        finish_plan(nodes, ret_plan);
        for (size_t i = 0; i < n; i++) {
            check_holders(&nodes[i], ret_plan);
        }
    }
}

bool lq_init_is_running(const struct lq_health_node *node, const char *cluster_id)
{
    const json_t *quarantine = json_object_get(node->json, "quarantine");
    return node->json != NULL && strcmp(node->status.instance_id, cluster_id) == 0 &&
           (node->status.is_ready || lq_json_is_true(quarantine, "active"));
}
