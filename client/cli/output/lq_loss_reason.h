/* Explains in one line what happened to a grant, from the lock state and the nodes' histories.
 * No I/O. */
#ifndef LQ_LOSS_REASON_H
#define LQ_LOSS_REASON_H

#include "lq_locks_parser.h"

#define LQ_LOSS_REASON_MAX 4096 /* enough for a key, six client names and a reason */

struct lq_loss_reason_facts {
    const char *key;
    uint64_t token; /* 0 if the user gave no token */
    /* The lock's current state. Fetch this state first, and `histories` second. A grant that ends
     * between the two queries then appears in both results. In the opposite order it would appear
     * in neither. */
    const struct lq_locks_json_lock *lock;
    /* Event histories, which may come from different nodes and from queries with different filters.
     * The same event may appear in several histories. */
    const struct lq_locks_json_history *histories;
    size_t n_histories;
    size_t n_unreached; /* number of nodes that did not respond */
};

enum lq_loss_reason_end {
    LQ_LOSS_REASON_HELD,
    LQ_LOSS_REASON_LEASE_OVER, /* expired, but not yet removed from the table */
    LQ_LOSS_REASON_RELEASED,
    LQ_LOSS_REASON_EXPIRED,
    LQ_LOSS_REASON_FORCED,
    LQ_LOSS_REASON_SUPERSEDED, /* never received, and replaced by its client's next attempt */
    LQ_LOSS_REASON_ABANDONED,  /* never received, and given up by its client */
    LQ_LOSS_REASON_UNKNOWN,
};

/* The explanation. Its pointers point into the struct lq_loss_reason_facts, and are NULL if
 * unknown. */
struct lq_loss_reason {
    enum lq_loss_reason_end end;
    uint64_t token; /* the grant being explained, or 0 if none was found */
    const struct lq_locks_json_holder *holder; /* set for HELD and LEASE_OVER */
    const struct lq_locks_json_event *event;   /* set for all others but UNKNOWN */
    const struct lq_locks_json_event *late;    /* the first rejected renewal */
    const struct lq_locks_json_event *late_release;
    const struct lq_locks_json_event
        *other_loss;                        /* the latest confirmed loss, if of another grant */
    const struct lq_locks_json_event *next; /* the next grant of the key */
    char sentence[LQ_LOSS_REASON_MAX];      /* escaped for the terminal */
};

/* Explains what happened to the grant with `facts->token`. If there is no token, the first of these
 * grants that exists is explained:
 * 1. The latest grant that expired, was force-released, or was released by another client.
 * 2. The grant of the current holder.
 * 3. The grant that was most recently released, superseded or abandoned.
 *
 * An expiry is called a loss only if a late renewal or release confirms it, because a minimum hold
 * ends in the same way. The same goes for another client's release within the lease, because each
 * step of a pipeline has its own name. Without a token, the latest confirmed loss is named too, so
 * that a later run of a job does not hide it. */
void lq_loss_reason_explain(const struct lq_loss_reason_facts *facts,
                            struct lq_loss_reason *ret_loss);

/* Returns the JSON result code for `end`. */
const char *lq_loss_reason_code(enum lq_loss_reason_end end);

#endif
