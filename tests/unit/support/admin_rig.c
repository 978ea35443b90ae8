#include "admin_rig.h"

#include "lq_in_memory_backend.h"

/* ---- The fake node. */

static const struct lq_node_view *rig_view(void *context)
{
    return &((struct rig *)context)->view;
}

static void rig_record(struct rig *rig, int kind, uint32_t node, const char *address)
{
    rig->n_changes++;
    rig->kind = kind;
    rig->node = node;
    (void)snprintf(rig->address, sizeof rig->address, "%s", address == NULL ? "" : address);
}

static enum lq_change_result rig_change(void *context, enum lq_change_kind kind, uint32_t node,
                                        const char *address)
{
    struct rig *rig = context;
    rig_record(rig, (int)kind, node, address);
    return rig->result;
}

static enum lq_change_result rig_replace(void *context, uint32_t old_node, uint32_t new_node,
                                         const char *address)
{
    struct rig *rig = context;
    rig_record(rig, -1, old_node, address);
    rig->new_node = new_node;
    return rig->result;
}

static enum lq_change_result rig_raise(void *context)
{
    struct rig *rig = context;
    rig_record(rig, -2, 0, NULL);
    return rig->result;
}

void rig_open_at(struct rig *rig, const char *address)
{
    struct lq_admin_user user = {.context = rig,
                                 .conns_max = LQ_ADMIN_CONNS_MAX,
                                 .view = rig_view,
                                 .change = rig_change,
                                 .replace = rig_replace,
                                 .raise = rig_raise};
    struct sockaddr_in6 bound = {0};
    socklen_t len = sizeof bound;
    *rig = (struct rig){.result = LQ_CHANGE_STARTED};
    ck_assert(lq_members_add(&rig->members, 1, "node1.example:7312", LQ_ROLE_VOTER));
    ck_assert(lq_members_add(&rig->members, 2, "127.0.0.1:7322", LQ_ROLE_VOTER));
    ck_assert(lq_members_add(&rig->members, 3, "[::1]:7332", LQ_ROLE_STANDBY));
    rig->view = (struct lq_node_view){.node = 1,
                                      .name = "one",
                                      .cluster = 0xfeed,
                                      .members = &rig->members,
                                      .replica = {.role = LQ_REPLICA_LEADER, .leader = 1},
                                      .is_ready = true};
    rig->backend =
        lq_in_memory_new(&(struct lq_in_memory_options){.sweep_ms = 1, .first_token = 1}, 0);
    rig->view.locks = lq_in_memory_table(rig->backend);
    rig->view.sessions = lq_hub_new(
        &(struct lq_hub_options){.requests_max = 9, .unread_max = 999, .unread_total_max = 999},
        rig->backend);
    lq_log_set_level(LQ_LOG_WARN);
    ck_assert_int_eq(uv_loop_init(&rig->loop), 0);
    rig->admin =
        lq_admin_start(&rig->loop, lq_listen_open(address, "--admin", SOMAXCONN), address, &user);
    ck_assert_ptr_nonnull(rig->admin);
    ck_assert_int_eq(getsockname(rig->admin->fd, (struct sockaddr *)&bound, &len), 0);
    rig->port = ntohs(bound.sin6_port); /* sockaddr_in has the port at the same offset */
}

void rig_open(struct rig *rig)
{
    rig_open_at(rig, "127.0.0.1:0");
}

void rig_close(struct rig *rig)
{
    lq_admin_stop(rig->admin);
    ck_assert_int_eq(uv_run(&rig->loop, UV_RUN_DEFAULT), 0);
    ck_assert_int_eq(uv_loop_close(&rig->loop), 0);
    lq_hub_free(rig->view.sessions);
    lq_in_memory_free(rig->backend);
}

void rig_iterate(struct rig *rig)
{
    (void)uv_run(&rig->loop, UV_RUN_NOWAIT);
}

/* ---- Clients. */

void client_open(struct rig *rig, struct client *client)
{
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(rig->port),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    client->fd = socket(AF_INET, SOCK_STREAM, 0);
    client->len = 0;
    client->is_ended = false;
    ck_assert_int_ge(client->fd, 0);
    ck_assert_int_eq(connect(client->fd, (struct sockaddr *)&to, sizeof to), 0);
    ck_assert_int_eq(fcntl(client->fd, F_SETFL, O_NONBLOCK), 0);
}

void client_close(struct client *client)
{
    (void)close(client->fd);
}

void client_read(struct client *client)
{
    while (!client->is_ended && client->len < TEXT_MAX - 1) {
        ssize_t n = recv(client->fd, client->bytes + client->len, TEXT_MAX - 1 - client->len, 0);
        if (n < 0 && errno == EAGAIN) {
            break;
        }
        client->is_ended = n <= 0;
        client->len += n > 0 ? (size_t)n : 0;
    }
    client->bytes[client->len] = '\0';
}

