/* Tests the admin API against slow, oversized and malformed requests, and against too many clients.
 */
#include "support/admin_rig.h"

#include <sys/resource.h>

#define GET_LIVEZ "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"

/* ---- The Host header. */

static const struct {
    const char *host; /* NULL means no header */
    bool is_known;
} host_rows[] = {
    {NULL, true},
    {"127.0.0.1", true},
    {"10.1.2.3:7313", true},
    {"[::1]", true},
    {"[fe80::1]:7313", true},
    {"localhost", true},
    {"LocalHost:7313", true},
    {"admin.example:7313", true}, /* the server's own host */
    {"Node1.Example", true},      /* a member's host */
    {"evil.example", false},
    {"localhost.evil.example", false},
    {"127.0.0.1.evil.example:7313", false},
    {"node1.example.evil", false},
    {"", false},
    {":7313", false},
    {"::1", false},
    {"[::1", false},
    {"[]", false},
    {"[localhost]", false},
    {"[127.0.0.1]", false},
    {"localhost:port", false},
    {"localhost:1:2", false},
    {"localhost/x", false},
    {"user@localhost", false},
    {"127.1", false},
};

LQ_FIXTURE(.timeout_s = 60);

LQ_TABLE_TEST(only_own_host_names_are_accepted, host_rows)
{
    struct lq_members members = {0};
    ck_assert(lq_members_add(&members, 1, "node1.example:7312", LQ_ROLE_VOTER));
    ck_assert(lq_members_add(&members, 2, "nonsense", LQ_ROLE_VOTER));
    ck_assert_int_eq(lq_web_host_is_known(host_rows[_i].host, "admin.example", &members),
                     host_rows[_i].is_known);
}

static const struct {
    const char *host, *machine;
    bool is_machine;
} machine_rows[] = {
    {"lab:7313", "lab", true},
    {"Lab.Local", "lab", true},
    {"lab", "lab.example.org", true},
    {"LAB.example.org:7313", "lab.example.org", true},
    {"lab.example.org", "lab", false},
    {"lab.example", "lab.example.org", false},
    {"lab.example.org.evil.example", "lab.example.org", false},
    {"lab.local.evil.example", "lab", false},
    {"label", "lab", false},
    {"la", "lab", false},
    {".local", "", false},
};

LQ_TABLE_TEST(the_machine_has_no_foreign_domain, machine_rows)
{
    ck_assert_int_eq(lq_web_host_is_machine(machine_rows[_i].host, machine_rows[_i].machine),
                     machine_rows[_i].is_machine);
}

LQ_TEST(a_host_of_any_length_is_read)
{
    struct lq_members members = {0};
    char host[600];
    memset(host, 'a', sizeof host);
    for (size_t len = 250; len < sizeof host; len++) {
        host[len] = '\0';
        ck_assert(!lq_web_host_is_known(host, "own", &members));
        ck_assert_int_eq(lq_web_host_is_known(host, host, &members), len <= LQ_HOST_MAX);
        host[len] = 'a';
    }
}

LQ_TEST(foreign_host_header_is_refused)
{
    static const char request[] = "POST /v1/members/2/remove HTTP/1.1\r\nHost: evil.example\r\n"
                                  "Content-Length: 0\r\n" JSON_TYPE "\r\n";
    struct rig rig;
    struct client client;
    rig_open(&rig);
    client_open(&rig, &client);
    client_send_text(&rig, &client, request);
    client_await(&rig, &client, 1);
    ck_assert_int_eq(status_of(client.bytes), 403);
    ck_assert_ptr_nonnull(strstr(client.bytes, "\"host\""));
    ck_assert_uint_eq(rig.n_changes, 0);
    client_close(&client);
    client_open(&rig, &client);
    client_send_text(&rig, &client, "GET /livez HTTP/1.0\r\n\r\n");
    client_await_end(&rig, &client);
    ck_assert_ptr_nonnull(strstr(client.bytes, " 200 OK"));
    client_close(&client);
    rig_close(&rig);
}

/* ---- Long and malformed requests. */

/* POSTs a body of `len` bytes, whole or in chunks of 1000. Returns the HTTP status, or 0 if there
 * was no response. */
