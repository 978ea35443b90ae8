/* Calls that follow the client rules for claims, links and pools in docs/internals/protocol.md. A
 * call is one acquisition under one claim, on a connection of its own. It pings while it waits,
 * supersedes an unknown attempt through another node, and abandons what stays unknown. With links, it
 * keeps the keys that its attempt gets, and does not go on to the others. Each link has its own owner,
 * by which the checks know a request.
 *
 *   IDLE -> SEEKING <-> LISTENING -> IDLE
 *              |            |
 *              +--> ABANDONING <--+ -> IDLE
 *
 * Calls also meet faults of their own: lost responses, attempts that arrive late, and a process
 * that freezes while it waits. */
#include "lq_feature_level.h"
#include "lq_frame.h"
#include "sim_client_impl.h"

#define STEP_US  (100 * SIM_MS) /* also the time that a node gets to report that it is ready */
#define PING_US  (1 * SIM_S)
#define DOUBT_US (1 * SIM_S)

/* Chances per call. */
#define FREEZE_PERCENT 15

/* Chances per attempt. */
#define LOSE_PERCENT  12 /* the connection fails right after the attempt is sent */
#define DELAY_PERCENT 8  /* the attempt is given up while it is still on its way */
#define COPY_PERCENT  10 /* a blind copy follows the attempt */

/* Chances per attempt with links. */
#define LOSE_LINKS_PERCENT 35 /* replaces LOSE_PERCENT */
#define OVERTAKE_PERCENT   25 /* a retry's first key comes last, so that its links are refused */

/* Chances for an attempt that was given up. */
#define EARLY_ABANDON_PERCENT 25 /* it is abandoned although the call continues, as HTTP allows */

static uint64_t now_of(const struct sim_call *call)
{
    return sim_now(call->client->clients->sim);
}

static bool chance(const struct sim_call *call, unsigned percent)
{
    struct sim_clients *clients = call->client->clients;
    return !sim_is_calm(clients->sim) && sim_client_chance(clients, percent);
}

static void step(struct sim *sim, void *argument);

static void step_at(struct sim_call *call, uint64_t us)
{
    struct sim *sim = call->client->clients->sim;
    sim_cancel(sim, call->event);
    call->event = sim_at(sim, us, step, call);
}

/* ---- Outcomes of an attempt. A callback must not close its link, so it leaves that to a step. */

static void conclude(struct sim_call *call)
{
    call->phase =
        call->is_unknown && call->n_held < call->n_keys ? SIM_CALL_ABANDONING : SIM_CALL_IDLE;
}

static void try_again(struct sim_call *call)
{
    if (call->request.wait_ms == 0) {
        conclude(call);
    } else {
        call->phase = SIM_CALL_SEEKING;
    }
}

static void give_up(struct sim_call *call)
{
    call->is_unknown = true;
    if (chance(call, EARLY_ABANDON_PERCENT)) {
        sim_client_stray_abandon(call->client, call->request.key, &call->request.claim);
    }
    try_again(call);
}

static void on_failed(struct sim_call *call, uint8_t reason)
{
    if (reason == LQ_REASON_SUPERSEDED) {
        give_up(call);
    } else if (reason == LQ_REASON_NEEDS_LIST) {
        call->request.sends_list = true;
        call->phase = SIM_CALL_SEEKING;
    } else if (reason == LQ_REASON_RANGE || reason == LQ_REASON_OTHER_POOL ||
               lq_reason_is_limit(reason)) {
        conclude(call);
    } else {
        try_again(call);
    }
}

/* Accepts the first key and the granted links. */
static void on_granted(struct sim_call *call)
{
    for (unsigned i = 0; i < call->n_sent; i++) {
        const struct sim_call_response *response = &call->responses[i];
        if (response->op == LQ_OP_ACQUIRE) {
            call->n_held++;
            sim_client_granted(call->client, &response->request, response->token);
        }
    }
    conclude(call);
}

static bool has_hole(const struct sim_call *call)
{
    for (unsigned i = 1; i < call->n_sent; i++) {
        if (call->responses[i].op == LQ_OP_ACQUIRE && call->responses[i - 1].op != LQ_OP_ACQUIRE) {
            return true;
        }
    }
    return false;
}

static void on_attempt_answered(struct sim_call *call)
{
    const struct sim_call_response *first = &call->responses[0];
    if (has_hole(call)) {
        if (!call->was_copied) {
            sim_fail(call->link->sim, "links: node %u granted a link after a refusal", call->node);
        }
        give_up(call);
    } else if (first->op == LQ_OP_ACQUIRE) {
        on_granted(call);
    } else if (first->op == LQ_OP_FAILED) {
        on_failed(call, first->request.reason);
    } else {
        conclude(call);
    }
}

static void on_abandons_answered(struct sim_call *call)
{
    call->phase = SIM_CALL_IDLE;
    for (unsigned i = call->n_held; i < call->n_keys; i++) {
        if (call->responses[i].op != LQ_OP_ABANDON) {
            call->phase = SIM_CALL_ABANDONING;
        }
    }
}

