/* Fuzzes the admin API. Any method, path, content type and body must produce one valid response,
 * and only valid membership changes may reach the node. HTTP parsing is left to
 * fuzz_http_parser.c.
 *
 * Input format: one byte selects the node's result for membership changes, and one byte selects the
 * node's state. Four lines follow: method, path with query parameters, content type and host. The
 * rest is the body. */
#include "lq_admin_impl.h"
#include "lq_check.h"
#include "lq_local_backend.h"
#include "lq_mem.h"

#include <errno.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static struct lq_members members;
static struct lq_node_view view;
static enum lq_change_result result;

static const struct lq_node_view *get_view(void *context)
{
    (void)context;
    return &view;
}

static enum lq_change_result change(void *context, enum lq_change_kind kind, uint32_t node,
                                    const char *address)
{
    (void)context;
    LQ_CHECK(node != 0 || kind == LQ_CHANGE_TRANSFER);
    LQ_CHECK((kind == LQ_CHANGE_ADD || kind == LQ_CHANGE_UPDATE) == (address != NULL));
    LQ_CHECK(address == NULL || (address[0] != '\0' && strlen(address) <= LQ_ADDRESS_MAX));
    return result;
}

static enum lq_change_result replace(void *context, uint32_t old_node, uint32_t new_node,
                                     const char *address)
{
    (void)context;
    LQ_CHECK(old_node != 0 && new_node != 0 && address != NULL);
    LQ_CHECK(address[0] != '\0' && strlen(address) <= LQ_ADDRESS_MAX);
    return result;
}

static enum lq_change_result raise_level(void *context)
{
    (void)context;
    return result;
}

static enum lq_init_result rejoin(void *context, uint64_t cluster, uint32_t node, uint32_t replaces)
{
    (void)context;
    (void)replaces;
    LQ_CHECK(cluster != 0 && node != 0);
    return result == LQ_CHANGE_DONE ? LQ_INIT_DONE : LQ_INIT_REFUSED;
}

static const struct lq_admin_user user = {
    .view = get_view, .change = change, .replace = replace, .rejoin = rejoin, .raise = raise_level};

/* Returns the next line as an exactly sized string, which the caller must free. */
static char *take_line(const uint8_t **bytes, size_t *len)
{
    const uint8_t *end = memchr(*bytes, '\n', *len);
    size_t line = end == NULL ? *len : (size_t)(end - *bytes);
    char *text = lq_malloc(line + 1);
    memcpy(text, *bytes, line);
    text[line] = '\0';
    *bytes += end == NULL ? line : line + 1;
    *len -= end == NULL ? line : line + 1;
    return text;
}

static void set_view(uint8_t how)
{
    static const char *const names[] = {"one", "", "\xff\xfe", "a \"name\"\n"};
    members.n = 0;
    (void)lq_members_add(&members, 1, "node1.example:7312", LQ_ROLE_VOTER);
    (void)lq_members_add(&members, 2, how & 1 ? "\xc0 bad:1" : "127.0.0.1:7322", LQ_ROLE_VOTER);
    (void)lq_members_add(&members, 3, "[::1]:7332", LQ_ROLE_STANDBY);
    view = (struct lq_node_view){.node = 1,
                                 .name = names[how / 2 % 4],
                                 .cluster = UINT64_MAX,
                                 .now_ms = how & 8 ? UINT64_MAX : 5,
                                 .members = &members,
                                 .replica = {.role = (enum lq_replica_role)(how / 16 % 4),
                                             .leader = how & 64 ? 2 : 0,
                                             .level = 2,
                                             .term = UINT64_MAX},
                                 .n_peers = 1,
                                 .peers = {{.node = 2, .heard_ms = UINT64_MAX}},
                                 .is_ready = (how & 128) != 0,
                                 .not_ready = how & 128 ? NULL : "it \"starts\""};
}

/* Moves the query parameters from `path` into `request`. */
static void take_parameters(char *path, struct lq_admin_request *request)
{
    (void)strsep(&path, "?");
    while (path != NULL && request->n_parameters < LQ_ADMIN_PARAMETERS_MAX) {
        char *value = strsep(&path, "&");
        const char *name = strsep(&value, "=");
        request->parameters[request->n_parameters++] = (struct lq_admin_parameter){
            name, value == NULL ? "" : value, value == NULL ? 0 : strlen(value)};
    }
}

