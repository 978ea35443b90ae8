/* Fuzzes an HTTP connection on an in-memory backend, and the parser of token files. The first byte
 * selects the transport and the size of reads. The rest is the client's input, in which the bytes 1
 * to 6 also trigger events. The output must be ASCII, and no grant may outlive the connection
 * unless a response was started. */
#include "fuzz_input.h"
#include "lq_check.h"
#include "lq_heap.h"
#include "lq_http_api.h"
#include "lq_in_memory_backend.h"
#include "lq_limits.h"
#include "lq_web_guard.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

enum event { PASS_TIME = 1, TOGGLE_READING, HANG_UP, REMOVE_TOKENS, STOP, REVOKE };

/* The token "a". */
static const char token_file[] =
    "one sha256:ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb";

static struct lq_backend *backend;
static struct lq_hub *hub;
static struct lq_http *http;
static struct lq_http_conn *conn;
static uint64_t now_ms, n_grants_started, n_claims;
static bool is_reading;

static const char *get_date(void)
{
    return "Mon, 01 Jan 2001 00:00:00 GMT";
}

static bool is_ready(void *context)
{
    (void)context;
    return true;
}

static bool is_known_host(void *context, const char *host)
{
    static const struct lq_members no_members;
    (void)context;
    return lq_web_host_is_known(host, "own", &no_members) || lq_web_host_is_listed(host, "h, i") ||
           lq_web_host_is_machine(host, "m.example");
}

static void on_refused(void *context, const char *address, const char *why)
{
    (void)context;
    LQ_CHECK(address != NULL && why != NULL);
}

static void fill_random(uint8_t *ret_bytes, size_t len)
{
    n_claims++;
    for (size_t i = 0; i < len; i++) {
        ret_bytes[i] = (uint8_t)(n_claims >> (i % sizeof n_claims * 8));
    }
}

static enum lq_http_delivery delivery(void *link)
{
    (void)link;
    return is_reading ? LQ_HTTP_ACKNOWLEDGED : LQ_HTTP_IN_FLIGHT;
}

static void serve(void)
{
    struct lq_view view;
    lq_http_conn_advance(conn, now_ms);
    view = lq_http_conn_output(conn);
    if (is_reading && view.len > 0 && lq_http_conn_action(conn) != LQ_SESSION_ACTION_ABORT) {
        for (size_t i = 0; i < view.len; i++) {
            LQ_CHECK(view.bytes[i] < 0x80);
        }
        n_grants_started += memmem(view.bytes, view.len, "\r\n{\"token\"", 10) != NULL;
        lq_http_conn_wrote(conn, view.len);
    }
}

static void run(void)
{
    do {
        lq_hub_iterate(hub, now_ms);
        lq_http_iterate(http);
        while (lq_hub_take_touched(hub) != NULL || lq_http_take_touched(http, now_ms) != NULL) {
            serve();
        }
    } while (lq_earlier(lq_hub_deadline(hub), lq_http_deadline(http)) <= now_ms);
}

static void trigger(enum event event)
{
    switch (event) {
    case PASS_TIME:
        now_ms += 16000;
        break;
    case TOGGLE_READING:
        is_reading = !is_reading;
        serve();
        break;
    case HANG_UP:
        lq_http_conn_hangup(conn, now_ms);
        break;
    case REMOVE_TOKENS:
        lq_http_set_tokens(http, NULL);
        break;
    case STOP:
        lq_hub_stop(hub);
        lq_http_stop(http);
        break;
    case REVOKE:
        lq_http_conn_revoke(conn);
        break;
    }
}

static bool is_event(uint8_t byte)
{
    return byte >= PASS_TIME && byte <= REVOKE;
}

static void play(struct input *input, size_t read_len)
{
    while (input->left > 0) {
        size_t len = 0;
        while (len < lq_earlier(read_len, input->left) && !is_event(input->at[len])) {
            len++;
        }
        if (len == 0) {
            trigger(take(input));
        } else if (lq_http_conn_wants_input(conn)) {
            const uint8_t *bytes = take_bytes(input, len, &len);
            lq_http_conn_input(conn, bytes, len, now_ms);
        } else {
            break;
        }
        run();
    }
    if (lq_http_conn_wants_input(conn)) {
        lq_http_conn_eof(conn, now_ms);
        run();
        LQ_CHECK(!is_reading || lq_http_conn_action(conn) != LQ_SESSION_ACTION_SERVE);
    }
}

static void start(bool is_encrypted)
{
    struct lq_in_memory_options local = {.limits = {.keys = 3,
                                                    .waiters_per_key = 1,
                                                    .waiters = 1,
                                                    .state_bytes = 100000,
                                                    .lease_ms = 60000},
                                         .sweep_ms = 5000,
                                         .first_token = 1,
                                         .instance = 7};
    struct lq_hub_options options = {.requests_max = 1,
                                     .unread_max = 4096,
                                     .unread_total_max = 4096,
                                     .unread_timeout_ms = 30000,
                                     .watches_max = 1,
                                     .watches_per_connection_max = 1};
    struct lq_http_peer peer = {.address = "10.0.0.1", .is_encrypted = is_encrypted};
    now_ms = 1;
    n_grants_started = n_claims = 0;
    is_reading = true;
    backend = lq_in_memory_new(&local, now_ms);
    hub = lq_hub_new(&options, backend);
    http = lq_http_new(&(struct lq_http_options){.max_lease_ms = 60000,
                                                 .unread_timeout_ms = 30000,
                                                 .is_ready = is_ready,
                                                 .date = get_date,
                                                 .is_known_host = is_known_host,
                                                 .on_refused = on_refused,
                                                 .random = fill_random,
                                                 .delivery = delivery},
                       hub, backend);
    conn = lq_http_conn_new(http, &conn, &peer, now_ms);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    static const struct lq_bearer_digest salt;
    static const size_t read_lens[] = {LQ_READ_BYTES, 1, 7, 100};
    struct input input = {bytes, len};
    uint8_t mode = take(&input);
    struct lq_acl_fault fault = {0};
    struct lq_bearer_tokens *tokens =
        lq_bearer_tokens_new((const char *)input.at, input.left, &salt, &fault);
    LQ_CHECK(tokens != NULL || (fault.why != NULL && fault.line >= 1 && fault.line <= len));
    lq_bearer_tokens_free(tokens);
    tokens = lq_bearer_tokens_new(token_file, strlen(token_file), &salt, &fault);
    start((mode & 4) != 0);
    lq_http_set_tokens(http, tokens);
    play(&input, read_lens[mode & 3]);
    lq_http_conn_closed(conn);
    run();
    LQ_CHECK(lq_hub_is_empty(hub) && lq_http_counters(http).watches == 0);
    LQ_CHECK(lq_table_counts(lq_in_memory_table(backend)).keys <= n_grants_started);
    lq_http_free(http);
    lq_hub_free(hub);
    lq_in_memory_free(backend);
    lq_bearer_tokens_free(tokens);
    return 0;
}
