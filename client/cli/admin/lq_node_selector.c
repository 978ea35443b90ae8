/* The kernel of a frozen node accepts connections, so only time tells it from a slow one. Hence all
 * nodes are asked at once, and the better the answer that is there, the shorter we wait for others.
 *
 * Where it matters that an admin address belongs to the endpoints, that is checked before the first
 * question (lq_server_nonce.h), and again now and then for those that failed: a node may have come back, and
 * another server may have taken its port. */
#include "lq_node_selector.h"

#include "lq_safe_text.h"
#include "lq_server_addresses.h"
#include "lq_server_nonce.h"
#include "lq_time.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define GRACE_MS         300  /* for the others, after a good answer */
#define GRACE_UNREADY_MS 1000 /* after one that may be outdated */
#define CHECK_AGAIN_MS   3000

bool lq_node_selector_init(struct lq_node_selector *sources, const struct lq_cli *cli)
{
    struct lq_endpoints admins;

    *sources = (struct lq_node_selector){.cli = cli,
                                         .must_be_ours = lq_server_addresses_endpoints_decide(cli)};
    if (!lq_server_addresses_both(cli, &sources->endpoints, &admins)) {
        return false;
    }
    sources->n = admins.n;
    for (size_t i = 0; i < admins.n; i++) {
        lq_endpoints_text(&admins, i, sources->items[i].address, sizeof sources->items[i].address);
    }
    return true;
}

void lq_node_selector_done(struct lq_node_selector *sources)
{
    for (size_t i = 0; i < sources->n; i++) {
        lq_http_done(&sources->items[i].call);
    }
}

/* ---- One call. */

static void set_state(struct lq_source *source, enum lq_source_state state, const char *reason)
{
    source->state = state;
    lq_text_show(source->call.reason, sizeof source->call.reason, reason);
}

static void begin(struct lq_http *http, struct lq_source *source, const char *path,
                  uint32_t timeout_ms)
{
    lq_http_done(&source->call);
    source->call = (struct lq_http_call){.timeout_ms = timeout_ms, .user = source};
    lq_http_begin(http, source->address, path, &source->call);
    source->state = LQ_SOURCE_LATE;
}

void lq_node_selector_blame(struct lq_source *source)
{
    const struct lq_http_call *call = &source->call;
    const char *message = json_string_value(json_object_get(call->json, "message"));

    if (call->is_denied) {
        source->state = LQ_SOURCE_DENIED;
    } else if (call->json == NULL) {
        source->state = LQ_SOURCE_FAILED;
        source->is_ours = false;
    } else if (call->status == 404 && lq_locks_json_says(call->json, "error", "not_found")) {
        set_state(source, LQ_SOURCE_OLD, "runs release 0.1.0, which tells nothing of locks");
    } else if (call->status == 200 || message == NULL) {
        set_state(source, LQ_SOURCE_FAILED,
                  "answered something else: is that a loquetd's admin port?");
    } else {
        set_state(source, call->status == 400 ? LQ_SOURCE_INVALID : LQ_SOURCE_FAILED, message);
    }
}

static bool take_answer(struct lq_source *source, const struct lq_query *query)
{
    const struct lq_http_call *call = &source->call;
    if (call->status != 200 || !lq_locks_json_check(query->route, call->json, &source->as_of) ||
        (query->key != NULL && !lq_locks_json_says(call->json, "key", query->key))) {
        lq_node_selector_blame(source);
        return false;
    }
    source->state = LQ_SOURCE_ANSWERED;
    return true;
}

/* Brings the end of a wait forward, to `grace_ms` from now. */
static uint64_t sooner(const struct lq_node_selector *sources, uint64_t until_ms, uint64_t grace_ms)
{
    uint64_t soon_ms = lq_time_now_ms() + grace_ms;
    return soon_ms < until_ms && !sources->is_patient ? soon_ms : until_ms;
}

/* ---- Which of them are ours? */

static size_t count_ours(const struct lq_node_selector *sources)
{
    size_t n = 0;
    for (size_t i = 0; i < sources->n; i++) {
        n += sources->items[i].is_ours;
    }
    return n;
}

static void take_seen(struct lq_source *source, const struct lq_server_nonce *mark)
{
    const json_t *seen = json_object_get(source->call.json, "seen");
    if (source->call.status != 200 || !json_is_boolean(seen)) {
        lq_node_selector_blame(source);
    } else if (json_is_true(seen)) {
        source->is_ours = true;
    } else {
        set_state(source, mark->n_pending > 0 ? LQ_SOURCE_LATE : LQ_SOURCE_FOREIGN,
                  "is not among the endpoints that answered");
    }
}

