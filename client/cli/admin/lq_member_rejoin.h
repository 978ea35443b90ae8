/* Gives a new ID to a node that runs on an empty data directory, for `loquet member replace`. */
#ifndef LQ_MEMBER_REJOIN_H
#define LQ_MEMBER_REJOIN_H

#include "lq_member_change.h"
#include "lq_status_poll.h"

struct lq_member_rejoin {
    const struct lq_endpoints *admins;
    uint32_t old_node, new_node;
    char address[LQ_ENDPOINT_TEXT_MAX]; /* the peer address of the new node */
};

/* Waits up to `wait_ms` for an empty node to run in place of `old_node`, assigns it an unused ID,
 * and fills in `new_node` and `address`. A node that was assigned its ID earlier keeps it. Returns
 * false and sets `ret_outcome` on failure. */
bool lq_member_rejoin_find(struct lq_member_rejoin *rejoin, uint32_t wait_ms,
                           struct lq_member_outcome *ret_outcome);

/* Assigns `new_node` to the empty node that runs at `address` under another ID. Returns whether
 * a node at that address now has the ID, which it may have had before. */
bool lq_member_rejoin_offer(const struct lq_member_rejoin *rejoin);

/* Returns an ID above all that any node knows, or 0 if there is none. */
uint32_t lq_member_rejoin_unused_id(const struct lq_status_poll *survey);

#endif
