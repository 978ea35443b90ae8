/* Builds the path and query string of an admin API request about locks. No I/O. */
#ifndef LQ_QUERY_URL_H
#define LQ_QUERY_URL_H

#include "lq_locks_parser.h"

/* Fits a fully percent-encoded key and a few numbers, with either a second key as the cursor, or a holder
 * name, a cursor and a table id. */
#define LQ_QUERY_MAX 6400

struct lq_query {
    enum lq_locks_json_route route;
    const char *key; /* the key that the response must match, or NULL; not owned */
    char path[LQ_QUERY_MAX];
};

/* Starts a query for `route`. `key` is NULL for the routes that are not about one key. */
struct lq_query lq_query_of(enum lq_locks_json_route route, const char *key);

/* These functions add a query parameter, unless its value is NULL, empty or 0. */
void lq_query_text(struct lq_query *query, const char *name, const char *value);
void lq_query_number(struct lq_query *query, const char *name, uint64_t value);

#endif