static void look_for_mark(struct lq_node_selector *sources, const struct lq_server_nonce *mark)
{
    struct lq_http *http = lq_http_new(sources->heed);
    uint64_t until_ms = LQ_NEVER;
    char path[64];

    (void)snprintf(path, sizeof path, "/v1/ping?nonce=%" PRIu64, mark->nonce);
    for (size_t i = 0; i < sources->n; i++) {
        if (!sources->items[i].is_ours) {
            begin(http, &sources->items[i], path, LQ_HTTP_MS);
        }
    }
    for (;;) {
        struct lq_http_call *call;
        until_ms = count_ours(sources) > 0 ? sooner(sources, until_ms, GRACE_MS) : until_ms;
        call = lq_http_next(http, until_ms);
        if (call == NULL) {
            break;
        }
        take_seen(call->user, mark);
    }
    lq_http_free(http);
}

static void check(struct lq_node_selector *sources)
{
    uint64_t until_ms;
    struct lq_server_nonce mark;

    if (count_ours(sources) == 0 &&
        !lq_endpoints_resolve(&sources->endpoints, sources->unmarked, sizeof sources->unmarked)) {
        return;
    }
    until_ms = lq_time_now_ms() + LQ_HTTP_MS;
    lq_server_nonce_init(&mark, &sources->endpoints);
    /* The server that we look for may be the slowest, so go on while none is found. */
    while (lq_server_nonce_next(&mark, until_ms, sources->heed)) {
        uint64_t grace_ms = sooner(sources, until_ms, GRACE_MS);
        while (lq_server_nonce_next(&mark, grace_ms, sources->heed)) {
        }
        look_for_mark(sources, &mark);
        if (count_ours(sources) > 0) {
            break;
        }
    }
    lq_text_show(sources->unmarked, sizeof sources->unmarked, mark.n_marked > 0 ? "" : mark.reason);
    sources->is_mark_denied = mark.n_marked == 0 && mark.denial != NULL;
    if (sources->is_mark_denied) {
        lq_cli_tls_explain(mark.denial, sources->unmarked, sizeof sources->unmarked);
    }
    lq_server_nonce_done(&mark);
    sources->checked_ms = lq_time_now_ms();
}

static bool is_check_due(const struct lq_node_selector *sources)
{
    size_t n_ours = count_ours(sources);
    return sources->must_be_ours && n_ours < sources->n &&
           (n_ours == 0 || sources->is_patient ||
            lq_time_now_ms() - sources->checked_ms >= CHECK_AGAIN_MS);
}

/* ---- Questions. */

static bool leads(const struct lq_source *source)
{
    return source->as_of.is_ready && strcmp(source->as_of.role, "leader") == 0;
}

static bool is_better(const struct lq_source *source, const struct lq_source *best)
{
    if (source->as_of.is_ready != best->as_of.is_ready) {
        return source->as_of.is_ready;
    }
    if (leads(source) != leads(best)) {
        return leads(source);
    }
    if (source->as_of.is_ready && !leads(source)) {
        return source < best; /* the same one each time, so that rates can be taken */
    }
    return source->as_of.index > best->as_of.index;
}

static uint64_t grace_after(const struct lq_source *source, enum lq_node_selector_whom whom)
{
    if (whom == LQ_NODE_SELECTOR_BEST && leads(source)) {
        return 0;
    }
    return source->as_of.is_ready ? GRACE_MS : GRACE_UNREADY_MS;
}

struct lq_source *lq_node_selector_ask(struct lq_node_selector *sources,
                                       const struct lq_query *query,
                                       enum lq_node_selector_whom whom)
{
    struct lq_http *http = lq_http_new(sources->heed);
    struct lq_source *best = NULL;
    struct lq_http_call *call;
    uint64_t until_ms = LQ_NEVER;

    if (whom != LQ_NODE_SELECTOR_AGAIN && is_check_due(sources)) {
        check(sources);
    }
    for (size_t i = 0; i < sources->n; i++) {
        struct lq_source *source = &sources->items[i];
        if ((source->is_ours || !sources->must_be_ours) &&
            (whom != LQ_NODE_SELECTOR_AGAIN || source->state == LQ_SOURCE_ANSWERED)) {
            begin(http, source, query->path, LQ_HTTP_MS);
        }
    }
    while ((call = lq_http_next(http, until_ms)) != NULL) {
        struct lq_source *source = call->user;
        if (take_answer(source, query)) {
            best = best == NULL || is_better(source, best) ? source : best;
            until_ms = sooner(sources, until_ms, grace_after(source, whom));
        }
    }
    lq_http_free(http);
    return best;
}

bool lq_node_selector_ask_one(const struct lq_node_selector *sources, struct lq_source *source,
                              const struct lq_query *query, uint32_t timeout_ms)
{
    struct lq_http *http = lq_http_new(sources->heed);
    bool is_answered;

    begin(http, source, query->path, timeout_ms);
    is_answered = lq_http_next(http, LQ_NEVER) != NULL && take_answer(source, query);
    lq_http_free(http);
    return is_answered;
}

bool lq_node_selector_are_apart(const struct lq_source *one, const struct lq_source *other)
{
    return one != other && one->state == LQ_SOURCE_ANSWERED && other->state == LQ_SOURCE_ANSWERED &&
           (one->as_of.node == LQ_LOCKS_JSON_NONE || other->as_of.node == LQ_LOCKS_JSON_NONE);
}
