/* Records all client requests, and checks that each committed command was requested and takes
 * effect only once. Responses are checked in sim_check_responses.c. */
#include "lq_frame.h"
#include "sim_checks_impl.h"

#include <inttypes.h>
#include <string.h>

struct sim_request *sim_requests_at(struct sim_checks *checks, uint64_t id)
{
    LQ_CHECK(id >= 1 && id <= checks->n_requests);
    return &checks->requests[id - 1];
}

struct sim_acquire *sim_requests_acquire(struct sim_checks *checks,
                                         const struct sim_request *request)
{
    return &checks->acquires[request->id - 1];
}

bool sim_requests_was_withdrawn(struct sim_checks *checks, const struct sim_request *request)
{
    const struct sim_acquire *acquire = sim_requests_acquire(checks, request);
    return acquire->fact == SIM_FACT_GRANTED &&
           sim_requests_grant(checks, acquire->token)->end == SIM_FACT_WITHDRAWN;
}

struct sim_request *sim_requests_of_owner(struct sim_checks *checks, uint64_t owner)
{
    uint32_t at = sim_hash_table_get(&checks->by_owner, owner);
    return at == SIM_HASH_TABLE_NONE ? NULL : &checks->requests[at];
}

struct sim_grant *sim_requests_grant(struct sim_checks *checks, uint64_t token)
{
    uint32_t at = sim_hash_table_get(&checks->by_token, token);
    if (at == SIM_HASH_TABLE_NONE) {
        if (checks->n_grants == checks->cap_grants) {
            checks->cap_grants = 2 * checks->cap_grants + 256;
            checks->grants = lq_realloc(checks->grants, checks->cap_grants, sizeof *checks->grants);
        }
        at = (uint32_t)checks->n_grants++;
        checks->grants[at] = (struct sim_grant){.token = token};
        sim_hash_table_put(&checks->by_token, token, at);
    }
    return &checks->grants[at];
}

/* ---- Values. */

static bool has_value(const struct sim_request *request, const uint8_t *value, size_t len)
{
    uint16_t sent_len = 0;
    const uint8_t *sent = request->frame_op == LQ_OP_VALUE || sim_op_is_claimed(request->frame_op)
                              ? sim_value_of(request->owner, &sent_len)
                              : NULL;
    return len == sent_len && (sent_len == 0 || memcmp(value, sent, len) == 0);
}

bool sim_requests_match_values(const struct sim_checks *checks, const struct lq_table *table)
{
    for (uint32_t key = 0; key < SIM_KEYS; key++) {
        uint8_t name[SIM_KEY_NAME];
        size_t len = sim_key_name(key, name);
        struct lq_holder holder;
        for (size_t i = 0; lq_table_holder(table, name, len, i, &holder); i++) {
            uint32_t at = sim_hash_table_get(&checks->by_token, holder.token);
            uint64_t id = at == SIM_HASH_TABLE_NONE ? 0 : checks->grants[at].acquire;
            if (id != 0 && !has_value(&checks->requests[id - 1], holder.value, holder.value_len)) {
                return false;
            }
        }
    }
    return true;
}

/* ---- Events from the log. */

const char *sim_fact_name(enum sim_fact_kind kind)
{
    static const char *const names[] = {
        "nothing",     "queued",    "granted",           "timed out", "busy",    "cancelled",
        "dropped",     "released",  "released by force", "expired",   "renewed", "not released",
        "not renewed", "unchanged", "superseded",        "withdrawn"};
    return names[kind];
}

static void command_acquire(struct sim_checks *checks, const struct lq_command *command)
{
    struct sim_request *request = sim_requests_of_owner(checks, command->owner);
    if (request == NULL) {
        sim_fail(checks->sim,
                 "requests: committed an acquire of owner %" PRIu64 ", which no client sent",
                 command->owner);
        return;
    }
    if (sim_requests_acquire(checks, request)->fact != 0) {
        sim_fail(checks->sim, "exactly once: the acquire of owner %" PRIu64 " takes effect twice",
                 command->owner);
    } else if (request->response != 0) {
        sim_fail(checks->sim,
                 "requests: owner %" PRIu64
                 " received response '%c' before its acquire was committed",
                 command->owner, request->response);
    } else if (request->key != sim_key_of(command->key, command->key_len) ||
               request->lease_ms != command->lease_ms || request->pool != command->pool ||
               (request->count > 0 ? request->count : 1) != lq_command_count(command) ||
               !sim_claims_match(request, command) ||
               !has_value(request, command->value, command->value_len)) {
        sim_fail(checks->sim, "requests: the acquire of owner %" PRIu64 " differs from the request",
                 command->owner);
    }
    sim_leases_request_logged(checks, request->sent_us);
}

