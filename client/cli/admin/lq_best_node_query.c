/* The kernel of a frozen node still accepts connections, so only a timeout distinguishes a frozen
 * node from a slow one. All nodes are therefore queried concurrently. Once a node has responded,
 * the other nodes get a limited time to respond. The limit is shorter if the first response is
 * likely to be up to date.
 *
 * The caller may require that each admin address belongs to a server in --endpoints. This is
 * verified before the first query (lq_admin_port_match.h). The address of a node that failed is
 * verified again periodically, because the node may have restarted or a different server may have
 * taken its port. */
#include "lq_best_node_query.h"

#include "lq_admin_port_match.h"
#include "lq_host_cache.h"
#include "lq_safe_text.h"
#include "lq_server_addresses.h"
#include "lq_time.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LQ_SOURCES_GRACE_MS 300 /* how long to wait for other nodes after a ready node responds */
/* how long to wait for other nodes after a response that may be stale */
#define GRACE_UNREADY_MS 1000
#define CHECK_AGAIN_MS   3000

/* The error message of release 0.2.0 for a listing by holder. */
#define NO_HOLDER_FILTER "holder: there is no such parameter here"

void lq_sources_set_admins(struct lq_sources *sources, const struct lq_endpoints *admins)
{
    sources->n = admins->n;
    sources->evidence.is_overridden = lq_server_addresses_endpoints_override(sources->cli);
    for (size_t i = 0; i < admins->n; i++) {
        lq_endpoints_text(admins, i, sources->items[i].address, sizeof sources->items[i].address);
        for (size_t k = 0; k < sources->endpoints.n && sources->evidence.is_guessing; k++) {
            if (strcmp(sources->endpoints.items[k].host, admins->items[i].host) == 0) {
                sources->item_of[k] = i;
                sources->items[i].port.is_likely |=
                    strcmp(sources->endpoints.items[k].port, LQ_ENDPOINTS_PORT) == 0;
            }
        }
    }
}

bool lq_sources_init(struct lq_sources *sources, const struct lq_cli *cli)
{
    struct lq_endpoints admins;

    *sources =
        (struct lq_sources){.cli = cli,
                            .lookup_ms = LQ_RESOLVE_SOLE_MS,
                            .evidence.is_guessing = cli->admin.source == LQ_CLI_DEFAULT,
                            .must_match_endpoints = lq_server_addresses_endpoints_override(cli)};
    if (!lq_server_addresses_both(cli, &sources->endpoints, &admins)) {
        return false;
    }
    lq_sources_set_admins(sources, &admins);
    return true;
}

void lq_sources_done(struct lq_sources *sources)
{
    for (size_t i = 0; i < sources->n; i++) {
        lq_fetch_done(&sources->items[i].call);
    }
}

/* ---- One HTTP request to one node. */

static void lq_source_set_state(struct lq_source *source, enum lq_source_state state,
                                const char *reason)
{
    source->state = state;
    lq_text_escape(source->call.reason, sizeof source->call.reason, reason);
}

static void lq_source_begin(struct lq_fetch *http, struct lq_source *source, const char *path,
                            uint32_t timeout_ms)
{
    lq_fetch_done(&source->call);
    source->call = (struct lq_fetch_call){.timeout_ms = timeout_ms, .user = source};
    lq_fetch_begin(http, source->address, path, &source->call);
    source->state = LQ_SOURCE_ABANDONED;
}

void lq_source_record_failure(struct lq_source *source)
{
    const struct lq_fetch_call *call = &source->call;
    const char *message = lq_json_text(call->json, "message");

    if (call->is_denied) {
        source->state = LQ_SOURCE_DENIED;
    } else if (call->json == NULL) {
        source->state = LQ_SOURCE_FAILED;
        source->port.reply = LQ_PORT_FAILED;
    } else if (call->status == 404 && lq_json_is_text(call->json, "error", "not_found")) {
        lq_source_set_state(source, LQ_SOURCE_UNSUPPORTED,
                            "runs release 0.1.0, which cannot report on locks");
    } else if (call->status == 200 || message == NULL) {
        lq_source_set_state(source, LQ_SOURCE_FAILED,
                            "unexpected response: is this a loquetd admin port?");
    } else {
        lq_source_set_state(source, call->status == 400 ? LQ_SOURCE_INVALID : LQ_SOURCE_FAILED,
                            message);
    }
}

