/* POST /v1/grants/release: force-releases the grants that match a key prefix and a holder, up to a
 * given token (openapi.yaml).
 *
 * The job alternates between scanning for a batch of grants and waiting for the outcomes of their
 * releases. Each release is an ordinary FORCE_RELEASE command that names its token, so a stale
 * table cannot cause the release of a successor. */
#include "lq_admin_grants.h"
#include "lq_admin_pools.h"
#include "lq_log.h"

/* Limits of a batch, which is all that one request has in flight. Each release may grant the lock
 * to a waiter, which costs a system call. */
#define BATCH_GRANTS    LQ_ITERATION_EXPIRES
#define BATCH_KEY_BYTES ((size_t)32768)

static bool submit(void *context, const struct lq_grant_match *match)
{
    struct lq_admin_scan *scan = context;
    lq_operator_release(scan->force, scan->view->sessions, match->key, match->key_len,
                        match->holder.token);
    scan->release.batch_bytes += match->key_len;
    return scan->force->counts[LQ_OPERATOR_PENDING] < BATCH_GRANTS &&
           scan->release.batch_bytes < BATCH_KEY_BYTES;
}

static uint64_t count_unknown(const struct lq_operator_request *force)
{
    return force->counts[LQ_OPERATOR_UNKNOWN] + force->counts[LQ_OPERATOR_PENDING];
}

/* Logs one line for the whole request. The lines for individual grants are rate-limited, so they
 * would be an incomplete record. */
static void audit(const struct lq_admin_scan *scan)
{
    const struct lq_grant_filter *filter = &scan->grants.filter;
    const struct lq_operator_request *force = scan->force;
    const struct lq_caller *by = force->caller;
    uint64_t released = force->counts[LQ_OPERATOR_RELEASED];
    if (released + count_unknown(force) > 0) {
        lq_log(LQ_LOG_WARN, "locks were released by force", LQ_NUMBER("released", released),
               LQ_NUMBER("unknown", count_unknown(force)), LQ_NUMBER("up_to", filter->max_token),
               by == NULL ? LQ_TEXT("by", "") : lq_log_bytes("by", by->name, by->len),
               lq_log_bytes("reason", force->reason, force->reason_len),
               lq_log_bytes("holder", filter->holder, filter->holder_len),
               lq_log_bytes("prefix", filter->prefix, filter->prefix_len));
    }
}

/* Ends the request. `next` is NULL if no matching grant remains. `problem` is NULL unless the
 * request stopped early. */
static struct lq_admin_response respond(const struct lq_admin_scan *scan,
                                        const struct lq_grant_cursor *next, const char *problem)
{
    const struct lq_operator_request *force = scan->force;
    struct lq_admin_response response = lq_admin_success(LQ_STATUS_OK, problem != NULL ? "stopped"
                                                                       : next != NULL  ? "more"
                                                                                      : "released");
    lq_json_set_number(response.json, "released", force->counts[LQ_OPERATOR_RELEASED]);
    lq_json_set_number(response.json, "not_held", force->counts[LQ_OPERATOR_NOT_HELD]);
    lq_json_set_number(response.json, "unknown", count_unknown(force));
    lq_admin_scan_set_next(response.json, next);
    lq_json_set_text(response.json, "message", problem == NULL ? "" : problem);
    lq_json_set_number(response.json, "reservations_left", scan->release.n_reservations);
    audit(scan);
    return response;
}

static struct lq_admin_response give_up(const struct lq_admin_job *job)
{
    return respond(job->scan, &job->scan->release.batch_start,
                   "the request timed out, or the server is stopping");
}

/* Checks the outcomes of the latest batch. Returns the response if the request is over. */
static struct lq_admin_response collect(struct lq_admin_job *job, const struct lq_node_view *view)
{
    struct lq_admin_scan *scan = job->scan;
    const uint64_t *counts = scan->force->counts;
    if (counts[LQ_OPERATOR_PENDING] > 0) {
        return (struct lq_admin_response){0};
    }
    if (counts[LQ_OPERATOR_REFUSED] + counts[LQ_OPERATOR_UNKNOWN] > 0) {
        return respond(scan, &scan->release.batch_start, "the node lost contact with the leader");
    }
    job->is_waiting = false;
    scan->release.batch_start = scan->grants.next;
    scan->release.batch_bytes = 0;
    if (scan->release.is_scanned || lq_admin_scan_is_due(scan, view)) {
        return respond(scan, scan->release.is_scanned ? NULL : &scan->grants.next, NULL);
    }
    return (struct lq_admin_response){0};
}

static struct lq_admin_response step(struct lq_admin_job *job, const struct lq_node_view *view)
{
    struct lq_admin_scan *scan = job->scan;
    if (!job->is_waiting) {
        const struct lq_grant_filter *filter = &scan->grants.filter;
        const char *obstacle = lq_admin_force_obstacle(view);
        scan->release.n_reservations =
            lq_admin_count_reservations(view->locks, filter->prefix, filter->prefix_len);
        if (obstacle != NULL) {
            return respond(scan, &scan->release.batch_start, obstacle);
        }
        scan->release.is_scanned = lq_admin_scan_step(job, view);
        job->is_waiting = true;
    }
    return collect(job, view);
}

/* Rejects a request that would release more than its sender can have meant. */
static void check_scope(struct lq_admin_query *query, const struct lq_grant_filter *filter)
{
    bool is_all = lq_admin_query_is(query, "all", "false", "true");
    if (lq_admin_query_take(query, "up_to") == NULL) {
        lq_admin_query_fail(
            query,
            LQ_ADMIN_INVALID("up_to: required parameter is missing; get it from GET /v1/grants"));
    }
    if (filter->prefix_len == 0 && lq_admin_query_take(query, "prefix") != NULL) {
        lq_admin_query_fail(query, LQ_ADMIN_INVALID("prefix: must not be empty"));
    }
    if (is_all == (filter->prefix_len > 0 || filter->holder_len > 0)) {
        lq_admin_query_fail(
            query, LQ_ADMIN_INVALID("expected a prefix, a holder or both, or else all=true"));
    }
}

struct lq_admin_response lq_admin_bulk_release(const struct lq_admin_request *request)
{
    struct lq_admin_query query = {.request = request};
    struct lq_admin_scan scan = {.grants.visit = submit, .release = {.is_scanned = false}};
    lq_admin_scan_parse(&query, &scan.grants);
    check_scope(&query, &scan.grants.filter);
    scan.force = lq_admin_force_begin(&query, NULL);
    if (scan.force == NULL) {
        return query.fault;
    }
    scan.release.batch_start = scan.grants.next;
    return lq_admin_scan_defer(&(struct lq_admin_job){.step = step, .give_up = give_up}, &scan);
}
