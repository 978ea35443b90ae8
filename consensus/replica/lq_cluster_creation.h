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
 * configuration, and only a surviving member can reveal that the cluster existed before. */
#ifndef LQ_CLUSTER_CREATION_H
#define LQ_CLUSTER_CREATION_H

#include "lq_message.h"

#include <stdbool.h>
#include <stdint.h>

struct lq_replica;

/* What the data directory records. */
enum lq_creation_record {
    LQ_CREATION_UNRECORDED,
    LQ_CREATION_WAS_INITIALIZED, /* lq_replica_init succeeded in an earlier run */
    LQ_CREATION_WAS_FORBIDDEN,   /* an earlier run noted LQ_NOTE_CREATION_FORBIDDEN */
};

enum lq_creation_state {
    LQ_CREATION_NONE, /* it is part of a cluster, or waits to be added to one */
    LQ_CREATION_AWAITS_INIT,
    LQ_CREATION_LISTENING,
    LQ_CREATION_FORMING,
    LQ_CREATION_FORBIDDEN,
};

struct lq_creation_status {
    enum lq_creation_state state;
    bool is_initialized;       /* by lq_replica_init, in this run or an earlier one */
    uint64_t listen_left_ms;   /* until it has listened for create_delay_ms */
    uint64_t existing_cluster; /* a node of this cluster greeted it a moment ago; 0: none did */
    uint64_t quarantine_ms;    /* that the new cluster would get from this node */
};

struct lq_creation_status lq_replica_creation(const struct lq_replica *replica);

/* A peer sent this hello. Returns false if this node may not greet peers yet: turn the peer away. */
bool lq_replica_heard(struct lq_replica *replica, const struct lq_hello *hello);

/* Whether lq_replica_init may be called now. */
static inline bool lq_creation_allows_init(const struct lq_creation_status *status)
{
    return status->state == LQ_CREATION_AWAITS_INIT && status->listen_left_ms == 0 &&
           status->existing_cluster == 0;
}

/* Makes this node a first member of the new cluster `cluster`, which is random and not 0. The shell
 * has made the id and the quarantine durable. */
void lq_replica_init(struct lq_replica *replica, uint64_t cluster, uint64_t quarantine_ms);

#endif
