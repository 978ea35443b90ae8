/* Fuzzes the admin API, from the bytes of a request to those of its response. The path and the query
 * parameters must reach the routes correctly decoded, however the request is split into reads. Any
 * method, path, content type and body must produce one valid response, and only valid membership
 * changes may reach the node. Malformed headers are left to fuzz_http_parser.c.
 *
 * Input format: one byte selects the node's result for membership changes and the size of reads, and
 * one byte selects the node's state. Four lines follow: method, path with query parameters, content
 * type and host. The rest is the body. */
#include "fuzz_input.h"
#include "lq_admin_impl.h"
#include "lq_check.h"
#include "lq_heap.h"
#include "lq_in_memory_backend.h"
#include "lq_log.h"
#include "lq_mem.h"
#include "lq_table_runs.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

/* The linker puts check_and_respond between the decoder and the routes. */
struct lq_admin_response
route(const struct lq_admin_request *request) __asm__("__real_lq_admin_response");
struct lq_admin_response
check_and_respond(const struct lq_admin_request *request) __asm__("__wrap_lq_admin_response");

static struct lq_admin_conn conn;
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

static enum lq_init_result init(void *context, uint64_t cluster, uint64_t quarantine_ms)
{
    LQ_CHECK(quarantine_ms <= LQ_QUARANTINE_MAX_MS);
    return rejoin(context, cluster, 1, 0);
}

static enum lq_change_result end_quarantine(void *context, enum lq_quarantine_action action)
{
    (void)action;
    return raise_level(context);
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
                                             .level = how & 1 ? 2 : LQ_LEVEL_MAX,
                                             .term = UINT64_MAX},
                                 .n_peers = 1,
                                 .peers = {{.node = 2, .heard_ms = UINT64_MAX}},
                                 .is_ready = (how & 128) != 0,
                                 .not_ready = how & 128 ? NULL : "it \"starts\""};
}

static int fail_snapshot(void *context, uint64_t index, struct lq_snapshot_reader *ret_file)
{
    (void)context;
    (void)index;
    (void)ret_file;
    return EIO;
}

static struct lq_admin admin = {.user = {.conns_max = 1,
                                         .view = get_view,
                                         .change = change,
                                         .replace = replace,
                                         .init = init,
                                         .rejoin = rejoin,
                                         .end_quarantine = end_quarantine,
                                         .raise = raise_level,
                                         .snapshot = fail_snapshot},
                                .address.host = "loquet.example"};

/* Sends a long step for key "k" with token 1, in a window of 1 ms. The next run is due when that ends. */
static void send_step(uint8_t kind, uint8_t status, uint64_t launched_ms)
{
    uint8_t value[LQ_RUN_LONG_STEP_BYTES], bytes[LQ_SHORT_FRAME_MAX];
    const struct lq_run_step step = {.kind = kind,
                                     .status = status,
                                     .from_ms = launched_ms,
                                     .to_ms = launched_ms + 1,
                                     .launched_ms = launched_ms,
                                     .is_long = true,
                                     .schedule.next_ms = launched_ms + 1};
    const struct lq_frame frame = {.op = LQ_OP_RUN,
                                   .token = 1,
                                   .value = value,
                                   .value_len = (uint16_t)lq_run_step_encode(&step, value),
                                   .key = (const uint8_t *)"k",
                                   .key_len = 1};
    lq_session_input(lq_session_new(view.sessions, NULL), bytes,
                     lq_request_encode(&frame, bytes, sizeof bytes));
    lq_hub_iterate(view.sessions, 1);
}

/* Leaves a run in progress, after a success, a failure, a missed run and a lost one. */
static void make_runs(void)
{
    struct lq_past_run rows[LQ_PAST_RUNS_MAX];
    for (uint8_t status = 0; status < 2; status++) {
        send_step(LQ_STEP_BEGIN, 0, 1U + status);
        send_step(LQ_STEP_FINISH, status, 1U + status);
    }
    send_step(LQ_STEP_BEGIN, 0, 4);
    send_step(LQ_STEP_BEGIN, 0, 5);
    LQ_CHECK(lq_run_record_past(lq_table_run_at(view.locks, 0), rows) == 4);
}