static bool accept_response(struct lq_source *source, const struct lq_query *query)
{
    const struct lq_fetch_call *call = &source->call;
    bool is_valid = call->status == 200 &&
                    lq_locks_json_check(query->route, call->json, &source->as_of) &&
                    (query->key == NULL || lq_json_is_text(call->json, "key", query->key));
    if (!is_valid) {
        lq_source_record_failure(source);
        bool lacks_grants_route =
            query->route == LQ_LOCKS_JSON_GRANTS && source->state == LQ_SOURCE_UNSUPPORTED;
        if (lacks_grants_route || lq_json_is_text(call->json, "message", NO_HOLDER_FILTER)) {
            lq_source_set_state(
                source, LQ_SOURCE_UNSUPPORTED,
                "runs a release before 0.3.0, which does not support --prefix, --holder or "
                "--all-keys");
        } else if (query->route == LQ_LOCKS_JSON_REVOCATIONS &&
                   source->state == LQ_SOURCE_UNSUPPORTED) {
            lq_source_set_state(source, LQ_SOURCE_UNSUPPORTED,
                                "runs a release before 0.4.0, which has only revocation files");
        }
        return false;
    }
    source->state = LQ_SOURCE_ANSWERED;
    return true;
}

/* Returns the earlier of two times: `until_ms`, and the current time plus `grace_ms`. If
 * sources->waits_for_all is set, always returns `until_ms`. */
static uint64_t lq_sources_sooner(const struct lq_sources *sources, uint64_t until_ms,
                                  uint64_t grace_ms)
{
    uint64_t soon_ms = lq_time_now_ms() + grace_ms;
    return soon_ms < until_ms && !sources->waits_for_all ? soon_ms : until_ms;
}

/* ---- Gathering the evidence for lq_admin_choice.h. */

static size_t count_matching(const struct lq_source *asked, size_t n)
{
    size_t n_matching = 0;
    for (size_t i = 0; i < n; i++) {
        n_matching += lq_port_matches(asked[i].port.reply);
    }
    return n_matching;
}

static enum lq_port_reply read_seen(struct lq_source *source)
{
    const json_t *seen = json_object_get(source->call.json, "seen");

    if (source->call.status == 200 && json_is_boolean(seen)) {
        return json_is_true(seen) ? LQ_PORT_SAW_PING : LQ_PORT_MISSED_PING;
    }
    lq_source_record_failure(source);
    return source->state == LQ_SOURCE_UNSUPPORTED ? LQ_PORT_TOO_OLD
           : source->state == LQ_SOURCE_FAILED    ? LQ_PORT_FAILED
                                                  : LQ_PORT_UNKNOWN;
}

static enum lq_port_reply read_status(struct lq_source *source, struct lq_admin_port_match *probe)
{
    struct lq_reply_status status;
    struct lq_reply_members members;

    if (source->call.status != 200 || !lq_reply_status(source->call.json, &status)) {
        lq_source_record_failure(source);
        return LQ_PORT_NO_STATUS;
    }
    if (lq_admin_port_match_has_instance(probe, status.instance_id)) {
        source->node = status.node;
        source->n_members = lq_reply_members(source->call.json, &members) ? (uint32_t)members.n : 0;
        for (size_t i = 0; i < source->n_members; i++) {
            source->members[i] = members.items[i].node;
        }
        return LQ_PORT_SAME_INSTANCE;
    }
    if (status.instance_id[0] == '\0') {
        return status.is_standalone ? LQ_PORT_OTHER_INSTANCE : LQ_PORT_MISSED_PING;
    }
    if (!status.is_ready && strcmp(status.instance_id, status.cluster_id) == 0) {
        /* A restarted node may report its cluster ID instead, until it has applied its log. */
        lq_source_set_state(source, LQ_SOURCE_FAILED,
                            "is not ready, so it is unknown whether it belongs to the endpoints");
        return LQ_PORT_NO_STATUS;
    }
    return LQ_PORT_OTHER_INSTANCE;
}

/* Returns whether every member of the source's cluster has missed the ping. Guessed addresses are
 * asked about different pings, so their replies do not add up. */
static bool is_clone(const struct lq_sources *sources, const struct lq_source *source)
{
    bool has_missed = source->n_members > 0;

    for (size_t m = 0; m < source->n_members && has_missed; m++) {
        has_missed = source->members[m] == source->node;
        for (size_t i = 0; i < sources->n && !sources->evidence.is_guessing; i++) {
            has_missed |= sources->items[i].n_members == source->n_members &&
                          sources->items[i].node == source->members[m];
        }
    }
    return has_missed;
}

