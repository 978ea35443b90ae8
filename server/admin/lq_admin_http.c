/* The libmicrohttpd callbacks. libmicrohttpd calls `on_request` once when the headers have arrived,
 * then with each chunk of the body, and once more when the request is complete. That last call
 * either queues the response or starts a job (a deferred response). When the job is done, one
 * further call queues its response. */
#include "lq_admin_impl.h"
#include "lq_admin_input_limits.h"
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_log.h"
#include "lq_mem.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A client repeats a request to change the cluster until the change is done. To avoid flooding the
 * log, identical requests are logged at most once per this many ms. */
#define CHANGE_LOG_MS 2000

/* A request that is being received. */
struct input {
    struct lq_admin_job *job; /* owned; NULL if none */
    size_t len;               /* body bytes received, including discarded ones */
    char body[LQ_ADMIN_BODY_MAX];
};

static const char *header_of(struct MHD_Connection *connection, const char *name)
{
    return MHD_lookup_connection_value(connection, MHD_HEADER_KIND, name);
}

static struct lq_admin_conn *conn_of(struct MHD_Connection *connection)
{
    return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

/* ---- Responses. */

static bool add_header(struct MHD_Response *response, const char *name, const char *value)
{
    return MHD_add_response_header(response, name, value) == MHD_YES;
}

enum MHD_Result lq_admin_http_respond(struct MHD_Connection *connection, unsigned status,
                                      struct MHD_Response *response, const char *type)
{
    bool is_queued;
    if (response == NULL) {
        return MHD_NO;
    }
    is_queued = add_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, type) &&
                add_header(response, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store") &&
                add_header(response, "X-Content-Type-Options", "nosniff") &&
                MHD_queue_response(connection, status, response) == MHD_YES;
    MHD_destroy_response(response);
    return is_queued ? MHD_YES : MHD_NO;
}

/* Builds the libmicrohttpd response. Returns NULL on failure. */
static struct MHD_Response *response_for(const struct lq_admin_response *response)
{
    const char *policy = response->policy == NULL ? "default-src 'none'" : response->policy;
    char *text;
    size_t len;
    struct MHD_Response *http;
    if (response->json == NULL) {
        text = lq_malloc(strlen(response->text) + 2);
        len = (size_t)(stpcpy(text, response->text) - text);
    } else {
        text = json_dumps(response->json, JSON_INDENT(2));
        LQ_CHECK(text != NULL);
        len = strlen(text);
        text = lq_realloc(text, len + 2, 1);
    }
    text[len++] = '\n';
    http = MHD_create_response_from_buffer_with_free_callback(len, text, lq_free);
    if (http == NULL) {
        lq_free(text);
        return NULL;
    }
    if (!add_header(http, "Content-Security-Policy", policy) ||
        (response->allow[0] != '\0' && !add_header(http, MHD_HTTP_HEADER_ALLOW, response->allow))) {
        MHD_destroy_response(http);
        return NULL;
    }
    return http;
}

/* Queues a response and frees what it owns. Returning MHD_NO closes the connection. */
static enum MHD_Result reply(struct MHD_Connection *connection, struct lq_admin_response response)
{
    const char *type = response.type != NULL   ? response.type
                       : response.json == NULL ? "text/plain"
                                               : "application/json";
    enum MHD_Result result =
        lq_admin_http_respond(connection, response.status, response_for(&response), type);
    json_decref(response.json);
    lq_free(response.memory);
    return result;
}

static struct lq_admin_response too_long(void)
{
    return lq_admin_error(MHD_HTTP_CONTENT_TOO_LARGE, "too_large",
                          "the request body exceeds %d bytes", LQ_ADMIN_BODY_MAX);
}

static enum MHD_Result add_parameter(void *context, enum MHD_ValueKind kind, const char *name,
                                     size_t name_len, const char *value, size_t len)
{
    struct lq_admin_request *request = context;
    (void)kind;
    if (name_len > 0 || len > 0) {
        request->parameters[request->n_parameters++] =
            (struct lq_admin_parameter){name, value == NULL ? "" : value, len};
    }
    return request->n_parameters < LQ_ADMIN_PARAMETERS_MAX ? MHD_YES : MHD_NO;
}

static void read_headers(struct MHD_Connection *connection, struct lq_admin_request *request)
{
    const char *by = header_of(connection, "Loquet-By");
    const struct lq_admin_conn *conn = conn_of(connection);
    request->content_type = header_of(connection, MHD_HTTP_HEADER_CONTENT_TYPE);
    request->address = conn->address;
    request->is_encrypted = conn->is_encrypted;
    request->names = conn->names[0] == '\0' ? NULL : conn->names;
    request->by = by == NULL ? "" : by;
    (void)MHD_get_connection_values_n(connection, MHD_GET_ARGUMENT_KIND, add_parameter, request);
}

static void log_change(struct lq_admin *admin, const struct lq_admin_request *request)
{
    char key[LQ_LIMITER_KEY];
    if (snprintf(key, sizeof key, "%s %.*s", request->path, (int)request->body_len, request->body) >
            0 &&
        lq_limiter_allows(&admin->changes, key, lq_clock_ms(), CHANGE_LOG_MS)) {
        lq_log(LQ_LOG_INFO, "a change of the cluster was asked for",
               LQ_TEXT("method", request->method), LQ_TEXT("path", request->path),
               lq_log_bytes("body", (const uint8_t *)request->body, request->body_len),
               LQ_TEXT("client", request->address), LQ_TEXT("by", request->by),
               LQ_TEXT(request->names == NULL ? NULL : "name", request->names));
    }
}

/* Load balancers send health probes with any Host header. */
static bool is_health_probe(const struct lq_admin_request *request)
{
    return strcmp(request->path, "/livez") == 0 || strcmp(request->path, "/readyz") == 0;
}

static struct lq_admin_response handle_request(struct lq_admin *admin,
                                               struct MHD_Connection *connection,
                                               struct lq_admin_request *request)
{
    const char *host = header_of(connection, MHD_HTTP_HEADER_HOST);
    struct lq_admin_response response;
    bool is_foreign;
    request->view = admin->user.view(admin->user.context);
    /* Check the Host header to prevent DNS rebinding. Over TLS this is unnecessary, because the
     * browser has already checked the host against the certificate. */
    is_foreign = !conn_of(connection)->is_encrypted &&
                 !lq_web_host_is_known(host, admin->address.host, request->view->members) &&
                 !lq_web_host_is_known(host, request->view->name, request->view->members);
    if (is_foreign && !is_health_probe(request)) {
        return lq_admin_error(MHD_HTTP_FORBIDDEN, "host",
                              "this server is not known as '%s': use its IP address or the host in "
                              "its admin or peer address, or start it with this host as --name",
                              host);
    }
    if (request->body_len > LQ_ADMIN_BODY_MAX) {
        return too_long();
    }
    read_headers(connection, request);
    request->has_room = lq_admin_has_room(admin);
    response = lq_admin_response(request);
    if (is_foreign && response.status == MHD_HTTP_SERVICE_UNAVAILABLE) {
        response.text = "not ready"; /* the reason may contain addresses and the cluster id */
    }
    return response;
}

/* ---- Jobs: requests whose response is deferred. */

void lq_admin_http_suspend(struct lq_admin *admin, struct MHD_Connection *connection)
{
    lq_eviction_remove(&admin->evictable, &conn_of(connection)->in_evictable);
    lq_list_remove(&conn_of(connection)->in_conns);
    MHD_suspend_connection(connection);
}

void lq_admin_http_resume(struct lq_admin *admin, struct MHD_Connection *connection)
{
    lq_admin_conn_refresh(admin, conn_of(connection));
    lq_admin_conn_allow_eviction(admin, conn_of(connection));
    MHD_resume_connection(connection);
}

void lq_admin_http_progress(struct lq_admin *admin, struct MHD_Connection *connection)
{
    if (!lq_list_is_empty(&conn_of(connection)->in_conns)) {
        lq_admin_conn_refresh(admin, conn_of(connection));
    }
}

static enum MHD_Result reply_for(struct MHD_Connection *connection, struct lq_admin_job *job)
{
    struct lq_admin_response response = job->response;
    if (response.json == NULL) {
        struct lq_admin_conn *conn = conn_of(connection);
        lq_eviction_remove(&job->admin->evictable, &conn->in_evictable);
        conn->is_protected = conn->is_encrypted;
        return lq_admin_snapshot_reply(job);
    }
    json_incref(response.json);
    return reply(connection, response);
}

/* ---- Requests. */

/* Called with the URL of each request, before its query is parsed. Returns the initial request
 * context. */
static void *on_url(void *admin, const char *url, struct MHD_Connection *connection)
{
    struct lq_admin_conn *conn = conn_of(connection);
    if (conn != NULL) {
        conn->is_unanswered = true;
        lq_admin_limit_url(admin, conn, url == NULL ? "" : url);
    }
    return NULL;
}

/* Handles the arrival of the headers. If Content-Length is far too large, rejects the request
 * without reading the body. */
static enum MHD_Result begin(struct lq_admin *admin, struct MHD_Connection *connection,
                             void **ret_input)
{
    struct lq_admin_conn *conn = conn_of(connection);
    const char *length = header_of(connection, MHD_HTTP_HEADER_CONTENT_LENGTH);
    if (!lq_admin_limit_headers(admin, conn, connection)) {
        return MHD_NO;
    }
    if (length != NULL && strtoull(length, NULL, 10) > LQ_ADMIN_DISCARD_MAX) {
        conn->is_unanswered = false;
        return reply(connection, too_long());
    }
    conn->is_in_body = true;
    conn->n_stuck_runs = 0;
    *ret_input = lq_calloc(1, sizeof(struct input));
    return MHD_YES;
}

static enum MHD_Result append_body(struct lq_admin *admin, struct lq_admin_conn *conn,
                                   struct input *input, struct lq_view piece)
{
    if (input->len < LQ_ADMIN_BODY_MAX) {
        size_t room = LQ_ADMIN_BODY_MAX - input->len;
        memcpy(input->body + input->len, piece.bytes, piece.len < room ? piece.len : room);
    }
    input->len += piece.len;
    conn->n_stuck_runs = 0;
    if (input->len > LQ_ADMIN_DISCARD_MAX) {
        lq_admin_reject_body(admin, conn);
        return MHD_NO;
    }
    return MHD_YES;
}

/* libmicrohttpd dictates the parameter list. NOLINTNEXTLINE(readability-function-size) */
static enum MHD_Result on_request(void *context, struct MHD_Connection *connection,
                                  const char *path, const char *method, const char *version,
                                  const char *bytes, size_t *bytes_left, void **request_context)
{
    struct lq_admin *admin = context;
    struct input *input = *request_context;
    struct lq_admin_request request = {.user = &admin->user, .method = method, .path = path};
    struct lq_admin_response response;
    struct lq_admin_conn *conn = conn_of(connection);
    (void)version;
    if (conn == NULL || conn->is_closing || (conn->is_encrypted && conn->tunnel == NULL)) {
        /* The connection was closed, possibly because the client is no longer authorized. Do not
         * process any request that is still buffered. */
        return MHD_NO;
    }
    if (input == NULL) {
        return begin(admin, connection, request_context);
    }
    if (*bytes_left > 0) {
        size_t len = *bytes_left;
        *bytes_left = 0;
        return append_body(admin, conn, input, (struct lq_view){(const uint8_t *)bytes, len});
    }
    if (input->job != NULL) {
        return reply_for(connection, input->job);
    }
    if (!lq_admin_limit_headers(admin, conn, connection)) { /* now including trailers */
        return MHD_NO;
    }
    conn->is_in_body = conn->is_unanswered = false;
    request.body = input->body;
    request.body_len = input->len;
    response = handle_request(admin, connection, &request);
    if (response.is_change) {
        log_change(admin, &request);
    }
    if (response.job == NULL) {
        return reply(connection, response);
    }
    input->job = response.job;
    return lq_admin_job_begin(admin, input->job, connection) ? MHD_YES
                                                             : reply_for(connection, input->job);
}

/* ---- Request completion and daemon setup. */

static void on_completed(void *context, struct MHD_Connection *connection, void **request_context,
                         enum MHD_RequestTerminationCode code)
{
    struct lq_admin *admin = context;
    struct lq_admin_conn *conn = conn_of(connection);
    struct input *input = *request_context;
    if (input != NULL) {
        lq_admin_job_free(input->job);
        lq_free(input);
    }
    *request_context = NULL;
    if (conn != NULL) {
        if (code == MHD_REQUEST_TERMINATED_WITH_ERROR && conn->is_unanswered) {
            lq_admin_reject_unparsed(admin, conn);
        }
        conn->is_in_body = conn->is_unanswered = false;
    }
    if (code == MHD_REQUEST_TERMINATED_COMPLETED_OK && conn != NULL &&
        !lq_list_is_empty(&conn->in_conns)) {
        lq_admin_conn_refresh(admin, conn);
        lq_admin_conn_allow_eviction(admin, conn);
    }
}

struct MHD_Daemon *lq_admin_http_start(struct lq_admin *admin)
{
    return MHD_start_daemon(MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME, 0,
                            NULL, NULL, on_request, admin, MHD_OPTION_NOTIFY_CONNECTION,
                            lq_admin_conn_notify, admin, MHD_OPTION_NOTIFY_COMPLETED, on_completed,
                            admin, MHD_OPTION_CONNECTION_LIMIT, (unsigned)LQ_ADMIN_CONNS_MAX,
                            MHD_OPTION_CONNECTION_MEMORY_LIMIT, LQ_ADMIN_CONN_BYTES,
                            MHD_OPTION_URI_LOG_CALLBACK, on_url, admin, MHD_OPTION_END);
}