static uint64_t wall_ms(void *context)
{
    (void)context;
    return 1;
}

/* Handles the request against a lock table in which key "k" is held with token 1, and has one waiter
 * and several runs. */
static struct lq_admin_response respond_with_locks(const struct lq_admin_request *request)
{
    static const uint8_t acquire[] = "A\x09\x09owner-idk\n";
    struct lq_monitor monitor;
    struct lq_in_memory_options options = {
        .limits = {.keys = 9, .waiters_per_key = 9, .waiters = 9, .state_bytes = 9999},
        .sweep_ms = 1,
        .first_token = 1,
        .monitor = &monitor};
    struct lq_backend *backend;
    struct lq_admin_response response;
    struct lq_admin_job *job;
    lq_monitor_init(&monitor, LQ_HISTORY_BYTES_MIN);
    backend = lq_in_memory_new(&options, 0);
    view.monitor = &monitor;
    view.locks = lq_in_memory_table(backend);
    view.sessions = lq_hub_new(
        &(struct lq_hub_options){
            .requests_max = 9, .unread_max = 999, .unread_total_max = 999, .wall_ms = wall_ms},
        backend);
    for (int i = 0; i < 2; i++) {
        lq_session_input(lq_session_new(view.sessions, NULL), acquire, sizeof acquire - 1);
    }
    lq_hub_iterate(view.sessions, 1);
    make_runs();
    view.table = lq_table_counts(view.locks);
    LQ_CHECK(view.table.waiters == 1);
    response = route(request);
    job = response.job;
    if (job != NULL) {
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
    lq_in_memory_free(backend);
    lq_monitor_done(&monitor);
    return response;
}

/* Checks that `decoded` is the percent-decoding of `text`, and returns its length. */
static size_t check_decoded(const char *decoded, const char *text, size_t len, char plus)
{
    size_t n = 0;
    for (size_t i = 0; i < len; i++) {
        int byte = text[i] == '+' ? plus : text[i];
        if (text[i] == '%' && isxdigit((uint8_t)text[i + 1]) && isxdigit((uint8_t)text[i + 2])) {
            byte = (int)strtol((char[]){text[i + 1], text[i + 2], '\0'}, NULL, 16);
            i += 2;
        }
        LQ_CHECK(decoded[n++] == (char)byte);
    }
    LQ_CHECK(decoded[n] == '\0');
    return n;
}

static void check_target(const struct lq_admin_request *request, const char *text)
{
    const char *scheme_end = text[0] == '/' ? NULL : strstr(text, "://");
    size_t len, n = 0;
    if (scheme_end != NULL) {
        text = scheme_end + 3 + strcspn(scheme_end + 3, "/?");
    }
    len = strcspn(text, "?");
    (void)check_decoded(request->path, text, len, '+');
    while (text[len] != '\0' && n < LQ_ADMIN_PARAMETERS_MAX) {
        const struct lq_admin_parameter *given = &request->parameters[n];
        size_t name_len, value_at;
        text += len + 1;
        len = strcspn(text, "&");
        name_len = strcspn(text, "=&");
        value_at = lq_earlier(name_len + 1, len);
        if (name_len > 0 || value_at < len) {
            LQ_CHECK(n++ < request->n_parameters);
            (void)check_decoded(given->name, text, name_len, ' ');
            LQ_CHECK(check_decoded(given->value, text + value_at, len - value_at, ' ') ==
                     given->len);
        }
    }
    LQ_CHECK(n == request->n_parameters);
}

struct lq_admin_response check_and_respond(const struct lq_admin_request *request)
{
    struct lq_admin_response response;
    check_target(request, lq_http_parser_request(conn.parser).target);
    response = respond_with_locks(request);
    LQ_CHECK((response.json == NULL) != (response.text == NULL));
    LQ_CHECK(memchr(response.allow, '\0', sizeof response.allow) != NULL);
    LQ_CHECK((response.status == 405) == (response.allow[0] != '\0'));
    LQ_CHECK(response.json == NULL || response.status < 400 ||
             json_is_string(json_object_get(response.json, "error")));
    return response;
}

static void check_chunks(const char *at)
{
    while (*at != '\0') {
        char *end;
        size_t len = strtoul(at, &end, 16);
        LQ_CHECK(len > 0 && strlen(end) >= len + 4);
        LQ_CHECK(strncmp(end, "\r\n", 2) == 0 && strncmp(end + 2 + len, "\r\n", 2) == 0);
        at = end + len + 4;
    }
}

/* Checks that the output is one response, whose body has the declared length, or is the first chunks of
 * a scrape. */
static void check_output(void)
{
    const char *text, *body, *length;
    lq_buffer_add(&conn.out, "", 1);
    text = (const char *)conn.out.bytes;
    body = strstr(text, "\r\n\r\n");
    length = strstr(text, "\r\nContent-Length: ");
    LQ_CHECK(strstr(text, "HTTP/1.1 ") == text && body != NULL);
    if (length == NULL) {
        LQ_CHECK(conn.is_scraping == !conn.is_head && (body[4] == '\0') == conn.is_head);
        if (!conn.is_http_1_0) {
            LQ_CHECK(strstr(text, "\r\nTransfer-Encoding: chunked\r\n") != NULL);
            check_chunks(body + 4);
        }
        return;
    }
    LQ_CHECK(length < body);
    LQ_CHECK(strlen(body + 4) == (conn.is_head ? 0 : strtoul(strchr(length, ' '), NULL, 10)));
}

/* Moves the input's next line to `request`, between `before` and `after`, unless it is empty. */
static void add_line(struct lq_buffer *request, const char *before, struct input *input,
                     const char *after)
{
    const uint8_t *line = input->at, *end = memchr(line, '\n', input->left);
    size_t len;
    (void)take_bytes(input, end == NULL ? input->left : (size_t)(end - line), &len);
    (void)take(input);
    if (len > 0) {
        lq_http_add(request, before);
        lq_buffer_add(request, line, len);
        lq_http_add(request, after);
    }
}

static struct lq_buffer request_of(struct input input)
{
    struct lq_buffer request = {0};
    add_line(&request, "", &input, " ");
    add_line(&request, "", &input, " HTTP/1.1\r\n");
    add_line(&request, "Content-Type: ", &input, "\r\n");
    add_line(&request, "Host: ", &input, "\r\n");
    lq_http_add(&request, "Content-Length: ");
    lq_http_add_number(&request, input.left, 10, 1);
    lq_http_add(&request, "\r\n\r\n");
    lq_buffer_add(&request, input.at, input.left);
    return request;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    struct lq_buffer request;
    size_t step;

    if (len < 2) {
        return 0;
    }
    if (admin.loop == NULL) {
        admin.loop = uv_default_loop();
        LQ_CHECK(uv_idle_init(admin.loop, &admin.idle) == 0);
        lq_list_init(&admin.jobs);
        lq_log_set_level(LQ_LOG_ERROR);
    }
    result = (enum lq_change_result)(bytes[0] % (LQ_CHANGE_INVALID + 1));
    step = 256U - bytes[0];
    set_view(bytes[1]);
    request = request_of((struct input){bytes + 2, len - 2});
    conn = (struct lq_admin_conn){.admin = &admin, .address = "::1"};
    for (size_t at = 0; at < request.len && conn.phase == LQ_ADMIN_READING; at += step) {
        conn.out.len = 0; /* drops "100 Continue" */
        (void)lq_admin_http_input(&conn, request.bytes + at, lq_earlier(step, request.len - at));
    }
    if (conn.phase == LQ_ADMIN_WRITING) {
        check_output();
    }
    lq_http_parser_free(conn.parser);
    lq_buffer_done(&conn.out);
    lq_buffer_done(&request);
    return 0;
}