static void on_response(struct sim_link *link, const struct sim_pending *request, uint8_t op,
                        uint64_t token)
{
    struct sim_call *call = link->owner;
    if (op == LQ_OP_PING) {
        call->ping_us = 0;
        return;
    }
    call->responses[request->key - call->request.key] =
        (struct sim_call_response){.request = *request, .op = op, .token = token};
    if (--call->n_pending > 0) {
        return;
    }
    if (request->op == LQ_OP_ABANDON) {
        on_abandons_answered(call);
    } else {
        on_attempt_answered(call);
    }
    call->is_link_used_up = true;
    step_at(call, now_of(call));
}

static void lose_link(struct sim_call *call)
{
    call->link = NULL;
    if (call->phase == SIM_CALL_LISTENING) {
        give_up(call);
    }
}

static void on_closed(struct sim_link *link)
{
    struct sim_call *call = link->owner;
    lose_link(call);
    step_at(call, now_of(call));
}

static void on_info(struct sim_link *link)
{
    struct sim_call *call = link->owner;
    call->unready_us = link->is_ready ? 0 : now_of(call);
    if (link->is_ready && !call->has_sent) {
        step_at(call, now_of(call));
    }
}

/* ---- Sending. */

static void flush(struct sim_call *call)
{
    sim_link_flush(call->link);
    call->has_sent = true;
    call->sent_us = now_of(call);
}

/* Ends the connection. If it vanishes, the node goes on serving it and its responses are lost. */
static void drop_link(struct sim_call *call, unsigned vanish_percent)
{
    if (chance(call, vanish_percent)) {
        sim_link_vanish(call->link);
    } else {
        sim_link_close(call->link);
    }
    lose_link(call);
}

static void freeze(struct sim_call *call, uint64_t id)
{
    struct sim_clients *clients = call->client->clients;
    call->thaw_us = now_of(call) + SIM_S + sim_client_below(clients, 20 * SIM_S);
    sim_link_limit_reading(call->link, 1000);
    sim_checks_frozen(clients->checks, id, call->thaw_us);
}

/* Returns the link of the latest attempt for the key at `index`. The next attempt may fail to end its
 * grant, if that link is refused before the log while the first key waits. */
static struct sim_pending link_at(const struct sim_call *call, unsigned index)
{
    struct sim_pending link = call->request;
    link.frame_op = LQ_OP_LINK;
    link.key += index;
    link.previous = link.key - 1;
    link.owner = ++call->client->clients->last_owner;
    link.is_recoverable = link.is_recoverable && link.wait_ms == 0;
    link.wait_ms = 0;
    return link;
}

/* Each frame of the attempt takes its own way, so a link may arrive before its previous key. */
static void delay_attempt(struct sim_call *call)
{
    sim_client_stray(call->client, &call->request);
    for (unsigned i = 1; i < call->n_sent; i++) {
        struct sim_pending link = link_at(call, i);
        sim_client_stray(call->client, &link);
    }
    give_up(call);
}

/* Returns the id of the request for the first key. */
static uint64_t send_frames(struct sim_call *call)
{
    bool is_overtaken =
        call->n_sent > 1 && call->request.claim.attempt > 1 && chance(call, OVERTAKE_PERCENT);
    uint64_t id = is_overtaken ? 0 : sim_link_request(call->link, &call->request);
    for (unsigned i = 1; i < call->n_sent; i++) {
        struct sim_pending link = link_at(call, i);
        sim_link_request(call->link, &link);
    }
    id = is_overtaken ? sim_link_request(call->link, &call->request) : id;
    flush(call);
    return id;
}

static void send_attempt(struct sim_call *call)
{
    struct sim_pending *request = &call->request;
    uint64_t id;
    call->n_sent = call->link->level >= LQ_LEVEL_LINKS ? call->n_keys : 1;
    request->owner = ++call->client->clients->last_owner;
    request->claim.attempt++;
    if (request->wait_ms > 0) {
        request->wait_ms = (uint32_t)((call->deadline_us - now_of(call)) / SIM_MS + 1);
    }
    if (chance(call, DELAY_PERCENT)) {
        delay_attempt(call);
        return;
    }
    call->phase = SIM_CALL_LISTENING;
    call->n_pending = call->n_sent;
    id = send_frames(call);
    call->was_copied = chance(call, COPY_PERCENT);
    if (call->was_copied) {
        struct sim_pending copy = *request;
        copy.is_recoverable = false; /* it may arrive after the call has ended without a record */
        sim_client_stray(call->client, &copy);
    }
    if (call->will_freeze) {
        freeze(call, id);
    } else if (chance(call, call->n_sent > 1 ? LOSE_LINKS_PERCENT : LOSE_PERCENT)) {
        drop_link(call, 70);
    }
}