static void set_reply(struct lq_source *source, enum lq_port_reply reply,
                      const struct lq_admin_port_match *probe)
{
    source->port.reply = reply;
    if (source->state == LQ_SOURCE_ABANDONED && !lq_port_matches(reply)) {
        lq_source_set_state(source, probe->n_pending > 0 ? LQ_SOURCE_ABANDONED : LQ_SOURCE_FOREIGN,
                            "does not belong to any reachable server among the endpoints");
    }
}

/* Records the responses, and frees `http`. A match leaves the other nodes only a short time. */
static void collect(const struct lq_sources *sources, struct lq_fetch *http,
                    struct lq_admin_port_match *probe)
{
    for (uint64_t until_ms = LQ_NEVER;;) {
        if (count_matching(sources->items, sources->n) > 0) {
            until_ms = lq_sources_sooner(sources, until_ms, LQ_SOURCES_GRACE_MS);
        }
        struct lq_fetch_call *call = lq_fetch_next(http, until_ms);
        if (call == NULL) {
            break;
        }
        struct lq_source *source = call->user;
        bool is_status = source->port.reply == LQ_PORT_NO_STATUS;
        set_reply(source, is_status ? read_status(source, probe) : read_seen(source), probe);
        lq_fetch_done(call);
    }
    lq_fetch_free(http);
}

/* For each item without a match, asks the source with the same index whether it has seen the ping.
 * If the item's host has not answered, a sole member there may have done so at another address, so
 * it is asked about that ping. */
static void query_nonce(const struct lq_sources *sources, struct lq_source *asked,
                        struct lq_admin_port_match *probe)
{
    struct lq_fetch *http = lq_fetch_new(sources->interrupt);
    bool may_be_alias = asked == sources->items && lq_admin_port_match_has_instance(probe, NULL);
    char path[64];

    for (size_t i = 0; i < sources->n; i++) {
        const struct lq_admin_port_match_group *group =
            &probe->groups[sources->evidence.is_guessing ? i : 0];
        if (!lq_port_matches(sources->items[i].port.reply)) {
            (void)snprintf(path, sizeof path, "/v1/ping?nonce=%" PRIu64,
                           may_be_alias && !group->is_confirmed ? probe->confirmed_nonce
                                                                : group->nonce);
            asked[i].port.reply = LQ_PORT_UNKNOWN;
            asked[i].port.was_pinged = group->is_confirmed;
            lq_source_begin(http, &asked[i], path, LQ_FETCH_MS);
        }
    }
    collect(sources, http, probe);
}

/* Asks those of the `n` sources that have missed the ping for their instance ID. */
static void query_instance(const struct lq_sources *sources, struct lq_source *asked, size_t n,
                           struct lq_admin_port_match *probe)
{
    struct lq_fetch *http = lq_fetch_new(sources->interrupt);

    for (size_t i = 0; i < n; i++) {
        asked[i].n_members = 0;
        if (asked[i].port.reply == LQ_PORT_MISSED_PING &&
            lq_admin_port_match_has_instance(probe, NULL)) {
            asked[i].port.reply = LQ_PORT_NO_STATUS;
            lq_source_begin(http, &asked[i], "/v1/status", LQ_FETCH_MS);
        }
    }
    collect(sources, http, probe);
    for (size_t i = 0; i < n; i++) {
        if (is_clone(sources, &asked[i])) {
            set_reply(&asked[i], LQ_PORT_CLONE, probe);
        }
    }
}

/* By default a server's admin port listens only on loopback. If that port has seen the ping to a host
 * that has no match, it becomes that host's address. The instance ID tells no host, so it counts
 * only if nothing else matches. Otherwise one node could be listed twice. */
static void try_loopback(struct lq_sources *sources, struct lq_admin_port_match *probe)
{
    struct lq_source tries[LQ_ENDPOINTS_MAX] = {0};
    const char *address = sources->cli->admin.text;

    for (size_t i = 0; i < sources->n; i++) {
        if (strcmp(sources->items[i].address, address) == 0) {
            return;
        }
        (void)snprintf(tries[i].address, sizeof tries[i].address, "%s", address);
    }
    query_nonce(sources, tries, probe);
    if (count_matching(sources->items, sources->n) + count_matching(tries, sources->n) == 0) {
        query_instance(sources, tries, 1, probe);
    }
    for (size_t i = 0; i < sources->n; i++) {
        if (!lq_port_matches(sources->evidence.loopback)) {
            sources->evidence.loopback = tries[i].port.reply;
            if (lq_port_matches(tries[i].port.reply)) {
                memcpy(sources->items[i].address, tries[i].address, sizeof tries[i].address);
                sources->items[i].port.reply = tries[i].port.reply;
            }
        }
        lq_fetch_done(&tries[i].call);
    }
}