void sim_requests_command(struct sim_checks *checks, const struct lq_command *command)
{
    const struct sim_grant *grant;
    if (command->type == LQ_COMMAND_ACQUIRE) {
        command_acquire(checks, command);
        return;
    }
    if (command->type != LQ_COMMAND_RELEASE && !lq_command_is_renewal(command->type)) {
        return;
    }
    grant = sim_requests_grant(checks, command->token);
    if (grant->is_delivered) {
        /* The grant reached its client, so this release or renewal came from a client's request.
         * Its send time is unknown. As a lower bound, use the send time of the first release or
         * first renewal, respectively, for this token. */
        sim_leases_request_logged(checks, command->type == LQ_COMMAND_RELEASE ? grant->release_us
                                                                              : grant->renew_us);
    }
}

static void fact_of_acquire(struct sim_checks *checks, const struct sim_fact *fact)
{
    struct sim_request *request = sim_requests_of_owner(checks, fact->owner);
    struct sim_acquire *acquire;
    if (request == NULL) {
        sim_fail(checks->sim, "requests: owner %" PRIu64 " is %s, but sent no request", fact->owner,
                 sim_fact_name(fact->kind));
        return;
    }
    acquire = sim_requests_acquire(checks, request);
    if (request->response != 0) {
        sim_fail(checks->sim,
                 "requests: owner %" PRIu64 " received response '%c', but was later %s",
                 fact->owner, request->response, sim_fact_name(fact->kind));
    }
    if (acquire->fact != 0 && acquire->fact != SIM_FACT_QUEUED) {
        sim_fail(checks->sim, "fifo: owner %" PRIu64 " is %s, then %s", fact->owner,
                 sim_fact_name(acquire->fact), sim_fact_name(fact->kind));
    }
    acquire->fact = fact->kind;
    acquire->token = fact->token;
    acquire->cause = fact->cause;
    acquire->slots = fact->slots;
    if (fact->kind == SIM_FACT_GRANTED) {
        struct sim_grant *grant = sim_requests_grant(checks, fact->token);
        if (grant->acquire != 0) {
            sim_fail(checks->sim, "tokens: %" PRIu64 " was granted a second time", fact->token);
        }
        grant->acquire = request->id;
        grant->granted_us = sim_now(checks->sim);
        grant->key = fact->key;
        grant->limit = fact->limit;
    }
}

/* Returns whether a node had enough time to release a grant after the grant's client disconnected.
 * An election may have prevented the release: with the timeouts that are used for high-latency
 * links, an election can last longer than a short lease. */
static bool had_time(const struct sim_checks *checks, const struct sim_grant *grant)
{
    return sim_distant_latency_us(checks->sim) == 0 || checks->disturbed_us < grant->upper_us;
}

static void fact_of_end(struct sim_checks *checks, const struct sim_fact *fact)
{
    struct sim_grant *grant = sim_requests_grant(checks, fact->token);
    if (grant->end != 0) {
        sim_fail(checks->sim, "tokens: the grant %" PRIu64 " ends twice: %s, then %s", fact->token,
                 sim_fact_name(grant->end), sim_fact_name(fact->kind));
    }
    if (fact->kind == SIM_FACT_RELEASED && grant->n_releases == 0 && grant->is_delivered) {
        sim_fail(checks->sim,
                 "requests: the grant %" PRIu64 " was released without a release request",
                 fact->token);
    }
    if (fact->kind == SIM_FACT_WITHDRAWN && grant->is_accepted) {
        sim_fail(checks->sim,
                 "claims: the grant %" PRIu64 " was withdrawn after its client accepted it",
                 fact->token);
    }
    if (fact->kind == SIM_FACT_EXPIRED && grant->is_unwanted) {
        const struct sim_request *request = sim_requests_at(checks, grant->acquire);
        if (had_time(checks, grant) &&
            sim_availability_is_required(checks, request->node, request->sent_us)) {
            sim_fail(checks->sim,
                     "dead holders: key %u was kept for a whole lease by owner %" PRIu64
                     ", whose client had closed its connection",
                     grant->key, request->owner);
        }
    }
    grant->end = fact->kind;
    grant->end_us = sim_now(checks->sim);
}

void sim_requests_fact(struct sim_checks *checks, const struct sim_fact *fact)
{
    uint64_t now_us = sim_now(checks->sim);
    sim_trace(checks->sim, "  fact: %s owner %" PRIu64 " key %u token %" PRIu64,
              sim_fact_name(fact->kind), fact->owner, fact->key, fact->token);
    switch (fact->kind) {
    case SIM_FACT_QUEUED:
    case SIM_FACT_GRANTED:
    case SIM_FACT_TIMEOUT:
    case SIM_FACT_BUSY:
    case SIM_FACT_CANCELLED:
    case SIM_FACT_DROPPED:
    case SIM_FACT_SUPERSEDED:
        fact_of_acquire(checks, fact);
        break;
    case SIM_FACT_RELEASED:
    case SIM_FACT_FORCED:
    case SIM_FACT_EXPIRED:
    case SIM_FACT_WITHDRAWN:
        fact_of_end(checks, fact);
        break;
    case SIM_FACT_RENEWED:
        sim_requests_grant(checks, fact->token)->renewed_us = now_us;
        break;
    case SIM_FACT_NOT_RELEASED:
        sim_requests_grant(checks, fact->token)->not_released_us = now_us;
        break;
    case SIM_FACT_NOT_RENEWED:
        sim_requests_grant(checks, fact->token)->not_renewed_us = now_us;
        break;
    case SIM_FACT_UNCHANGED:
        sim_requests_grant(checks, fact->token)->unchanged_us = now_us;
        break;
    }
}