static void send_abandons(struct sim_call *call)
{
    call->n_pending = call->n_keys - call->n_held;
    for (unsigned i = call->n_held; i < call->n_keys; i++) {
        sim_link_request(call->link,
                         &(struct sim_pending){.op = LQ_OP_ABANDON,
                                               .key = call->request.key + i,
                                               .owner = ++call->client->clients->last_owner,
                                               .claim = call->request.claim});
    }
    flush(call);
}

/* ---- Steps. */

static void connect_next(struct sim_call *call)
{
    static const struct sim_link_user user = {
        .on_response = on_response, .on_closed = on_closed, .on_info = on_info};
    unsigned n_nodes = sim_n_nodes(call->client->clients->sim);
    for (unsigned i = 0; i < n_nodes && call->link == NULL; i++) {
        call->node = call->node % n_nodes + 1;
        call->link = sim_client_connect(call->client, call->node, &user, call);
    }
    call->has_sent = call->is_link_used_up = false;
    call->ping_us = call->unready_us = call->thaw_us = 0;
}

static bool is_in_doubt(const struct sim_call *call)
{
    uint64_t now_us = now_of(call);
    if (!call->has_sent) {
        return !call->link->is_ready && now_us >= call->link->since_us + STEP_US;
    }
    return (call->ping_us != 0 && now_us >= call->ping_us + DOUBT_US) ||
           (call->unready_us != 0 && now_us >= call->unready_us + DOUBT_US);
}

static void keep_waiting(struct sim_call *call)
{
    struct sim_clients *clients = call->client->clients;
    struct sim_pending *oldest = &call->link->pending[0];
    if (call->ping_us == 0 && now_of(call) >= call->sent_us + PING_US) {
        call->ping_us = now_of(call);
        sim_link_request(call->link,
                         &(struct sim_pending){.op = LQ_OP_PING, .owner = ++clients->last_owner});
        flush(call);
    } else if (sim_is_calm(clients->sim) && oldest->op == LQ_OP_ACQUIRE && !oldest->is_cancelled) {
        sim_link_cancel(call->link, oldest);
        sim_link_flush(call->link);
    }
}

static void use_link(struct sim_call *call)
{
    if (call->has_sent) {
        keep_waiting(call);
    } else if (call->link->is_ready && call->phase == SIM_CALL_SEEKING) {
        send_attempt(call);
    } else if (call->link->is_ready) {
        send_abandons(call);
    }
}

/* Returns whether the call's process is frozen, or has yet to read what arrived in the meantime. */
static bool stays_frozen(struct sim_call *call)
{
    if (call->link == NULL || call->thaw_us == 0) {
        return false;
    }
    if (now_of(call) >= call->thaw_us || sim_is_calm(call->client->clients->sim)) {
        call->thaw_us = 0;
        sim_link_limit_reading(call->link, UINT64_MAX);
    }
    return true;
}

static void advance(struct sim_call *call)
{
    if (call->link != NULL &&
        (call->is_link_used_up || call->link->is_closing || is_in_doubt(call))) {
        drop_link(call, call->phase == SIM_CALL_LISTENING ? 50 : 0);
    }
    if (call->phase == SIM_CALL_SEEKING &&
        (now_of(call) >= call->deadline_us || sim_is_calm(call->client->clients->sim))) {
        conclude(call);
    }
    if (call->phase != SIM_CALL_IDLE && call->link == NULL) {
        connect_next(call);
    } else if (call->phase != SIM_CALL_IDLE) {
        use_link(call);
    }
}

static void step(struct sim *sim, void *argument)
{
    struct sim_call *call = argument;
    call->event = 0;
    if (!stays_frozen(call)) {
        advance(call);
    }
    if (call->phase != SIM_CALL_IDLE) {
        step_at(call, sim_now(sim) + STEP_US);
    } else if (call->link != NULL) {
        drop_link(call, 0);
    }
}

void sim_client_call(struct sim_client *client, const struct sim_pending *request, unsigned n_links)
{
    struct sim_clients *clients = client->clients;
    for (struct sim_call *call = client->calls; call < client->calls + SIM_CALLS; call++) {
        if (call->event != 0) {
            continue;
        }
        *call = (struct sim_call){.client = client, .phase = SIM_CALL_SEEKING, .request = *request};
        call->n_keys = 1 + n_links;
        call->node = (uint32_t)sim_client_below(clients, sim_n_nodes(clients->sim));
        call->deadline_us =
            now_of(call) + (request->wait_ms > 0 ? request->wait_ms : 1000) * SIM_MS;
        call->will_freeze = request->wait_ms > 0 && chance(call, FREEZE_PERCENT);
        call->request.is_recoverable = !call->will_freeze;
        call->request.claim = sim_claim_of(request->owner, 0);
        step_at(call, now_of(call));
        return;
    }
}

bool sim_client_has_calls(const struct sim_client *client)
{
    for (size_t i = 0; i < SIM_CALLS; i++) {
        if (client->calls[i].event != 0) {
            return true;
        }
    }
    return false;
}
