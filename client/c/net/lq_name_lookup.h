/* Resolves each host name in a thread of its own, because a resolver may block indefinitely, and
 * must delay neither other names nor renewals. The owner polls for results, so the threads never
 * touch the client. They may outlive it, and exit when the resolver returns. */
#ifndef LQ_NAME_LOOKUP_H
#define LQ_NAME_LOOKUP_H

#include "lq_endpoints.h"

#include <stdint.h>

struct lq_name_lookup; /* the lookup of one name */

/* The lookups of one endpoint list. Zero the struct to initialize it. */
struct lq_name_lookups {
    struct lq_name_lookup *pending[LQ_ENDPOINTS_MAX]; /* by endpoint; NULL if none is in progress */
    size_t n_pending;
    uint64_t began_ms; /* when the latest lookup began */
    char error[256];   /* the message for the latest lookup that failed */
};

/* Starts a lookup for each host name that has none in progress. */
void lq_name_lookups_start(struct lq_name_lookups *lookups, const struct lq_endpoints *endpoints);

/* Likewise, but if no thread can be created, as in a sandbox that denies clone3, resolves the name in
 * this call. Not for a caller that has leases to renew. */
void lq_name_lookups_start_or_block(struct lq_name_lookups *lookups,
                                    const struct lq_endpoints *endpoints);

/* Returns whether a lookup has finished, so that lq_name_lookups_collect has work to do. */
bool lq_name_lookups_have_result(const struct lq_name_lookups *lookups);

/* Applies the results of the finished lookups to `endpoints`. */
void lq_name_lookups_collect(struct lq_name_lookups *lookups, struct lq_endpoints *endpoints);

/* Returns how long to wait before checking for results again. */
uint64_t lq_name_lookups_pause_ms(const struct lq_name_lookups *lookups);

/* Resolves a list that was just parsed. Blocks until an address is known, but waits only briefly
 * for further names. Their lookups stay in progress, and each has an address of length 0. If no name
 * has an address, returns false and leaves the reason in `lookups->error`. */
bool lq_name_lookups_resolve(struct lq_name_lookups *lookups, struct lq_endpoints *endpoints);

/* Abandons all lookups in progress. */
void lq_name_lookups_done(struct lq_name_lookups *lookups);

#endif
