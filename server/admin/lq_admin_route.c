/* Routes admin requests to their handlers by method and path.
 *
 * A new route needs a row here, a handler declared in lq_admin_impl.h, an entry in openapi.yaml,
 * and a row in `route_rows` in test_admin.c. A handler that is slow or waits for the cluster must
 * be a job (lq_admin_async_job.c). Connect it to the server in lq_server_admin_adapter.c or
 * lq_node_status.c. If `loquet` uses it, parse the response in client/cli/admin;
 * test_admin_status_json.c checks the server against that parser. */
#include "lq_admin_grants.h"
#include "lq_admin_pools.h"
#include "lq_admin_reports.h"
#include "lq_admin_runs.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* In a pattern, '#' matches a node id. */
static const struct route {
    const char *method;
    const char *pattern;
    struct lq_admin_response (*response)(const struct lq_admin_request *request);
    enum { ANY, CLUSTER } where;
    enum lq_admin_access access;
} routes[] = {
    {"GET", "/", lq_admin_web_ui, ANY, LQ_ACCESS_SEE_ANY_KEY},
    {"GET", "/livez", lq_admin_livez, ANY, LQ_ACCESS_OPEN},
    {"GET", "/readyz", lq_admin_readyz, ANY, LQ_ACCESS_OPEN},
    {"GET", "/v1/status", lq_admin_status, ANY, LQ_ACCESS_SEE_ANY_KEY},
    {"GET", "/metrics", lq_admin_metrics, ANY, LQ_ACCESS_SEE_ANY_KEY},
    {"GET", "/v1/locks", lq_admin_locks, ANY, LQ_ACCESS_SEE_PREFIX},
    {"GET", "/v1/lock", lq_admin_lock, ANY, LQ_ACCESS_SEE_KEY},
    {"GET", "/v1/pool", lq_admin_pool, ANY, LQ_ACCESS_SEE_KEY},
    {"GET", "/v1/reservations", lq_admin_reservations, ANY, LQ_ACCESS_SEE_PREFIX},
    {"GET", "/v1/runs", lq_admin_runs, ANY, LQ_ACCESS_SEE_PREFIX},
    {"GET", "/v1/history", lq_admin_history, ANY, LQ_ACCESS_SEE_KEY},
    {"GET", "/v1/activity", lq_admin_activity, ANY, LQ_ACCESS_SEE_ANY_KEY},
    {"GET", "/v1/ping", lq_admin_ping, ANY, LQ_ACCESS_SEE_ANY_KEY},
    {"POST", "/v1/lock/release", lq_admin_force, ANY, LQ_ACCESS_ADMIN_KEY},
    {"POST", "/v1/lock/reserve", lq_admin_reserve, ANY, LQ_ACCESS_ADMIN_KEY},
    {"POST", "/v1/lock/unreserve", lq_admin_unreserve, ANY, LQ_ACCESS_ADMIN_KEY},
    {"GET", "/v1/grants", lq_admin_grant_summary, ANY, LQ_ACCESS_SEE_PREFIX},
    {"POST", "/v1/grants/release", lq_admin_bulk_release, ANY, LQ_ACCESS_ADMIN_PREFIX},
    {"GET", "/v1/revocations", lq_admin_revocations, ANY, LQ_ACCESS_SEE_ALL},
    {"POST", "/v1/revocations", lq_admin_revoke, ANY, LQ_ACCESS_ADMIN_ALL},
    {"POST", "/v1/revocations/lift", lq_admin_lift, ANY, LQ_ACCESS_ADMIN_ALL},
    {"GET", "/v1/snapshot", lq_admin_snapshot, CLUSTER, LQ_ACCESS_BACKUP},
    {"POST", "/v1/snapshot/saved", lq_admin_backup_saved, CLUSTER, LQ_ACCESS_BACKUP},
    {"POST", "/v1/snapshot/failed", lq_admin_backup_failed, CLUSTER, LQ_ACCESS_BACKUP},
    {"GET", "/v1/members", lq_admin_members, CLUSTER, LQ_ACCESS_SEE_ANY_KEY},
    {"POST", "/v1/members", lq_admin_add, CLUSTER, LQ_ACCESS_ADMIN_ALL},
    {"POST", "/v1/members/#/promote", lq_admin_promote, CLUSTER, LQ_ACCESS_ADMIN_ALL},
    {"POST", "/v1/members/#/demote", lq_admin_demote, CLUSTER, LQ_ACCESS_ADMIN_ALL},
    {"POST", "/v1/members/#/replace", lq_admin_replace, CLUSTER, LQ_ACCESS_ADMIN_ALL},
    {"POST", "/v1/members/#/update", lq_admin_update, CLUSTER, LQ_ACCESS_ADMIN_ALL},
    {"POST", "/v1/members/#/remove", lq_admin_remove, CLUSTER, LQ_ACCESS_ADMIN_ALL},
    {"DELETE", "/v1/members/#", lq_admin_remove, CLUSTER, LQ_ACCESS_ADMIN_ALL},
    {"POST", "/v1/leader/transfer", lq_admin_transfer, CLUSTER, LQ_ACCESS_ADMIN_ALL},
    {"POST", "/v1/cluster/init", lq_admin_init, CLUSTER, LQ_ACCESS_ADMIN_ALL},
    {"POST", "/v1/cluster/join", lq_admin_join, CLUSTER, LQ_ACCESS_ADMIN_ALL},
    {"POST", "/v1/cluster/rejoin", lq_admin_rejoin, CLUSTER, LQ_ACCESS_ADMIN_ALL},
    {"POST", "/v1/cluster/end-quarantine", lq_admin_end_quarantine, CLUSTER, LQ_ACCESS_ADMIN_ALL},
    {"POST", "/v1/cluster/raise", lq_admin_raise, CLUSTER, LQ_ACCESS_ADMIN_ALL},
};