static int post_long(struct rig *rig, struct client *client, size_t len, bool is_chunked)
{
    static char body[200000];
    char head[256];
    memset(body, ' ', sizeof body);
    client_open(rig, client);
    if (is_chunked) {
        (void)snprintf(head, sizeof head,
                       "POST /v1/members/3/promote HTTP/1.1\r\nHost: [::1]\r\n"
                       "Transfer-Encoding: chunked\r\n" JSON_TYPE "\r\n");
    } else {
        (void)snprintf(head, sizeof head,
                       "POST /v1/members/3/promote HTTP/1.1\r\nHost: [::1]\r\n"
                       "Content-Length: %zu\r\n" JSON_TYPE "\r\n",
                       len);
    }
    client_send_text(rig, client, head);
    for (size_t sent = 0; is_chunked && sent < len; sent += 1000) {
        client_send_text(rig, client, "3e8\r\n");
        client_send(rig, client, body, 1000);
        client_send_text(rig, client, "\r\n");
    }
    if (is_chunked) {
        client_send_text(rig, client, "0\r\n\r\n");
    } else {
        client_send(rig, client, body, len);
    }
    if (!client->is_ended) {
        client_await(rig, client, 1);
    }
    client_close(client);
    return client->len == 0 ? 0 : status_of(client->bytes);
}

LQ_TEST(bodies_are_bounded)
{
    struct rig rig;
    struct client client;
    rig_open(&rig);
    ck_assert_int_eq(post_long(&rig, &client, LQ_ADMIN_BODY_MAX + 1, false), 413);
    ck_assert_ptr_nonnull(strstr(client.bytes, "\"too_large\""));
    ck_assert_int_eq(post_long(&rig, &client, 65536, false), 413);
    ck_assert_int_eq(post_long(&rig, &client, 5000, true), 413);
    ck_assert_int_eq(post_long(&rig, &client, 60000, true), 413);
    ck_assert_uint_eq(rig.n_changes, 0);
    /* the size is fine, but spaces are not JSON */
    ck_assert_int_eq(post_long(&rig, &client, 1000, true), 400);
    ck_assert_int_eq(post_long(&rig, &client, LQ_ADMIN_BODY_MAX, false), 400);
    rig_close(&rig);
}

LQ_TEST(endless_body_is_disconnected)
{
    struct rig rig;
    struct client client;
    uint64_t until_ms = lq_clock_ms() + WAIT_LIMIT_MS;
    rig_open(&rig);
    client_open(&rig, &client);
    client_send_text(&rig, &client,
                     "POST /v1/members/3/promote HTTP/1.1\r\nHost: [::1]\r\n"
                     "Transfer-Encoding: chunked\r\n" JSON_TYPE "\r\n");
    while (!client.is_ended) {
        client_send_text(&rig, &client, "4\r\nabcd\r\n");
        ck_assert_msg(lq_clock_ms() < until_ms, "it listens for ever");
    }
    ck_assert_uint_eq(rig.n_changes, 0);
    client_close(&client);
    /* A huge Content-Length is rejected before the body arrives. */
    client_open(&rig, &client);
    client_send_text(&rig, &client,
                     "POST /v1/members HTTP/1.1\r\nHost: [::1]\r\n"
                     "Content-Length: 9999999999\r\n" JSON_TYPE "\r\n");
    client_await(&rig, &client, 1);
    ck_assert_int_eq(status_of(client.bytes), 413);
    client_await_end(&rig, &client);
    client_close(&client);
    rig_close(&rig);
}

LQ_TEST(malformed_requests_end_without_harm)
{
    static const char *const requests[] = {
        "\r\n\r\n\r\nX\r\n\r\n",
        "GET\r\n\r\n",
        "GET /livez\r\n\r\n",
        "GET /livez HTTP/9.9\r\n\r\n",
        "GET /v1/members HTTP/1.1\r\n\r\n",
        "GET /livez HTTP/1.1\r\nHost: localhost\r\nno colon here\r\n\r\n",
        "POST /v1/members HTTP/1.1\r\nHost: localhost\r\nContent-Length: -1\r\n\r\n",
        "POST /v1/members HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1x\r\n\r\n",
        "POST /v1/members HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
        "A\1\36\0\0\0\0\0\0\0\1k\n\r\n\r\n",
        "\x16\x03\x01\x02\x01\x01\xfc\r\n\r\n",
    };
    struct rig rig;
    struct client client;
    rig_open(&rig);
    rig.admin->timeout_ms = 100; /* some requests look incomplete and must time out */
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        client_open(&rig, &client);
        client_send_text(&rig, &client, requests[i]);
        client_await_end(&rig, &client);
        client_close(&client);
        ck_assert_int_eq(get(&rig, &client, "/livez"), 200);
    }
    ck_assert_uint_eq(rig.n_changes, 0);
    rig_close(&rig);
}

