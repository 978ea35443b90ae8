/* A request about locks: its path, with parameters. Pure. */
#ifndef LQ_QUERY_H
#define LQ_QUERY_H

#include "lq_locks_json.h"

/* A key and the `next` of a page, with three bytes for each of theirs, and a few numbers. */
#define LQ_QUERY_MAX 4000

struct lq_query {
    enum lq_locks_json_route route;
    const char *key; /* that the answer has to be about; NULL: none. The caller's */
    char path[LQ_QUERY_MAX];
};

/* `key` is NULL for a page, and for the activity. */
struct lq_query lq_query_of(enum lq_locks_json_route route, const char *key);

/* The path that ends a grant by force. */
struct lq_query lq_query_release(const char *key);

/* Adds a parameter, unless it is NULL, empty or 0. */
void lq_query_text(struct lq_query *query, const char *name, const char *value);
void lq_query_number(struct lq_query *query, const char *name, uint64_t value);

#endif