#define N_ROUTES (sizeof routes / sizeof *routes)

/* Parses the digits at `*path` and advances past them. Returns false if there are none. An invalid
 * node id (0, or more than 32 bits) is returned as 0. */
static bool parse_node(const char **path, uint32_t *ret_node)
{
    size_t len = strspn(*path, "0123456789");
    uint64_t node = 0;
    for (size_t i = 0; i < len && node <= UINT32_MAX; i++) {
        node = node * 10 + (uint64_t)((*path)[i] - '0');
    }
    *path += len;
    *ret_node = node <= UINT32_MAX ? (uint32_t)node : 0;
    return len > 0;
}

static bool has_node(const struct route *route)
{
    return strchr(route->pattern, '#') != NULL;
}

static bool matches(const struct route *route, const char *path, uint32_t *ret_node)
{
    for (const char *at = route->pattern; *at != '\0'; at++) {
        if (*at == '#') {
            if (!parse_node(&path, ret_node)) {
                return false;
            }
        } else if (*at != *path++) {
            return false;
        }
    }
    return *path == '\0';
}

static void allow(struct lq_admin_response *response, const char *method)
{
    size_t len = strlen(response->allow);
    bool is_get = strcmp(method, "GET") == 0;
    (void)snprintf(response->allow + len, sizeof response->allow - len, "%s%s%s",
                   len == 0 ? "" : ", ", method, is_get ? ", HEAD" : "");
}

static struct lq_admin_response refuse_method(const struct lq_admin_request *request)
{
    struct lq_admin_response response =
        lq_admin_error(LQ_STATUS_METHOD_NOT_ALLOWED, "method",
                       "method %s is not allowed for this path", request->method);
    uint32_t node;
    for (size_t i = 0; i < N_ROUTES; i++) {
        if (matches(&routes[i], request->path, &node)) {
            allow(&response, routes[i].method);
        }
    }
    return response;
}

static struct lq_admin_response refuse_path(const struct lq_admin_request *request)
{
    return lq_admin_error(
        LQ_STATUS_NOT_FOUND, "not_found",
        "there is no '%s' endpoint. Valid paths include / (the web UI), /livez, "
        "/readyz, /metrics, /v1/status and /v1/locks; see docs/reference/admin-api.md",
        request->path);
}

static struct lq_admin_response call(const struct route *route,
                                     const struct lq_admin_request *request)
{
    struct lq_admin_response refusal = lq_admin_check_access(request, route->access);
    if (refusal.status != 0) {
        return refusal;
    }
    if (strcmp(route->method, "POST") == 0 && !lq_web_is_json(request->content_type)) {
        return lq_admin_error(LQ_STATUS_UNSUPPORTED_MEDIA_TYPE, "content_type",
                              "a POST needs the header Content-Type: application/json");
    }
    if (route->where == CLUSTER && lq_admin_is_in_memory(request->view)) {
        return lq_admin_error(LQ_STATUS_BAD_REQUEST, "single",
                              "this is an in-memory server, not a cluster node");
    }
    if (has_node(route) && request->node == 0) {
        return lq_admin_error(LQ_STATUS_BAD_REQUEST, "invalid",
                              "the node id in the path must be a number from 1 to %" PRIu32,
                              UINT32_MAX);
    }
    return route->response(request);
}

struct lq_admin_response lq_admin_response(const struct lq_admin_request *request)
{
    struct lq_admin_request read = *request;
    /* HEAD is handled as GET, and lq_admin_http.c omits the body. */
    const char *method = strcmp(request->method, "HEAD") == 0 ? "GET" : request->method;
    struct lq_admin_response refusal;
    bool is_path = false;
    for (size_t i = 0; i < N_ROUTES; i++) {
        if (matches(&routes[i], request->path, &read.node)) {
            is_path = true;
            if (strcmp(routes[i].method, method) == 0) {
                return call(&routes[i], &read);
            }
        }
    }
    refusal = lq_admin_check_access(request, LQ_ACCESS_SEE_ANY_KEY);
    if (refusal.status != 0) {
        return refusal;
    }
    return is_path ? refuse_method(request) : refuse_path(request);
}
