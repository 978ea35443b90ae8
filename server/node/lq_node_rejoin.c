/* Lets a node that lost its disk rejoin under a new id, without a change to its configuration.
 *
 * The old id is never used again, because the node has forgotten that id's votes and log. Only a
 * data directory without Raft state changes its id, which is as safe as emptying it by hand.
 *
 * An empty node can also join a restored cluster in this way, and then keeps its id. */
#include "lq_check.h"
#include "lq_log.h"
#include "lq_node_impl.h"

#include <sys/random.h>

/* Does what a start with --cluster-id does. The caller knows that this cluster has no voter with the
 * node's ID, as after a restore. */
static enum lq_init_result join(struct lq_node *node, uint64_t cluster, uint32_t id)
{
    bool is_other_cluster = node->cluster != 0 && node->cluster != cluster;
    if (!lq_replica_hello(lq_node_replica(node), 0).is_blank || is_other_cluster) {
        return LQ_INIT_REFUSED;
    }
    if (node->cluster == cluster || node->has_new_id) {
        /* Until the restart, only the directory has the cluster ID of an earlier request. */
        return node->dir.cluster == cluster ? LQ_INIT_DONE : LQ_INIT_REFUSED;
    }
    if (!lq_datadir_write_creation(&node->dir, &(struct lq_datadir_creation){0}) ||
        !lq_datadir_write_identity(&node->dir, cluster, id)) {
        lq_log(LQ_LOG_ERROR, node->dir.text, LQ_TEXT("data_dir", node->dir.path));
        return LQ_INIT_DISK_FAILED;
    }
    node->has_new_id = true;
    lq_log(LQ_LOG_INFO, "restarting to join a cluster", LQ_NUMBER("node", id));
    return LQ_INIT_DONE;
}

enum lq_init_result lq_node_rejoin(struct lq_node *node, uint64_t cluster, uint32_t id,
                                   uint32_t replaces)
{
    const struct lq_config *config = node->config;
    const struct lq_datadir_rejoin rejoin = {.configured = (uint32_t)config->node_id,
                                             .node = id,
                                             .replaces = replaces,
                                             .cluster = cluster};
    uint64_t wanted = lq_config_cluster_id(config);
    if (replaces == 0 && id == node->id) {
        return join(node, cluster, id);
    }
    if (id == node->id) {
        return node->rejoin.node == id && cluster == node->cluster ? LQ_INIT_DONE : LQ_INIT_REFUSED;
    }
    bool is_other_cluster = wanted != 0 && wanted != cluster;
    if (!lq_replica_hello(lq_node_replica(node), 0).is_blank || id == rejoin.configured ||
        id == replaces || is_other_cluster) {
        return LQ_INIT_REFUSED;
    }
    if (!lq_datadir_write_rejoin(&node->dir, &rejoin)) {
        lq_log(LQ_LOG_ERROR, node->dir.text, LQ_TEXT("data_dir", node->dir.path));
        return LQ_INIT_DISK_FAILED;
    }
    node->has_new_id = true;
    lq_log(LQ_LOG_INFO, "restarting under a new node ID", LQ_NUMBER("node", id),
           LQ_NUMBER("replaces", replaces));
    return LQ_INIT_DONE;
}

/* Returns whether the data directory is readable and has never held a term, a vote or an entry. */
static bool has_no_raft_state(struct lq_datadir *dir)
{
    uint8_t secret[16];
    enum lq_recovery_verdict verdict;
    struct lq_recovery *recovery;
    bool is_empty = false;
    LQ_CHECK(getrandom(secret, sizeof secret, 0) == (ssize_t)sizeof secret);
    recovery = lq_datadir_recover(dir, secret, &verdict);
    if (recovery != NULL && !lq_recovery_is_refused(verdict)) {
        struct lq_recovery_summary summary = lq_recovery_summary(recovery);
        is_empty = summary.term == 0 && summary.last_index == 0 && summary.snapshot_index == 0 &&
                   dir->skipped_snapshot[0] == '\0';
    }
    lq_recovery_free(recovery);
    dir->text[0] = '\0';
    return is_empty;
}

bool lq_node_resolve_id(struct lq_node *node)
{
    struct lq_datadir *dir = &node->dir;
    struct lq_datadir_rejoin rejoin;
    bool is_assigned, is_joining;
    uint32_t id;
    if (!lq_datadir_read_rejoin(dir, &rejoin)) {
        return false;
    }
    is_assigned = node->id == rejoin.configured || node->id == rejoin.node;
    id = is_assigned ? rejoin.node : node->id;
    is_joining = is_assigned || lq_config_cluster_id(node->config) != 0;
    if (dir->has_identity && dir->node != id) {
        if (!is_joining || !has_no_raft_state(dir)) {
            return true; /* lq_node_identify accepts or reports the directory's id */
        }
        lq_log(LQ_LOG_INFO, "discarding the empty data directory of an earlier node ID",
               LQ_NUMBER("earlier_node", dir->node), LQ_NUMBER("node", id));
        if (!lq_datadir_discard_identity(dir)) {
            return false;
        }
    }
    if (!is_assigned) {
        return dir->has_identity || lq_datadir_write_rejoin(dir, &(struct lq_datadir_rejoin){0});
    }
    if (id != node->id) {
        lq_log(LQ_LOG_INFO, "using the node ID that loquet member replace assigned",
               LQ_NUMBER("node", id), LQ_NUMBER("configured_node", node->id));
    }
    node->id = id;
    node->rejoin = rejoin;
    return true;
}
