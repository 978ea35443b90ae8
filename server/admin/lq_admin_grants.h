/* Admin requests that scan the table for the grants of a key prefix or a holder. Private to
 * server/admin.
 *
 *   lq_admin_grant_scan.c     the parameters, progress and state that these requests share
 *   lq_admin_grant_summary.c  GET /v1/grants, the preview of a bulk release
 *   lq_admin_bulk_release.c   POST /v1/grants/release
 *   lq_admin_locks.c          GET /v1/locks with the `holder` parameter */
#ifndef LQ_ADMIN_GRANTS_H
#define LQ_ADMIN_GRANTS_H

#include "lq_admin_impl.h"
#include "lq_grant_scan.h"

/* The state of such a request. Its job owns it. */
struct lq_admin_scan {
    struct lq_grant_scan grants;
    struct lq_grant_cursor first;    /* the position at which this request started */
    uint64_t started_ms;             /* time of the first step; 0 before it */
    const struct lq_node_view *view; /* valid during a step */
    json_t *rows;                    /* the listed locks, or the sample of a summary */
    uint64_t last_lock_token;        /* identifies the lock of the latest match */
    union {
        struct {
            size_t limit, bytes; /* `bytes` counts keys, values and items */
            bool has_more;
        } page;
        struct {
            uint64_t grants, keys, waiters;
        } summary;
        struct {
            /* the start of the latest batch; all matches before it have a definite outcome */
            struct lq_grant_cursor batch_start;
            size_t batch_bytes;
            bool is_scanned;       /* the latest batch is the last one */
            size_t n_reservations; /* under the prefix, at the latest step */
        } release;
    };
    json_t *identities;                /* summary: the number of grants of each identity */
    struct lq_operator_request *force; /* release: the outcomes */
};

/* Consumes the parameter `holder`. An empty value is an error rather than "any holder", because it
 * usually comes from an unset variable in a script. */
void lq_admin_scan_parse_holder(struct lq_admin_query *query, struct lq_grant_filter *filter);

/* Consumes the parameters `prefix`, `holder`, `up_to`, `after` and `table_id`. Also fails the query
 * if this server's table is not the one that they refer to, or does not contain `up_to` yet. */
void lq_admin_scan_parse(struct lq_admin_query *query, struct lq_grant_scan *scan);

/* Returns a deferred response, which copies of `job` and `scan` will produce. The copy of `scan` is
 * the context of its `visit` function, and takes over the objects that `scan` owns. */
struct lq_admin_response lq_admin_scan_defer(const struct lq_admin_job *job,
                                             const struct lq_admin_scan *scan);

/* Runs one bounded step of the job's scan. Returns true once the scan is complete. */
bool lq_admin_scan_step(struct lq_admin_job *job, const struct lq_node_view *view);

/* Returns true if the request has advanced the scan for long enough, and should respond with a
 * cursor for the remainder. */
bool lq_admin_scan_is_due(const struct lq_admin_scan *scan, const struct lq_node_view *view);

/* Sets the field "next" to `cursor`, or to null if `cursor` is NULL. */
void lq_admin_scan_set_next(json_t *object, const struct lq_grant_cursor *cursor);

/* Sets the field "table_id", which identifies the sequence of tokens that this server issues. */
void lq_admin_scan_set_table_id(json_t *object, const struct lq_node_view *view);

/* Frees the state of a request. Accepts NULL. */
void lq_admin_scan_free(struct lq_admin_scan *scan);

/* Appends the row of a lock listing that shows the holder in `match` (lq_admin_locks.c). Returns
 * what it counts toward LQ_PAGE_BYTES. */
size_t lq_admin_add_row(json_t *rows, const struct lq_node_view *view,
                        const struct lq_grant_match *match, uint64_t now_ms);

/* Returns a request with the fields "by" and "reason" of `body` (lq_admin_force_release.c).
 * `ret_token` receives the required field "token"; if it is NULL, that field is not allowed. Any other
 * field fails the query. Even then, the caller must pass the result to lq_operator_request_drop. */
struct lq_operator_request *lq_admin_operator_new(struct lq_admin_query *query, json_t *body,
                                                  uint64_t *ret_token);

/* Parses the body of a forced release like that, and starts the release without any grants. Ends
 * the query, and returns NULL with the error in `query->fault` if it is invalid or the server cannot
 * release locks now. The caller must pass the result to lq_operator_request_drop. */
struct lq_operator_request *lq_admin_force_begin(struct lq_admin_query *query, uint64_t *ret_token);

/* Returns why this server cannot submit a forced release now, or NULL if it can. */
const char *lq_admin_force_obstacle(const struct lq_node_view *view);

struct lq_admin_response lq_admin_grant_summary(const struct lq_admin_request *request);
struct lq_admin_response lq_admin_bulk_release(const struct lq_admin_request *request);

#endif