LQ_LOOP_TEST(random_bytes_do_no_harm, 0, 3)
{
    struct lq_rand rand = lq_rand_of(lq_test_seed(), (uint64_t)_i);
    struct rig rig;
    struct client client;
    char bytes[512];
    rig_open(&rig);
    rig.admin->timeout_ms = 50;
    for (unsigned i = 0; i < 20; i++) {
        size_t len = 1 + lq_rand_below(&rand, sizeof bytes);
        size_t start = lq_rand_below(&rand, 2) == 0 ? 0 : strlen(GET_LIVEZ) - 2;
        lq_rand_fill(&rand, (uint8_t *)bytes, sizeof bytes);
        memcpy(bytes, GET_LIVEZ, start);
        client_open(&rig, &client);
        client_send(&rig, &client, bytes, len);
        client_await_end(&rig, &client);
        client_close(&client);
    }
    rig.admin->timeout_ms = LQ_ADMIN_TIMEOUT_MS;
    ck_assert_int_eq(get(&rig, &client, "/livez"), 200);
    rig_close(&rig);
}

/* ---- Timeouts and connection limits. */

LQ_TEST(pipelined_responses_are_in_order)
{
    struct rig rig;
    struct client client;
    const char *first, *second, *third;
    rig_open(&rig);
    client_open(&rig, &client);
    client_send_text(&rig, &client,
                     GET_LIVEZ
                     "GET /nothing HTTP/1.1\r\nHost: localhost\r\n\r\n"
                     "POST /v1/members/3/promote HTTP/1.1\r\nHost: localhost\r\n" JSON_TYPE
                     "Content-Length: 2\r\n\r\n{}" GET_LIVEZ);
    client_await(&rig, &client, 4);
    first = strstr(client.bytes, " 200 OK");
    second = strstr(client.bytes, " 404 ");
    third = strstr(client.bytes, " 202 ");
    ck_assert(first != NULL && first < second && second < third);
    ck_assert_uint_eq(rig.n_changes, 1);
    client_close(&client);
    rig_close(&rig);
}

LQ_TEST(slow_client_times_out)
{
    struct rig rig;
    struct client client;
    uint64_t began_ms = lq_clock_ms();
    rig_open(&rig);
    rig.admin->timeout_ms = 300;
    client_open(&rig, &client);
    client_send_text(&rig, &client, "GET /livez HTTP/1.1\r\n");
    /* send one byte per event loop iteration, so the client is never idle */
    while (!client.is_ended) {
        client_send_text(&rig, &client, "a");
        (void)usleep(1000);
        rig_iterate(&rig);
        client_read(&client);
        ck_assert_msg(lq_clock_ms() < began_ms + WAIT_LIMIT_MS, "it waits for ever");
    }
    ck_assert_uint_ge(lq_clock_ms() - began_ms, 300);
    ck_assert_uint_eq(count_of(client.bytes, " 200 OK"), 0);
    client_close(&client);
    /* A client that goes idle after a request also times out. */
    client_open(&rig, &client);
    client_send_text(&rig, &client, GET_LIVEZ);
    client_await_end(&rig, &client);
    ck_assert_int_eq(status_of(client.bytes), 200);
    client_close(&client);
    ck_assert_uint_eq(rig.admin->n_conns, 0);
    rig_close(&rig);
}

LQ_LOOP_TEST(a_tls_handshake_is_answered_in_plain_text, 0, 2)
{
    static const char hello[] = "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03";
    struct rig rig;
    struct client client;
    rig_open(&rig);
    client_open(&rig, &client);
    if (_i == 1) {
        rig_iterate(&rig); /* let the server accept the connection before the first byte arrives */
    }
    client_send(&rig, &client, hello, sizeof hello);
    client_await_end(&rig, &client);
    ck_assert_int_eq(status_of(client.bytes), 400);
    client_close(&client);
    rig_close(&rig);
}

LQ_TEST(active_client_stays_connected)
{
    struct rig rig;
    struct client client;
    uint64_t until_ms = lq_clock_ms() + 1000;
    rig_open(&rig);
    rig.admin->timeout_ms = 250;
    client_open(&rig, &client);
    while (lq_clock_ms() < until_ms) {
        client.len = 0;
        client_send_text(&rig, &client, GET_LIVEZ);
        client_await(&rig, &client, 1);
        ck_assert(!client.is_ended);
        (void)usleep(5000);
    }
    client_close(&client);
    rig_close(&rig);
}

