/* The admin ports that a command may ask, and the latest request to each. */
#ifndef LQ_SOURCES_H
#define LQ_SOURCES_H

#include "lq_admin_choice.h"
#include "lq_cli.h"
#include "lq_fetch.h"
#include "lq_query_url.h"
#include "lq_status_parser.h"

/* How long to wait for other nodes after a ready node responds. */
#define LQ_SOURCES_GRACE_MS 300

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

/* Returns the earlier of two times: `until_ms`, and the current time plus `grace_ms`. If
 * sources->waits_for_all is set, always returns `until_ms`. */
uint64_t lq_sources_sooner(const struct lq_sources *sources, uint64_t until_ms, uint64_t grace_ms);

/* Starts a GET request, and frees the previous response. The state is LQ_SOURCE_ABANDONED until the
 * caller records a result. */
void lq_source_begin(struct lq_fetch *http, struct lq_source *source, const char *path,
                     uint32_t timeout_ms);

/* Sets `state`, and copies `reason` to `call.reason`, escaped. */
void lq_source_set_state(struct lq_source *source, enum lq_source_state state, const char *reason);

/* Sets `state` and `call.reason` for a node whose call did not yield a usable response. */
void lq_source_record_failure(struct lq_source *source);

#endif
