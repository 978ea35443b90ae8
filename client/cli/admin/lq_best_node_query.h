/* Queries the admin APIs of several nodes about locks, and selects the best response. */
#ifndef LQ_BEST_NODE_QUERY_H
#define LQ_BEST_NODE_QUERY_H

#include "lq_sources.h"

enum lq_best_node_query_mode {
    LQ_BEST_NODE_QUERY_BEST, /* query all nodes, but stop once the leader responds */
    LQ_BEST_NODE_QUERY_ALL,  /* collect the responses of all nodes */
    /* collect responses from all nodes that responded to the last query */
    LQ_BEST_NODE_QUERY_AGAIN,
};

/* Queries the nodes concurrently and returns the node with the best response, or NULL if no node
 * responded. Ready nodes come first, then those that saw the ping, then the leader. Among equals,
 * the first ready node wins, or else the highest applied index. */
struct lq_source *lq_best_node_query_run(struct lq_sources *sources, const struct lq_query *query,
                                         enum lq_best_node_query_mode mode);

/* Queries one node. Returns true if it sent a valid response. */
bool lq_best_node_query_one(const struct lq_sources *sources, struct lq_source *source,
                            const struct lq_query *query, uint32_t timeout_ms);

/* Returns the unvalidated status of the node of `source`, which the caller frees, or NULL. */
json_t *lq_best_node_query_status(const struct lq_sources *sources, const struct lq_source *source,
                                  uint32_t timeout_ms);

/* Asks the node of `source` for the reservations under `prefix`, and leaves `source` as it is. Returns
 * a validated list, which the caller frees, or NULL if the query failed. */
json_t *lq_best_node_query_reservations(const struct lq_sources *sources,
                                        const struct lq_source *source, const char *prefix);

/* Posts a forced release or a reservation to one node, and frees `fields`, its body. The response is in `call`. */
enum lq_reply_force lq_best_node_query_post(const struct lq_sources *sources,
                                            struct lq_source *source, const char *path,
                                            json_t *fields);

/* Returns true if both servers responded but cannot be in the same cluster, because one is an
 * in-memory server. */
bool lq_best_node_query_are_unrelated(const struct lq_source *one, const struct lq_source *other);

#endif
