/* The picture that `loquet top` shows, as lines of plain text. */
#ifndef LQ_TOP_VIEW_H
#define LQ_TOP_VIEW_H

#include "lq_locks_json.h"

#include <stdio.h>

struct lq_top_view {
    const char *address; /* of the node that answered */
    struct lq_locks_json_activity activity;
    struct lq_locks_json_totals
        growth; /* since the picture before; its uptime_ms is 0 if unknown */
    struct lq_locks_json_page queues, oldest; /* only with `has_lists` */
    bool are_lists_denied;                    /* to who may see only some keys */
    bool has_lists;
};

/* What grew between two answers of one server. All 0 when that can't be told, as the server was
 * started anew in between. */
struct lq_locks_json_totals lq_top_view_growth(const struct lq_locks_json_totals *before,
                                               const struct lq_locks_json_totals *now);

/* How often something happened in a second. */
double lq_top_view_rate(uint64_t count, uint64_t elapsed_ms);

/* Prints it, with keys and lists shortened so that it fits, as far as that is possible: the caller
 * still has to cut lines that are too wide, or too many. */
void lq_top_view_print(FILE *stream, const struct lq_top_view *view, size_t width, size_t height);

#endif
