/* The in-memory disk of a test node (replica_rig.h), with its journal segments and snapshot files.
 */
#ifndef LQ_REPLICA_DISK_H
#define LQ_REPLICA_DISK_H

#include "replica_rig.h"

/* Accepts a disk operation (an effect) from the replica. It is queued if the replica expects a
 * completion report, and is otherwise executed at once. */
void lq_nodes_queue_disk_effect(struct lq_nodes_node *node, const struct lq_effect *effect);

/* Executes the node's queued disk operations in order, and reports each completion to the replica.
 */
void lq_nodes_run_disk(struct lq_nodes *nodes, struct lq_nodes_node *node);

/* Runs startup recovery on the node's disk, acting as a release whose highest feature level is
 * `level_max`. Fails the test if recovery rejects the disk. */
struct lq_recovery *lq_nodes_recover(const struct lq_nodes_node *node, uint64_t cluster,
                                     uint8_t level_max, const uint8_t secret[16]);

/* Erases the disk. */
void lq_nodes_wipe(struct lq_nodes_node *node);

/* Returns the snapshot file that node `id` is writing, or NULL. */
struct lq_nodes_file *lq_nodes_temporary_file(struct lq_nodes *nodes, uint32_t id);

/* Returns the number of finished snapshot files, and stores the indexes of the newest and the
 * oldest. */
size_t lq_nodes_finished_files(const struct lq_nodes *nodes, uint32_t id, uint64_t *ret_newest,
                               uint64_t *ret_oldest);

/* For tests that stall the disk. lq_nodes_is_pending returns whether a disk operation of type
 * `kind` is queued, and lq_nodes_drop_pending discards all such operations. */
bool lq_nodes_is_pending(const struct lq_nodes *nodes, uint32_t id, enum lq_effect_kind kind);
void lq_nodes_drop_pending(struct lq_nodes *nodes, uint32_t id, enum lq_effect_kind kind);

#endif
