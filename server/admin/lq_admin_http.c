/* Turns a connection's input into requests for the routes, and their responses into its output. */
#include "lq_admin_impl.h"
#include "lq_admin_runs.h"
#include "lq_check.h"
#include "lq_clock.h"
#include "lq_log.h"
#include "lq_mem.h"
#include "lq_secret.h"

#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>

/* A client repeats a request to change the cluster until the change is done. To avoid flooding the
 * log, identical requests are logged at most once per this many ms. */
#define CHANGE_LOG_MS 2000

static const struct lq_http_rules rules = {.target_max = LQ_HTTP_HEAD_MAX,
                                           .fields_max = LQ_ADMIN_FIELDS_MAX,
                                           .body_max = LQ_ADMIN_BODY_MAX,
                                           .large_target = "/v1/lock/reserve?",
                                           .large_body_max = LQ_ADMIN_POOL_BODY_MAX,
                                           .framing_max = LQ_HTTP_HEAD_MAX,
                                           .target_advice = "",
                                           .body_advice = "",
                                           .is_lenient = true};

/* ---- Responses. */

static void add_head(struct lq_admin_conn *conn, const struct lq_admin_response *response,
                     const char *type, uint64_t len)
{
    lq_http_head_begin(&conn->out, (enum lq_status)response->status, lq_clock_http_date());
    if (response->has_runs) {
        lq_http_head_add(&conn->out, "Content-Type", response->type);
        lq_http_head_add(&conn->out, "Transfer-Encoding", conn->is_http_1_0 ? NULL : "chunked");
    } else {
        lq_http_head_add_content(&conn->out, response->type != NULL ? response->type : type, len);
    }
    lq_http_head_add(&conn->out, "Content-Security-Policy",
                     response->policy != NULL ? response->policy : "default-src 'none'");
    lq_http_head_add(&conn->out, "Allow", response->allow);
    lq_http_head_end(&conn->out, conn->keeps_alive, conn->is_http_1_0);
}

static void add_message(struct lq_admin_conn *conn, const struct lq_admin_response *response,
                        const char *type, const char *body)
{
    LQ_CHECK(body != NULL);
    add_head(conn, response, type, strlen(body) + 1);
    if (!conn->is_head) {
        lq_http_add(&conn->out, body);
        lq_http_add(&conn->out, "\n");
    }
}

static void begin_scrape(struct lq_admin_conn *conn, const struct lq_admin_response *response)
{
    conn->keeps_alive = conn->keeps_alive && !conn->is_http_1_0;
    conn->is_scraping = !conn->is_head;
    conn->scraped_metrics = 0;
    conn->scraped_key_len = 0;
    if (conn->is_http_1_0) { /* without chunks, a clean close would make a part look complete */
        lq_stream_reset_on_close(&conn->stream, true);
    }
    add_head(conn, response, NULL, 0);
    if (conn->is_scraping) {
        lq_http_add_chunk(&conn->out, response->text, strlen(response->text), conn->is_http_1_0);
        lq_http_add_chunk(&conn->out, "\n", 1, conn->is_http_1_0);
    }
}

void lq_admin_http_continue(struct lq_admin_conn *conn)
{
    struct lq_buffer block;
    conn->is_scraping = lq_admin_continue_scrape(conn, &block);
    if (block.len > 0) {
        lq_http_add_chunk(&conn->out, block.bytes, block.len, conn->is_http_1_0);
    }
    if (!conn->is_scraping) {
        lq_http_add_chunk(&conn->out, "", 0, conn->is_http_1_0);
    }
    lq_buffer_done(&block);
}