void lq_admin_evidence_gather(struct lq_sources *sources)
{
    struct lq_admin_evidence *evidence = &sources->evidence;
    struct lq_admin_port_match probe;

    lq_admin_port_match_init(&probe, &sources->endpoints, sources->item_of, sources->lookup_ms);
    /* Keep waiting for the servers in --endpoints until one of them is matched to an admin address.
     * The only matching server may be the slowest to respond. */
    while (lq_admin_port_match_next(&probe, LQ_NEVER, sources->interrupt)) {
        uint64_t grace_ms = lq_sources_sooner(sources, LQ_NEVER, LQ_SOURCES_GRACE_MS);
        while (lq_admin_port_match_next(&probe, grace_ms, sources->interrupt)) {
        }
        evidence->has_pending_ping = probe.n_pending > 0;
        query_nonce(sources, sources->items, &probe);
        query_instance(sources, sources->items, sources->n, &probe);
        if (evidence->is_guessing) {
            try_loopback(sources, &probe);
        }
        if (count_matching(sources->items, sources->n) > 0) {
            break;
        }
    }
    evidence->has_late_lookup = probe.has_late_lookup;
    evidence->ping = probe.n_confirmed > 0  ? LQ_PING_ANSWERED
                     : probe.denial != NULL ? LQ_PING_TLS_REJECTED
                                            : LQ_PING_UNANSWERED;
    lq_text_escape(sources->probe_error, sizeof sources->probe_error,
                   probe.n_confirmed > 0 ? "" : probe.reason);
    if (evidence->ping == LQ_PING_TLS_REJECTED) {
        lq_cli_tls_explain(probe.denial, sources->probe_error, sizeof sources->probe_error);
    } else if (sources->probe_error[0] != '\0') {
        lq_endpoints_add_hint(sources->endpoints.items, sources->endpoints.n, sources->probe_error,
                              sizeof sources->probe_error);
    }
    lq_admin_port_match_done(&probe);
    sources->checked_ms = lq_time_now_ms();
}

struct lq_admin_evidence lq_admin_evidence_of(const struct lq_sources *sources)
{
    struct lq_admin_evidence evidence = sources->evidence;
    for (evidence.n = 0; evidence.n < sources->n; evidence.n++) {
        evidence.ports[evidence.n] = sources->items[evidence.n].port;
    }
    return evidence;
}

static bool lq_admin_evidence_is_due(const struct lq_sources *sources)
{
    size_t n_matching = count_matching(sources->items, sources->n);
    return sources->must_match_endpoints && n_matching < sources->n &&
           (n_matching == 0 || sources->waits_for_all ||
            lq_time_now_ms() - sources->checked_ms >= CHECK_AGAIN_MS);
}

/* ---- Queries. */

static bool leads(const struct lq_source *source)
{
    return source->as_of.is_ready && strcmp(source->as_of.role, "leader") == 0;
}

static bool is_better(const struct lq_source *source, const struct lq_source *best)
{
    if (source->as_of.is_ready != best->as_of.is_ready) {
        return source->as_of.is_ready;
    }
    if (source->is_preferred != best->is_preferred) {
        return source->is_preferred;
    }
    if (leads(source) != leads(best)) {
        return leads(source);
    }
    if (source->as_of.is_ready && !leads(source)) {
        /* always pick the same node, so that `loquet top` can compute rates */
        return source < best;
    }
    return source->as_of.index > best->as_of.index;
}

static uint64_t grace_after(const struct lq_source *source, enum lq_best_node_query_mode mode)
{
    if (mode == LQ_BEST_NODE_QUERY_BEST && leads(source)) {
        return 0;
    }
    return source->as_of.is_ready ? LQ_SOURCES_GRACE_MS : GRACE_UNREADY_MS;
}

struct lq_source *lq_best_node_query_run(struct lq_sources *sources, const struct lq_query *query,
                                         enum lq_best_node_query_mode mode)
{
    struct lq_fetch *http = lq_fetch_new(sources->interrupt);
    struct lq_source *best = NULL;
    struct lq_fetch_call *call;
    uint64_t until_ms = LQ_NEVER, grace_ms = GRACE_UNREADY_MS;
    size_t n_preferred = 0; /* that have yet to respond */