LQ_TEST(idle_clients_cannot_hold_all_slots)
{
    static struct client idle[LQ_ADMIN_CONNS_MAX];
    struct rig rig;
    struct client client;
    rig_open(&rig);
    rig.admin->timeout_ms = 3600000;
    for (size_t i = 0; i < LQ_ADMIN_CONNS_MAX; i++) {
        client_open(&rig, &idle[i]);
        rig_iterate(&rig);
    }
    ck_assert_int_eq(get(&rig, &client, "/livez"), 200);
    ck_assert_uint_eq(lq_admin_evictions(rig.admin), 1);
    client_await_end(&rig, &idle[0]);
    for (size_t i = 0; i < LQ_ADMIN_CONNS_MAX; i++) {
        client_read(&idle[i]);
        ck_assert_int_eq(idle[i].is_ended, i == 0);
        client_close(&idle[i]);
    }
    rig_close(&rig);
}

LQ_TEST(clients_beyond_the_limit_are_served)
{
    static struct client many[3 * LQ_ADMIN_CONNS_MAX];
    size_t n = sizeof many / sizeof *many;
    struct rig rig;
    rig_open(&rig);
    for (size_t i = 0; i < n; i++) {
        client_open(&rig, &many[i]);
        client_send_text(&rig, &many[i],
                         "GET /livez HTTP/1.1\r\nHost: localhost\r\n"
                         "Connection: close\r\n\r\n");
        ck_assert_uint_le(rig.admin->n_conns, LQ_ADMIN_CONNS_MAX);
    }
    for (size_t i = 0; i < n; i++) {
        client_await_end(&rig, &many[i]);
        ck_assert_int_eq(status_of(many[i].bytes), 200);
        client_close(&many[i]);
    }
    rig_close(&rig);
}

/* Valgrind emulates the descriptor limit, and an accept beyond that limit loses the connection. */
static bool is_under_valgrind(void)
{
    const char *preload = getenv("LD_PRELOAD");
    return preload != NULL && strstr(preload, "vgpreload") != NULL;
}

static void on_alarm(uv_timer_t *alarm)
{
    *(bool *)alarm->data = true;
}

LQ_TEST(without_descriptors_connections_wait)
{
    struct rig rig;
    struct client client;
    struct rlimit before, low;
    unsigned turns = 0;
    bool is_over = false;
    uv_timer_t alarm = {.data = &is_over};
    if (is_under_valgrind()) {
        return;
    }
    rig_open(&rig);
    ck_assert_int_eq(uv_timer_init(&rig.loop, &alarm), 0);
    ck_assert_int_eq(uv_timer_start(&alarm, on_alarm, 300, 0), 0);
    client_open(&rig, &client);
    client_send_text(&rig, &client, "");
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
    low = before;
    low.rlim_cur = 3;
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &low), 0);
    while (!is_over) {
        (void)uv_run(&rig.loop, UV_RUN_ONCE); /* blocks until the next event */
        turns++;
    }
    ck_assert_uint_eq(rig.admin->n_conns, 0);
    ck_assert_uint_lt(turns, 50); /* the server must not busy-loop meanwhile */
    uv_close((uv_handle_t *)&alarm, NULL);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &before), 0);
    client_send_text(&rig, &client, GET_LIVEZ);
    client_await(&rig, &client, 1);
    ck_assert_int_eq(status_of(client.bytes), 200);
    client_close(&client);
    rig_close(&rig);
}

LQ_TEST(clients_may_vanish_at_any_time)
{
    static const char request[] =
        "POST /v1/members/3/promote HTTP/1.1\r\nHost: localhost\r\n" JSON_TYPE
        "Content-Length: 2\r\n\r\n{}";
    struct rig rig;
    struct client client;
    rig_open(&rig);
    for (size_t len = 0; len < sizeof request - 1; len++) {
        client_open(&rig, &client);
        client_send(&rig, &client, request, len);
        client_close(&client);
    }
    ck_assert_uint_eq(rig.n_changes, 0);
    while (rig.admin->n_conns > 0) {
        rig_iterate(&rig);
    }
    /* A client that sends a whole request and disconnects before the response. */
    client_open(&rig, &client);
    ck_assert_int_eq(send(client.fd, request, sizeof request - 1, 0), (int)sizeof request - 1);
    client_close(&client);
    while (rig.n_changes == 0) {
        rig_iterate(&rig);
    }
    rig_close(&rig);
}

LQ_TEST(stopping_closes_what_is_open)
{
    struct rig rig;
    struct client idle, half;
    rig_open(&rig);
    client_open(&rig, &idle);
    client_open(&rig, &half);
    client_send_text(
        &rig, &half,
        "POST /v1/members HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n" JSON_TYPE "\r\n{");
    while (rig.admin->n_conns < 2) {
        rig_iterate(&rig);
    }
    rig_close(&rig);
    client_read(&idle);
    client_read(&half);
    ck_assert(idle.is_ended && half.is_ended);
    client_close(&idle);
    client_close(&half);
}
