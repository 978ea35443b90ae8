/* Checks the index up to which a node claims that its log is durable. If entries were overwritten
 * after a leader change, their indexes are not durable until the new entries are on disk. This is
 * the only check that inspects replica internals, because a false claim is invisible from outside
 * until several nodes fail. */
#include "lq_replica_impl.h"
#include "sim_checks_impl.h"

#include <inttypes.h>

void sim_nodes_check_durability(const struct sim_observed_node *node)
{
    const struct lq_store *store = &node->replica->store;
    uint64_t reported = lq_replica_status(node->replica).durable_index;
    for (size_t i = 0; i < store->n_replaced; i++) {
        const struct lq_replaced *replaced = &store->replaced[i];
        if (replaced->position > store->n_durable && replaced->index <= reported) {
            sim_fail(node->checks->sim,
                     "durability: node %u reports that entry %" PRIu64
                     " is durable, but entries from %" PRIu64
                     " on were replaced after they were written",
                     node->node, reported, replaced->index);
            return;
        }
    }
}
