/* The picture that `loquet top` shows, as lines of plain text. */
#ifndef LQ_BOARD_H
#define LQ_BOARD_H

#include "lq_seen.h"

#include <stdio.h>

struct lq_board {
    const char *address; /* of the node that answered */
    struct lq_seen_activity activity;
    struct lq_seen_totals growth; /* since the picture before; its uptime_ms is 0 if unknown */
    struct lq_seen_page queues, oldest; /* only with `has_lists` */
    bool are_lists_denied;              /* to who may see only some keys */
    bool has_lists;
};

/* What grew between two answers of one server. All 0 when that can't be told, as the server was
 * started anew in between. */
struct lq_seen_totals lq_board_growth(const struct lq_seen_totals *before,
                                      const struct lq_seen_totals *now);

/* How often something happened in a second. */
double lq_board_rate(uint64_t count, uint64_t span_ms);

/* Prints it, with keys and lists shortened so that it fits, as far as that is possible: the caller
 * still has to cut lines that are too wide, or too many. */
void lq_board_print(FILE *stream, const struct lq_board *board, size_t width, size_t height);

#endif
