/* The disk of a node in memory (replica_rig.h): its journal segments and snapshot files. */
#ifndef LQ_REPLICA_DISK_H
#define LQ_REPLICA_DISK_H

#include "replica_rig.h"

/* Notes what an effect asks of the disk. */
void lq_nodes_queue_disk_effect(struct lq_nodes_node *node, const struct lq_effect *effect);

/* Does it, in order, and tells the replica. */
void lq_nodes_run_disk(struct lq_nodes *nodes, struct lq_nodes_node *node);

/* What the disk holds, for a start by a program of that level. It must not be refused. */
struct lq_recovery *lq_nodes_recover(const struct lq_nodes_node *node, uint64_t cluster,
                                     uint8_t level_max, const uint8_t secret[16]);

/* Everything on it is gone. */
void lq_nodes_wipe(struct lq_nodes_node *node);

/* The snapshot that node `id` is writing, or NULL. */
struct lq_nodes_file *lq_nodes_temporary_file(struct lq_nodes *nodes, uint32_t id);

/* How many finished ones it has, and the index of the newest and of the oldest. */
size_t lq_nodes_finished_files(const struct lq_nodes *nodes, uint32_t id, uint64_t *ret_newest,
                               uint64_t *ret_oldest);

/* Whether its held disk is asked for something of that kind; and it will not do it. */
bool lq_nodes_is_pending(const struct lq_nodes *nodes, uint32_t id, enum lq_effect_kind kind);
void lq_nodes_drop_pending(struct lq_nodes *nodes, uint32_t id, enum lq_effect_kind kind);

#endif
