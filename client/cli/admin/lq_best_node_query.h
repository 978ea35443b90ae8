/* Queries the admin APIs of several nodes about locks, and selects the best response. */
#ifndef LQ_BEST_NODE_QUERY_H
#define LQ_BEST_NODE_QUERY_H

#include "lq_admin_choice.h"
#include "lq_cli.h"
#include "lq_fetch.h"
#include "lq_query_url.h"
#include "lq_status_parser.h"

/* The result of the last query to a node. Failures are ordered from least to most informative. */
enum lq_source_state {
    LQ_SOURCE_UNASKED,
    LQ_SOURCE_ANSWERED,
    LQ_SOURCE_ABANDONED,   /* the query was given up, because other nodes had responded */
    LQ_SOURCE_FAILED,      /* no response, or an invalid one */
    LQ_SOURCE_FOREIGN,     /* this admin address does not belong to a server in --endpoints */
    LQ_SOURCE_UNSUPPORTED, /* the server's release does not support the query */
    LQ_SOURCE_DENIED,      /* ACL or certificate error */
    LQ_SOURCE_INVALID,     /* the server rejected the query as invalid */
};

struct lq_source {
    enum lq_source_state state;
    struct lq_port_evidence port;
    char address[LQ_ENDPOINT_TEXT_MAX];
    bool is_preferred;
    /* From its status, if it has missed the latest ping but has the endpoints' instance ID. */
    uint32_t node, n_members, members[LQ_REPLY_MEMBERS_MAX];
    /* In the state LQ_SOURCE_ANSWERED, `call.json` is validated and lives until the next query.
     * Otherwise `call.reason` has the error. */
    struct lq_fetch_call call;
    struct lq_locks_json_as_of as_of; /* valid in the state LQ_SOURCE_ANSWERED */
};

struct lq_sources {
    /* The caller may set these four fields after init. */
    bool must_match_endpoints;            /* query only the servers in --endpoints */
    bool waits_for_all;                   /* never abandon a slow node */
    const struct lq_interrupt *interrupt; /* may be NULL */
    uint64_t lookup_ms;                   /* how long the endpoints' names may take to resolve */

    const struct lq_cli *cli;
    struct lq_endpoints endpoints;
    char probe_error[LQ_FETCH_REASON_MAX]; /* why no endpoint answered the ping, or "" */
    struct lq_admin_evidence evidence;     /* without the ports, which are in `items` */
    size_t item_of[LQ_ENDPOINTS_MAX];      /* for each endpoint; all 0 unless guessing */
    uint64_t checked_ms;
    size_t n;
    struct lq_source items[LQ_ENDPOINTS_MAX];
};

/* Reads the configured addresses. On failure, prints the error and returns false; the caller should
 * exit with LQ_EXIT_USAGE. */
bool lq_sources_init(struct lq_sources *sources, const struct lq_cli *cli);
void lq_sources_done(struct lq_sources *sources);

/* Sets the addresses before the first query. */
void lq_sources_set_admins(struct lq_sources *sources, const struct lq_endpoints *admins);

/* Pings the endpoints, and asks the admin ports about it. Queries do this by themselves if
 * `must_match_endpoints` is set. */
void lq_admin_evidence_gather(struct lq_sources *sources);
struct lq_admin_evidence lq_admin_evidence_of(const struct lq_sources *sources);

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

/* Asks the node of `source` for the reservations under `prefix`, and leaves `source` as it is. Returns
 * a validated list, which the caller frees, or NULL if the query failed. */
json_t *lq_best_node_query_reservations(const struct lq_sources *sources,
                                        const struct lq_source *source, const char *prefix);

/* Posts a forced release or a reservation to one node, and frees `fields`, its body. The response is in `call`. */
enum lq_reply_force lq_best_node_query_post(const struct lq_sources *sources,
                                            struct lq_source *source, const char *path,
                                            json_t *fields);

/* Sets `state` and `call.reason` for a node whose call did not yield a usable response. */
void lq_source_record_failure(struct lq_source *source);

/* Returns true if both servers responded but cannot be in the same cluster, because one is a
 * standalone server. */
bool lq_best_node_query_are_unrelated(const struct lq_source *one, const struct lq_source *other);

#endif