static int fail_snapshot(void *context, uint64_t index, struct lq_snapshot_reader *ret_file)
{
    (void)context;
    (void)index;
    (void)ret_file;
    return EIO;
}

/* Handles the request against a lock table in which key "k" is held with token 1 and has one
 * waiter. */
static struct lq_admin_response respond_with_locks(const struct lq_admin_request *request)
{
    static const uint8_t acquire[] = "A\x09\x09owner-idk\n";
    struct lq_monitor monitor;
    struct lq_local_options options = {
        .limits = {.keys = 9, .waiters_per_key = 9, .waiters = 9, .state_bytes = 9999},
        .sweep_ms = 1,
        .first_token = 1,
        .monitor = &monitor};
    struct lq_backend *backend;
    struct lq_admin_response response;
    struct lq_admin_job *job;
    lq_monitor_init(&monitor, LQ_HISTORY_BYTES_MIN);
    backend = lq_local_new(&options, 0);
    view.monitor = &monitor;
    view.locks = lq_local_table(backend);
    view.sessions = lq_hub_new(
        &(struct lq_hub_options){.requests_max = 9, .unread_max = 999, .unread_total_max = 999},
        backend);
    for (int i = 0; i < 2; i++) {
        lq_session_input(lq_session_new(view.sessions, NULL), acquire, sizeof acquire - 1);
    }
    lq_hub_iterate(view.sessions, 1);
    view.table = lq_table_counts(view.locks);
    LQ_CHECK(view.table.waiters == 1);
    response = lq_admin_response(request);
    job = response.job;
    if (job != NULL) {
        static struct lq_admin admin = {.user.snapshot = fail_snapshot};
        job->admin = &admin;
        job->query.number = 1;
        /* A bulk release submits its commands in the first step, and responds in the second. */
        for (int i = 0; i < 2 && response.status == 0; i++) {
            lq_hub_iterate(view.sessions, 2);
            response = job->step(job, &view);
        }
        lq_admin_job_free(job);
    }
    lq_hub_free(view.sessions);
    lq_local_free(backend);
    lq_monitor_done(&monitor);
    return response;
}

static void check_response(const struct lq_admin_response *response)
{
    char *text;
    LQ_CHECK(response->status >= 200 && response->status < 600);
    LQ_CHECK((response->json == NULL) != (response->text == NULL));
    LQ_CHECK(memchr(response->allow, '\0', sizeof response->allow) != NULL);
    LQ_CHECK((response->status == 405) == (response->allow[0] != '\0'));
    if (response->json != NULL) {
        text = json_dumps(response->json, JSON_COMPACT);
        LQ_CHECK(text != NULL);
        lq_free(text);
        LQ_CHECK(response->status < 400 ||
                 json_is_string(json_object_get(response->json, "error")));
        json_decref(response->json);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    struct lq_admin_request request = {
        .user = &user, .view = &view, .address = "::1", .by = "", .has_room = true};
    struct lq_admin_response response;
    char *method, *path, *type, *host, *body;

    if (len < 2) {
        return 0;
    }
    result = (enum lq_change_result)(bytes[0] % (LQ_CHANGE_INVALID + 1));
    set_view(bytes[1]);
    bytes += 2;
    len -= 2;
    method = take_line(&bytes, &len);
    path = take_line(&bytes, &len);
    type = take_line(&bytes, &len);
    host = take_line(&bytes, &len);
    body = lq_malloc(len + 1);
    memcpy(body, bytes, len);
    body[len] = '\0'; /* NUL-terminated, as in lq_admin_http.c */
    (void)lq_web_host_is_known(host, "loquet.example", &members);
    request.method = method;
    request.path = path;
    request.content_type = type[0] == '\0' ? NULL : type;
    request.body = body;
    request.body_len = len;
    take_parameters(path, &request);
    response = respond_with_locks(&request);
    check_response(&response);
    lq_free(response.memory);
    lq_free(method);
    lq_free(path);
    lq_free(type);
    lq_free(host);
    lq_free(body);
    return 0;
}
