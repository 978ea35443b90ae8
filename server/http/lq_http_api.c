/* The state that all HTTP connections share: bearer tokens, timers and counters. */
#include "lq_check.h"
#include "lq_http_impl.h"
#include "lq_http_json.h"
#include "lq_mem.h"

#include <string.h>

const struct lq_buffer *lq_http_description(struct lq_http *http)
{
    json_t *document, *info = NULL, *lease = NULL, *renewal = NULL;
    if (http->openapi.len > 0) {
        return &http->openapi;
    }
    document = json_loads(lq_openapi, 0, NULL);
    LQ_CHECK(json_unpack(document, "{s:o, s:{s:{s:o, s:o}}}", "info", &info, "components",
                         "schemas", "Lease", &lease, "OptionalLease", &renewal) == 0);
    lq_json_set(info, "version", json_string(LOQUET_VERSION));
    lq_json_set(lease, "maximum", json_integer((json_int_t)http->options.max_lease_ms));
    lq_json_set(renewal, "maximum", json_integer((json_int_t)http->options.max_lease_ms));
    lq_http_json_dump(document, &http->openapi);
    lq_buffer_add(&http->openapi, "\n", 1);
    return &http->openapi;
}

struct lq_http *lq_http_new(const struct lq_http_options *options, struct lq_hub *hub,
                            const struct lq_backend *backend)
{
    struct lq_http *http = lq_calloc(1, sizeof *http);
    http->options = *options;
    http->hub = hub;
    http->backend = backend;
    lq_list_init(&http->conns);
    lq_list_init(&http->touched);
    lq_list_init(&http->turns);
    lq_heap_init(&http->timers);
    return http;
}

void lq_http_free(struct lq_http *http)
{
    if (http == NULL) {
        return;
    }
    LQ_CHECK(lq_list_is_empty(&http->conns));
    lq_heap_done(&http->timers);
    lq_buffer_done(&http->openapi);
    lq_buffer_done(&http->scratch);
    lq_free(http);
}

bool lq_http_is_token_revoked(const struct lq_http *http, const char *name,
                              const struct lq_bearer_digest *digest)
{
    char subject[LQ_SUBJECT_DIGEST_SIZE];
    lq_subject_of_digest(digest->bytes, subject);
    return lq_revocations_find(http->revocations, name, strlen(name)) != NULL ||
           lq_revocations_find(http->revocations, subject, sizeof subject - 1) != NULL;
}

static bool is_accepted(const struct lq_http *http, const struct lq_http_bearer *bearer)
{
    const char *name =
        http->tokens == NULL ? NULL : lq_bearer_tokens_find(http->tokens, &bearer->digest);
    return name != NULL && strcmp(name, bearer->name) == 0 &&
           !lq_http_is_token_revoked(http, name, &bearer->digest);
}

static void recheck_bearers(struct lq_http *http)
{
    const struct lq_http_bearer *accepted = NULL; /* many connections have the same token */
    for (struct lq_list *at = http->conns.next; at != &http->conns; at = at->next) {
        struct lq_http_conn *conn = LQ_CONTAINER(at, struct lq_http_conn, in_conns);
        const struct lq_http_bearer *bearer = conn->bearer;
        if (bearer == NULL ||
            (accepted != NULL && strcmp(bearer->name, accepted->name) == 0 &&
             memcmp(&bearer->digest, &accepted->digest, sizeof bearer->digest) == 0)) {
            continue;
        }
        if (is_accepted(http, bearer)) {
            accepted = bearer;
        } else if (conn->phase == LQ_HTTP_READING) {
            /* The next request may have another token. The session ends when its output is gone. */
            conn->is_proven = false;
            conn->is_session_ending = true;
            lq_session_end(conn->session, 0);
        } else {
            lq_http_conn_revoke(conn);
        }
    }
}

void lq_http_set_tokens(struct lq_http *http, const struct lq_bearer_tokens *tokens)
{
    http->tokens = tokens;
    recheck_bearers(http);
}

void lq_http_set_revocations(struct lq_http *http, const struct lq_revocations *revocations)
{
    http->revocations = revocations;
    recheck_bearers(http);
}

void lq_http_stop(struct lq_http *http)
{
    http->is_stopping = true;
    for (struct lq_list *at = http->conns.next; at != &http->conns; at = at->next) {
        struct lq_http_conn *conn = LQ_CONTAINER(at, struct lq_http_conn, in_conns);
        conn->is_last = true;
        lq_http_touch(conn);
    }
}

void lq_http_touch(struct lq_http_conn *conn)
{
    if (lq_list_is_empty(&conn->in_touched)) {
        lq_list_append(&conn->http->touched, &conn->in_touched);
    }
}

void lq_http_iterate(struct lq_http *http)
{
    struct lq_list *member = lq_list_take(&http->turns);
    if (member != NULL) {
        struct lq_http_conn *conn = LQ_CONTAINER(member, struct lq_http_conn, in_turns);
        conn->has_turn = true;
        lq_http_touch(conn);
    }
}

void *lq_http_take_touched(struct lq_http *http, uint64_t now_ms)
{
    struct lq_list *member;
    if (lq_heap_first_ms(&http->timers) <= now_ms) {
        struct lq_http_conn *conn =
            LQ_CONTAINER(lq_heap_first(&http->timers), struct lq_http_conn, by_deadline);
        lq_heap_remove(&http->timers, &conn->by_deadline);
        conn->is_due = true;
        return conn->link;
    }
    member = lq_list_take(&http->touched);
    return member == NULL ? NULL : LQ_CONTAINER(member, struct lq_http_conn, in_touched)->link;
}

uint64_t lq_http_deadline(const struct lq_http *http)
{
    bool is_idle = lq_list_is_empty(&http->touched) && lq_list_is_empty(&http->turns);
    return is_idle ? lq_heap_first_ms(&http->timers) : 0;
}

uint64_t lq_http_take_work(struct lq_http *http)
{
    uint64_t work = http->work;
    http->work = 0;
    return work;
}

struct lq_http_counters lq_http_counters(const struct lq_http *http)
{
    return http->counters;
}
