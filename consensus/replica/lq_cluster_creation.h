/* How an empty node becomes a first member of a new cluster.
 *
 * An empty node cannot tell a first start from a lost disk. So it does not write to its disk or greet
 * any peer until it may create a cluster, and meanwhile listens for members of an existing one.
 *
 *   no cluster id:  AWAITS_INIT -- lq_replica_init --+
 *                                                    +--> FORMING -- all first members met --> NONE
 *   `bootstrap`:    LISTENING --- create_delay_ms ---+       |
 *                       |                                    |
 *                       +-- its cluster has state already ---+--> FORBIDDEN, for good
 *
 * `loquet cluster init` gives every first member the same random cluster id, so no node of an earlier
 * cluster can be taken for a member of the new one. With `bootstrap` the id follows from the
 * configuration, and only a surviving member can reveal that the cluster existed before.
 *
 * First members do not create the cluster at the same instant, and a link may break in between. So
 * each remembers the processes that it met blank: their state is no sign of an earlier cluster, and
 * their empty disk is not a lost one. A restart in that instant loses this knowledge, and the member
 * that is still empty has to be replaced. */
#ifndef LQ_CLUSTER_CREATION_H
#define LQ_CLUSTER_CREATION_H

#include "lq_message.h"

#include <stdbool.h>
#include <stdint.h>

struct lq_replica;

/* The creation state that is stored in the data directory. */
enum lq_creation_record {
    LQ_CREATION_UNRECORDED,
    LQ_CREATION_WAS_INITIALIZED, /* lq_replica_init succeeded in an earlier run */
    LQ_CREATION_WAS_FORBIDDEN,   /* an earlier run reported LQ_NOTE_CREATION_FORBIDDEN */
};

enum lq_creation_state {
    LQ_CREATION_NONE, /* the node is in a cluster, or is waiting to be added to one */
    LQ_CREATION_AWAITS_INIT,
    LQ_CREATION_LISTENING,
    LQ_CREATION_FORMING,
    LQ_CREATION_FORBIDDEN,
};

struct lq_creation_status {
    enum lq_creation_state state;
    bool is_initialized;       /* by lq_replica_init, in this run or an earlier one */
    uint64_t listen_left_ms;   /* time remaining of create_delay_ms */
    uint64_t existing_cluster; /* cluster whose node recently sent a HELLO; 0: none */
    uint64_t quarantine_ms;    /* quarantine that this node would give the new cluster */
};

struct lq_creation_status lq_replica_creation(const struct lq_replica *replica);

/* Inspects a peer's HELLO for signs of an existing cluster. Returns false if this node may not
 * reply with a HELLO yet, in which case the caller rejects the peer. */
bool lq_replica_observe_hello(struct lq_replica *replica, const struct lq_hello *hello);

/* Returns whether lq_replica_init may be called now. */
static inline bool lq_creation_allows_init(const struct lq_creation_status *status)
{
    return status->state == LQ_CREATION_AWAITS_INIT && status->listen_left_ms == 0 &&
           status->existing_cluster == 0;
}

/* Makes this node an initial member of the new cluster with the id `cluster`, which must be random
 * and not 0. The caller must already have made the id and the quarantine length durable. */
void lq_replica_init(struct lq_replica *replica, uint64_t cluster, uint64_t quarantine_ms);

#endif
