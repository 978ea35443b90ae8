/* An incremental scan for the grants that match a key prefix and a holder. Commands may be applied
 * between the steps of a scan, and the table may be replaced. A matching grant that lasts
 * throughout the scan is visited exactly once. */
#ifndef LQ_GRANT_SCAN_H
#define LQ_GRANT_SCAN_H

#include "lq_limits.h"
#include "lq_table.h"

struct lq_grant_filter {
    uint64_t max_token;  /* excludes all later grants, because tokens only grow */
    bool needs_waiters;  /* matches only the grants of keys that have waiters */
    bool is_one_per_key; /* matches only the oldest of a key's matching grants */
    size_t prefix_len, holder_len;
    uint8_t prefix[LQ_KEY_MAX];
    /* Empty for any holder. One word must equal the first word of the holder's name, which the
     * server supplied (lq_holder_name.h). Several words must equal the whole name. */
    uint8_t holder[LQ_NAME_MAX];
};

/* A position in the scan order, which is the same on all replicas. Locks are sorted by the token of
 * their first grant, and the grants of a lock by their own tokens. {0, 0} is the start. */
struct lq_grant_cursor {
    uint64_t lock_token;
    uint64_t grant_token; /* 0 unless the position is among the holders of a shared lock */
};

struct lq_grant_match {
    const uint8_t *key; /* valid until the next command */
    size_t key_len;
    uint64_t lock_token;
    struct lq_holder holder;
};

struct lq_grant_scan {
    uint64_t id; /* nonzero, and different for each scan */
    struct lq_grant_filter filter;
    struct lq_grant_cursor next; /* all grants before this position have been examined */
    /* Receives each match, and must not apply a command. Returns false to end the step early. */
    bool (*visit)(void *context, const struct lq_grant_match *match);
    void *context;
    uint64_t skipped_to; /* private: progress of the search for `next` among shared holders */
};

/* Continues the scan, examining at most `budget` locks and holders. Returns true once the scan is
 * complete. The replicated state does not change. */
bool lq_grant_scan_step(struct lq_table *table, struct lq_grant_scan *scan, uint64_t budget);

#endif