    if (mode != LQ_BEST_NODE_QUERY_AGAIN && lq_admin_evidence_is_due(sources)) {
        lq_admin_evidence_gather(sources);
    }
    struct lq_admin_evidence evidence = lq_admin_evidence_of(sources);
    struct lq_admin_choice choice = lq_admin_choose(LQ_FOR_LOCKS, &evidence);
    for (size_t i = 0; i < sources->n; i++) {
        struct lq_source *source = &sources->items[i];
        source->is_preferred = choice.ports[i] == LQ_USE_PREFERRED;
        if ((choice.ports[i] >= LQ_USE_YES || !sources->must_match_endpoints) &&
            (mode != LQ_BEST_NODE_QUERY_AGAIN || source->state == LQ_SOURCE_ANSWERED)) {
            lq_source_begin(http, source, query->path, LQ_FETCH_MS);
            n_preferred += source->is_preferred;
        }
    }
    while ((call = lq_fetch_next(http, until_ms)) != NULL) {
        struct lq_source *source = call->user;
        n_preferred -= source->is_preferred;
        if (accept_response(source, query)) {
            best = best == NULL || is_better(source, best) ? source : best;
            grace_ms = lq_earlier(grace_ms, grace_after(source, mode));
        }
        if (best != NULL && (best->is_preferred || n_preferred == 0)) {
            until_ms = lq_sources_sooner(sources, until_ms, grace_ms);
        }
    }
    lq_fetch_free(http);
    return best;
}

bool lq_best_node_query_one(const struct lq_sources *sources, struct lq_source *source,
                            const struct lq_query *query, uint32_t timeout_ms)
{
    struct lq_fetch *http = lq_fetch_new(sources->interrupt);
    bool is_answered;

    lq_source_begin(http, source, query->path, timeout_ms);
    is_answered = lq_fetch_next(http, LQ_NEVER) != NULL && accept_response(source, query);
    lq_fetch_free(http);
    return is_answered;
}

json_t *lq_best_node_query_reservations(const struct lq_sources *sources,
                                        const struct lq_source *source, const char *prefix)
{
    struct lq_locks_json_reservations page;
    struct lq_source same = {0};
    json_t *list = json_array();

    memcpy(same.address, source->address, sizeof same.address);
    do {
        struct lq_query query = lq_query_of(LQ_LOCKS_JSON_RESERVATIONS, NULL);
        lq_query_text(&query, "prefix", prefix);
        lq_query_number(&query, "limit", LQ_LOCKS_JSON_ROWS_MAX);
        lq_query_number(&query, "offset", json_array_size(list));
        if (!lq_best_node_query_one(sources, &same, &query, LQ_FETCH_MS) ||
            !lq_locks_json_reservations(same.call.json, &page)) {
            json_decref(list);
            list = NULL;
            break;
        }
        (void)json_array_extend(list, json_object_get(same.call.json, "reservations"));
    } while (json_array_size(page.list) > 0 && json_array_size(list) < page.total &&
             json_array_size(list) < LQ_RESERVATIONS_MAX);
    lq_fetch_done(&same.call);
    return list;
}

enum lq_reply_force lq_best_node_query_post(const struct lq_sources *sources,
                                            struct lq_source *source, const char *path,
                                            json_t *fields)
{
    struct lq_fetch *http = lq_fetch_new(sources->interrupt);
    struct lq_fetch_call *call = &source->call;
    char *body = lq_json_dump(fields);

    lq_fetch_done(call);
    *call = (struct lq_fetch_call){.body = body, .timeout_ms = LQ_FETCH_SLOW_MS};
    lq_fetch_begin(http, source->address, path, call);
    (void)lq_fetch_next(http, LQ_NEVER); /* an abandoned call looks like a lost response */
    lq_fetch_free(http);
    free(body);
    return call->status == 0 && !call->may_have_arrived ? LQ_REPLY_FORCE_UNAVAILABLE
                                                        : lq_reply_force(call->status, call->json);
}

bool lq_best_node_query_are_unrelated(const struct lq_source *one, const struct lq_source *other)
{
    return one != other && one->state == LQ_SOURCE_ANSWERED && other->state == LQ_SOURCE_ANSWERED &&
           (one->as_of.node == LQ_LOCKS_JSON_NONE || other->as_of.node == LQ_LOCKS_JSON_NONE);
}