void client_send(struct rig *rig, struct client *client, const char *bytes, size_t len)
{
    uint64_t until_ms = lq_clock_ms() + WAIT_LIMIT_MS;
    while (len > 0 && !client->is_ended) {
        ssize_t n = send(client->fd, bytes, len, MSG_NOSIGNAL);
        if (n < 0 && errno != EAGAIN) {
            return;
        }
        bytes += n > 0 ? n : 0;
        len -= n > 0 ? (size_t)n : 0;
        rig_iterate(rig);
        client_read(client);
        ck_assert_msg(lq_clock_ms() < until_ms, "the server reads nothing more");
    }
}

void client_send_text(struct rig *rig, struct client *client, const char *text)
{
    client_send(rig, client, text, strlen(text));
}

size_t count_of(const char *text, const char *word)
{
    size_t n = 0;
    for (const char *at = strstr(text, word); at != NULL; at = strstr(at + 1, word)) {
        n++;
    }
    return n;
}

void client_await(struct rig *rig, struct client *client, size_t n)
{
    uint64_t until_ms = lq_clock_ms() + WAIT_LIMIT_MS;
    do {
        rig_iterate(rig);
        client_read(client);
        ck_assert_msg(lq_clock_ms() < until_ms, "no response: %s", client->bytes);
    } while (count_of(client->bytes, "HTTP/1.1 ") < n);
}

void client_await_end(struct rig *rig, struct client *client)
{
    uint64_t until_ms = lq_clock_ms() + WAIT_LIMIT_MS;
    while (!client->is_ended) {
        rig_iterate(rig);
        client_read(client);
        ck_assert_msg(lq_clock_ms() < until_ms, "still open: %s", client->bytes);
    }
}

int status_of(const char *response)
{
    static const char head[] = "HTTP/1.1 ";
    ck_assert_msg(strncmp(response, head, strlen(head)) == 0, "no answer: %s", response);
    return (int)strtol(response + strlen(head), NULL, 10);
}

const char *body_of(const char *response)
{
    const char *end = strstr(response, "\r\n\r\n");
    ck_assert_ptr_nonnull(end);
    return end + 4;
}

int send_request(struct rig *rig, struct client *client, const char *line, const char *headers,
                 const char *body)
{
    char request[8192];
    (void)snprintf(request, sizeof request,
                   "%s HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n%sContent-Length: "
                   "%zu\r\n\r\n%s",
                   line, headers, strlen(body), body);
    client_open(rig, client);
    client_send_text(rig, client, request);
    client_await_end(rig, client);
    client_close(client);
    return status_of(client->bytes);
}

int get(struct rig *rig, struct client *client, const char *path)
{
    char line[512];
    (void)snprintf(line, sizeof line, "GET %s", path);
    return send_request(rig, client, line, "", "");
}

int post(struct rig *rig, struct client *client, const char *path, const char *body)
{
    char line[512];
    (void)snprintf(line, sizeof line, "POST %s", path);
    return send_request(rig, client, line, JSON_TYPE, body);
}

json_t *json_of(const struct client *client)
{
    json_error_t error;
    json_t *object = json_loads(body_of(client->bytes), JSON_REJECT_DUPLICATES, &error);
    ck_assert_msg(object != NULL, "%s in %s", error.text, client->bytes);
    return object;
}

/* Names the first member that differs, which is hard to find in a large object. */
static void assert_members(const json_t *json, const json_t *wanted)
{
    json_t *both = json_deep_copy(json), *other = json_deep_copy(wanted), *unused;
    const char *name;
    (void)json_object_update(both, other);
    json_object_foreach(both, name, unused)
    {
        const json_t *have = json_object_get(json, name), *want = json_object_get(wanted, name);
        ck_assert_msg(json_equal(have, want), "'%s' is %s instead of %s", name,
                      have == NULL ? "absent" : json_dumps(have, JSON_ENCODE_ANY),
                      want == NULL ? "absent" : json_dumps(want, JSON_ENCODE_ANY));
    }
    json_decref(both);
    json_decref(other);
}

void assert_json(const json_t *json, const char *wanted)
{
    char *text = strdup(wanted), *have;
    json_error_t error;
    json_t *other;
    for (char *at = strchr(text, '\''); at != NULL; at = strchr(at, '\'')) {
        *at = '"';
    }
    other = json_loads(text, JSON_DECODE_ANY, &error);
    ck_assert_msg(other != NULL, "%s in %s", error.text, text);
    have = json_dumps(json, JSON_ENCODE_ANY);
    assert_members(json, other);
    ck_assert_msg(json_equal(json, other), "%s instead of %s", have, text);
    free(text);
    lq_free(have);
    json_decref(other);
}