void lq_admin_http_respond(struct lq_admin_conn *conn, struct lq_admin_response response)
{
    bool is_download = response.json == NULL && response.text == NULL;
    if (is_download) {
        add_head(conn, &response, "application/octet-stream", lq_admin_snapshot_len(conn->job));
    } else if (response.has_runs) {
        begin_scrape(conn, &response);
    } else if (response.json != NULL) {
        char *text = json_dumps(response.json, JSON_INDENT(2));
        add_message(conn, &response, "application/json", text);
        lq_free(text);
    } else {
        add_message(conn, &response, "text/plain", response.text);
    }
    json_decref(response.json);
    lq_free(response.memory);
    if (!is_download || conn->is_head) {
        lq_admin_job_free(conn->job);
        conn->job = NULL;
    }
    conn->phase = LQ_ADMIN_WRITING;
    conn->since_ms = lq_clock_ms();
}

/* ---- Decoding the target. */

/* Writes a string at `*at`, and advances past it. An invalid escape stands for itself. */
static struct lq_http_span decode(struct lq_http_span span, char plus, char **at)
{
    struct lq_http_span decoded = {.text = *at};
    while (span.len > 0) {
        (void)lq_http_span_decode(&span, plus, (uint8_t *)*at + decoded.len++);
    }
    (*at)[decoded.len] = '\0';
    *at += decoded.len + 1;
    return decoded;
}

/* `memory` needs room for the target, and for a NUL after the path and after each name and value. */
static void decode_target(const struct lq_http_target *target, char *memory,
                          struct lq_admin_request *request)
{
    const char *query = target->query;
    struct lq_http_span name, value;
    request->path = decode(target->path, '+', &memory).text;
    while (request->n_parameters < LQ_ADMIN_PARAMETERS_MAX &&
           lq_http_query_next(&query, &name, &value)) {
        if (name.len > 0 || value.len > 0) {
            name = decode(name, ' ', &memory);
            value = decode(value, ' ', &memory);
            request->parameters[request->n_parameters++] =
                (struct lq_admin_parameter){name.text, value.text, value.len};
        }
    }
}

/* ---- Requests. */

static void log_change(struct lq_admin *admin, const struct lq_admin_request *request,
                       bool has_secret)
{
    char key[LQ_LIMITER_KEY];
    if (snprintf(key, sizeof key, "%s %.*s", request->path, (int)request->body_len, request->body) >
            0 &&
        lq_limiter_allows(&admin->changes, key, lq_clock_ms(), CHANGE_LOG_MS)) {
        lq_log(LQ_LOG_INFO, "a change of the cluster was asked for",
               LQ_TEXT("method", request->method), LQ_TEXT("path", request->path),
               has_secret ? LQ_TEXT("body", LQ_REDACTED)
                          : lq_log_bytes("body", (const uint8_t *)request->body, request->body_len),
               LQ_TEXT("client", request->address), LQ_TEXT("by", request->by),
               LQ_TEXT(request->names == NULL ? NULL : "name", request->names));
    }
}

/* Load balancers send health probes with any Host header. */
static bool is_health_probe(const struct lq_admin_request *request)
{
    return strcmp(request->path, "/livez") == 0 || strcmp(request->path, "/readyz") == 0;
}

/* Checks the host to prevent DNS rebinding. Over TLS this is unnecessary, because the browser has
 * already checked the host against the certificate. */
static struct lq_admin_response dispatch(struct lq_admin *admin, const char *host,
                                         const struct lq_admin_request *request)
{
    const struct lq_node_view *view = request->view;
    struct lq_admin_response response;
    struct utsname machine;
    bool is_foreign = !request->is_encrypted &&
                      !lq_web_host_is_known(host, admin->address.host, view->members) &&
                      !lq_web_host_is_known(host, view->name, view->members) &&
                      !(uname(&machine) == 0 && lq_web_host_is_machine(host, machine.nodename));
    if (is_foreign && !is_health_probe(request)) {
        return lq_admin_error(LQ_STATUS_FORBIDDEN, "host",
                              "this server is not known as '%s': use its IP address or its host "
                              "name, or start it with this host as --name or LOQUETD_NAME",
                              host);
    }
    response = lq_admin_response(request);
    if (is_foreign && response.status == LQ_STATUS_SERVICE_UNAVAILABLE) {
        response.text = "not ready"; /* the reason may contain addresses and the cluster id */
    }
    if (response.is_change) {
        log_change(admin, request, response.has_secret);
    }
    return response;
}