/* ---- Events from the clients. */

uint64_t sim_checks_sent(struct sim_checks *checks, const struct sim_request *request)
{
    struct lq_replica *replica = checks->nodes[request->node].replica;
    struct sim_request *stored;
    if (checks->n_requests == checks->cap_requests) {
        checks->cap_requests = 2 * checks->cap_requests + 512;
        checks->requests =
            lq_realloc(checks->requests, checks->cap_requests, sizeof *checks->requests);
        checks->acquires =
            lq_realloc(checks->acquires, checks->cap_requests, sizeof *checks->acquires);
    }
    stored = &checks->requests[checks->n_requests];
    checks->acquires[checks->n_requests] = (struct sim_acquire){0};
    *stored = *request;
    stored->id = ++checks->n_requests;
    stored->sent_us = sim_now(checks->sim);
    stored->level = replica == NULL ? 0 : lq_table_level(lq_replica_table(replica));
    if (stored->op == LQ_OP_ACQUIRE) {
        LQ_CHECK(sim_requests_of_owner(checks, stored->owner) == NULL);
        sim_hash_table_put(&checks->by_owner, stored->owner, (uint32_t)(stored->id - 1));
    } else if (stored->op == LQ_OP_RELEASE) {
        struct sim_grant *grant = sim_requests_grant(checks, stored->token);
        grant->release_us = grant->n_releases++ == 0 ? stored->sent_us : grant->release_us;
    } else if (stored->op == LQ_OP_RENEW) {
        struct sim_grant *grant = sim_requests_grant(checks, stored->token);
        grant->renew_us = grant->renew_us == 0 ? stored->sent_us : grant->renew_us;
    }
    if (checks->n_open == checks->cap_open) {
        checks->cap_open = 2 * checks->cap_open + 64;
        checks->open = lq_realloc(checks->open, checks->cap_open, sizeof *checks->open);
    }
    checks->open[checks->n_open++] = stored->id;
    return stored->id;
}

void sim_requests_forget(struct sim_checks *checks, uint64_t id)
{
    size_t n = 0;
    for (size_t i = 0; i < checks->n_open; i++) {
        if (checks->open[i] != id) {
            checks->open[n++] = checks->open[i];
        }
    }
    checks->n_open = n;
}

void sim_checks_unanswered(struct sim_checks *checks, uint64_t id)
{
    sim_requests_at(checks, id)->is_unanswered = true;
    sim_requests_forget(checks, id);
}

void sim_checks_cancelled(struct sim_checks *checks, uint64_t id)
{
    sim_requests_at(checks, id)->is_cancelled = true;
}

void sim_checks_closing(struct sim_checks *checks, uint64_t id, bool is_garbage)
{
    sim_checks_cancelled(checks, id);
    sim_requests_at(checks, id)->is_closing = true;
    sim_requests_at(checks, id)->precedes_garbage |= is_garbage;
}

void sim_checks_allow_delay(struct sim_checks *checks, uint64_t id)
{
    sim_requests_at(checks, id)->is_slow_reader = true;
}

/* ---- The simulated external store, which checks fencing tokens. */

static struct sim_belief belief_of(const struct sim_request *request, uint64_t token)
{
    /* The holders of a pool are bounded by their slots, because a larger pool may join them. */
    return (struct sim_belief){.acquire = request->id,
                               .token = token,
                               .limit = request->pool != 0 ? UINT16_MAX : request->limit,
                               .pool = {request->pool, request->limit}};
}

void sim_checks_believe(struct sim_checks *checks, uint64_t acquire, uint64_t until_us)
{
    const struct sim_request *request = sim_requests_at(checks, acquire);
    struct sim_belief belief = belief_of(request, checks->acquires[acquire - 1].token);
    const char *fault;
    sim_requests_grant(checks, belief.token)->is_accepted = true;
    belief.until_us = until_us;
    belief.slots = checks->acquires[acquire - 1].slots;
    fault = sim_store_believe(&checks->store, request->key, &belief, sim_now(checks->sim));
    if (fault != NULL) {
        sim_fail(checks->sim, "certain leases: key %u, owner %" PRIu64 ": %s", request->key,
                 request->owner, fault);
    }
}

void sim_checks_store_write(struct sim_checks *checks, uint64_t acquire, uint64_t token)
{
    const struct sim_request *request = sim_requests_at(checks, acquire);
    struct sim_belief belief = belief_of(request, token);
    bool is_accepted;
    const char *fault =
        sim_store_write(&checks->store, request->key, &belief, sim_now(checks->sim), &is_accepted);
    if (fault != NULL) {
        sim_fail(checks->sim, "store: key %u, owner %" PRIu64 ", token %" PRIu64 ": %s",
                 request->key, request->owner, token, fault);
    }
}
