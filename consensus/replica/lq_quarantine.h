/* The quarantine of a new or restored cluster, as a node drives it. The replicated state is in the
 * table (lq_cluster_instance.c); the leader orders its end when the time is over or an operator asks.
 *
 * A restored cluster must also not serve beside the one that it replaces, or beside a second restore
 * of the same backup. So the shell probes the addresses of the former members and of its configured first members. Whenever another instance
 * answers there, the leader restarts the quarantine, since that instance may have granted locks until
 * then. */
#ifndef LQ_QUARANTINE_H
#define LQ_QUARANTINE_H

#include "lq_replica.h"

#include <stdbool.h>
#include <stdint.h>

/* Sender and receiver of a probe. No node accepts a link from itself, so a probe never becomes one. */
#define LQ_PROBE_NODE UINT32_MAX

static inline bool lq_hello_is_probe(const struct lq_hello *hello)
{
    return hello->from == LQ_PROBE_NODE && hello->to == LQ_PROBE_NODE;
}

/* The quarantine that outlasts such a lease on a clock that is 1% slower. */
static inline uint64_t lq_quarantine_for_ms(uint64_t lease_ms)
{
    return lease_ms + (lease_ms + 99) / 100;
}

struct lq_quarantine_status {
    bool is_active;
    bool is_drill;
    bool is_probing;
    uint64_t left_ms;          /* by this node's estimate of table time */
    const char *other_address; /* where another instance answered a moment ago; NULL: nowhere */
    uint64_t other_cluster;    /* its cluster id; 0: it did not say */
    size_t n_former;           /* addresses that are probed */
};

/* `other_address` is valid until the next turn. */
struct lq_quarantine_status lq_replica_quarantine(const struct lq_replica *replica);

/* The addresses to be probed now: all but this node and the members that it is linked with. */
void lq_replica_to_probe(struct lq_replica *replica, struct lq_members *ret_members);

/* A node with state answered a probe at `address`. `cluster` is 0 if it did not say which. */
void lq_replica_probe_answered(struct lq_replica *replica, const char *address, uint64_t cluster);

/* Every address has been probed once since this node started. */
void lq_replica_probed_all(struct lq_replica *replica);

/* An operator ends the quarantine: `action` is LQ_QUARANTINE_END or LQ_QUARANTINE_FORCE_END. On the
 * leader; safe to repeat. INVALID: another instance answers and the action is not forced, or the
 * quarantine is that of a cluster below level 3, which is not replicated. */
enum lq_change_result lq_replica_end_quarantine(struct lq_replica *replica,
                                                enum lq_quarantine_action action);

#endif