/* Returns NULL for a request that cannot be from a web page, because browsers let no script set a
 * header that starts with "Sec-" (Fetch standard, "forbidden request-header"). */
static const char *host_to_check(const struct lq_http_request *http,
                                 const struct lq_http_target *target)
{
    if (http->headers[LQ_HEADER_SEC_LOQUET_CLIENT] != NULL) {
        return NULL;
    }
    return target->authority[0] != '\0' ? target->authority : http->headers[LQ_HEADER_HOST];
}

/* Scripts get every error as JSON. */
static bool is_browser_at_root(const struct lq_admin_request *request, const char *agent)
{
    return strcmp(request->path, "/") == 0 && agent != NULL &&
           strncmp(agent, "Mozilla/", strlen("Mozilla/")) == 0;
}

static void serve(struct lq_admin_conn *conn, struct lq_http_request http)
{
    struct lq_admin *admin = conn->admin;
    const char *by = http.headers[LQ_HEADER_LOQUET_BY];
    char memory[LQ_HTTP_HEAD_MAX + 1 + 2 * LQ_ADMIN_PARAMETERS_MAX];
    struct lq_admin_request request = {.user = &admin->user,
                                       .view = admin->user.view(admin->user.context),
                                       .method = http.method,
                                       .content_type = http.headers[LQ_HEADER_CONTENT_TYPE],
                                       .body = http.body,
                                       .body_len = http.body_len,
                                       .address = conn->address,
                                       .by = by == NULL ? "" : by,
                                       .names = conn->names,
                                       .identity = lq_tls_identity(&conn->stream),
                                       .is_encrypted = conn->stream.tls != NULL,
                                       .has_room = lq_admin_has_room(conn)};
    struct lq_admin_response response;
    struct lq_http_target target;
    conn->keeps_alive = http.keeps_alive;
    conn->is_http_1_0 = http.is_http_1_0;
    lq_http_target_split(http.target, &target);
    decode_target(&target, memory, &request);
    response = dispatch(admin, host_to_check(&http, &target), &request);
    if (response.status == LQ_STATUS_FORBIDDEN &&
        is_browser_at_root(&request, http.headers[LQ_HEADER_USER_AGENT])) {
        response = lq_admin_error_page(response);
    }
    if (response.job != NULL) {
        lq_admin_job_begin(conn, response.job);
    } else {
        lq_admin_http_respond(conn, response);
    }
}

static void reject(struct lq_admin_conn *conn, const struct lq_http_error *error)
{
    conn->keeps_alive = false;
    conn->is_rejected = true;
    lq_admin_http_respond(conn,
                          lq_admin_error(lq_http_status_of(error->code)->number,
                                         error->code == LQ_HTTP_INVALID ? "invalid" : "too_large",
                                         "%s", error->message));
}

size_t lq_admin_http_input(struct lq_admin_conn *conn, const uint8_t *bytes, size_t len)
{
    struct lq_http_error error;
    enum lq_http_parsed parsed;
    size_t used = len;
    if (conn->parser == NULL) {
        conn->parser = lq_http_parser_new(&rules);
    }
    parsed = lq_http_parser_feed(conn->parser, bytes, len, &used, &error);
    conn->is_head = lq_http_parser_is_head(conn->parser);
    switch (parsed) {
    case LQ_HTTP_PARSED_MORE:
        return len;
    case LQ_HTTP_PARSED_CONTINUE:
        lq_http_add(&conn->out, LQ_HTTP_CONTINUE);
        return len;
    case LQ_HTTP_PARSED_REQUEST:
        serve(conn, lq_http_parser_request(conn->parser));
        break;
    case LQ_HTTP_PARSED_BAD:
    case LQ_HTTP_PARSED_PROBE:
        reject(conn, &error);
        break;
    }
    lq_http_parser_free(conn->parser);
    conn->parser = NULL;
    lq_admin_wake(conn->admin);
    return used;
}
