/* The admin interfaces that are asked about locks, and which of their answers counts. */
#ifndef LQ_NODE_SELECTOR_H
#define LQ_NODE_SELECTOR_H

#include "lq_cli.h"
#include "lq_http.h"
#include "lq_query.h"

/* How the latest question to a source ended. Of the failures, a later one here tells more. */
enum lq_source_state {
    LQ_SOURCE_UNASKED,
    LQ_SOURCE_ANSWERED,
    LQ_SOURCE_LATE,    /* others had answered, and we did not wait for it */
    LQ_SOURCE_FAILED,  /* no answer, or none that makes sense */
    LQ_SOURCE_FOREIGN, /* it is not the server at any of the endpoints */
    LQ_SOURCE_OLD,     /* its release does not know the question */
    LQ_SOURCE_DENIED,  /* for a right or a certificate */
    LQ_SOURCE_INVALID, /* it found a fault in the question */
};

struct lq_source {
    char address[LQ_ENDPOINT_TEXT_MAX];
    enum lq_source_state state;
    bool matches_endpoints;   /* it was seen to be the server at one of the endpoints */
    struct lq_http_call call; /* ANSWERED: `json` is checked, and lives until the next question.
                                   Else `reason` says why not */
    struct lq_locks_json_as_of as_of; /* ANSWERED */
};

struct lq_node_selector {
    /* These three may be set between init and a question. */
    bool must_match_endpoints;            /* only servers at the endpoints are asked */
    bool waits_for_all;                   /* nobody is left behind as LATE */
    const struct lq_interrupt *interrupt; /* may be NULL */

    const struct lq_cli *cli;
    struct lq_endpoints endpoints;
    char probe_error[LQ_HTTP_REASON_MAX]; /* why no endpoint answered; else "" */
    bool is_probe_denied;                 /* and that is about TLS */
    uint64_t checked_ms;
    size_t n;
    struct lq_source items[LQ_ENDPOINTS_MAX];
};

/* False after saying what is wrong with the addresses; exit with LQ_EXIT_USAGE then. */
bool lq_node_selector_init(struct lq_node_selector *selector, const struct lq_cli *cli);
void lq_node_selector_done(struct lq_node_selector *selector);

enum lq_node_selector_mode {
    LQ_NODE_SELECTOR_BEST,  /* all are asked, and the leader's answer is enough */
    LQ_NODE_SELECTOR_ALL,   /* every answer is wanted */
    LQ_NODE_SELECTOR_AGAIN, /* the same, of those that answered the question before */
};

/* Asks several at once. Returns the one whose answer counts: the leader, else the first one that is
 * ready, else the one that has applied most. NULL: none answered. */
struct lq_source *lq_node_selector_query(struct lq_node_selector *selector,
                                         const struct lq_query *query,
                                         enum lq_node_selector_mode mode);

/* Asks one, and returns whether it answered. */
bool lq_node_selector_query_one(const struct lq_node_selector *selector, struct lq_source *source,
                                const struct lq_query *query, uint32_t timeout_ms);

/* Sets `state` and `call.reason` of a source whose call has brought no usable answer. */
void lq_node_selector_record_failure(struct lq_source *source);

/* Whether both have answered, and can't be of one cluster, as one is a single server. */
bool lq_node_selector_are_unrelated(const struct lq_source *one, const struct lq_source *other);

#endif
