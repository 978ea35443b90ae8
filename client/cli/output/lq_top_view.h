/* Renders one frame of `loquet top` as plain text. */
#ifndef LQ_TOP_VIEW_H
#define LQ_TOP_VIEW_H

#include "lq_locks_parser.h"
#include "lq_status_parser.h"

#include <stdio.h>

struct lq_top_view {
    const char *address; /* admin address of the node that responded */
    struct lq_locks_json_activity activity;
    struct lq_locks_json_totals
        growth; /* change since the last refresh; its uptime_ms is 0 if unknown */
    struct lq_locks_json_page queues, oldest; /* valid only if `has_lists` is set */
    bool are_lists_denied;                    /* the ACL does not let this client read all keys */
    bool has_lists;
    bool knows_members;
    struct lq_reply_members unreachable; /* the members from which the node gets no response */
};

/* Returns the difference between two samples from the same server. The result is all zeros if the
 * server restarted in between. */
struct lq_locks_json_totals lq_top_view_growth(const struct lq_locks_json_totals *before,
                                               const struct lq_locks_json_totals *now);

/* Returns the rate per second. */
double lq_top_view_rate(uint64_t count, uint64_t elapsed_ms);

/* Prints one screen of `loquet top`, shortening keys and lists to fit the given size where
 * possible. The caller must still clip any output that exceeds `width` or `height`. */
void lq_top_view_print(FILE *stream, const struct lq_top_view *view, size_t width, size_t height);

#endif
