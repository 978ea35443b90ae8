/* Actions that a client initiates. Each one is picked at random from a weighted table. */
#include "lq_frame.h"
#include "lq_limits.h"
#include "lq_mem.h"
#include "sim_client_impl.h"

#define BURST_MAX 20
#define HERD_MAX  24

static uint64_t below(struct sim_client *client, uint64_t n)
{
    return sim_client_below(client->clients, n);
}

static bool chance(struct sim_client *client, unsigned percent)
{
    return sim_client_chance(client->clients, percent);
}

/* ---- Connections. */

static void on_response(struct sim_link *link, const struct sim_pending *request, uint8_t op,
                        uint64_t token)
{
    struct sim_client *client = link->owner;
    if (op == LQ_OP_ACQUIRE) {
        sim_client_granted(client, request, token);
    } else if (op == LQ_OP_FAILED && request->op != LQ_OP_ACQUIRE) {
        sim_client_request_failed(client, request);
    } else if (request->op == LQ_OP_RENEW) {
        sim_client_renewed(client, request, op != LQ_OP_NOT_HELD);
    }
}

/* Clears the outstanding renewals of a lost connection, so that they can be sent again. */
static void forget_renewals(struct sim_client *client)
{
    for (size_t i = 0; i < client->n_holds; i++) {
        client->holds[i].is_renewing = false;
    }
}

static void on_closed(struct sim_link *link)
{
    struct sim_client *client = link->owner;
    if (client->link == link) {
        client->link = NULL;
        client->resume_us = 0;
        forget_renewals(client);
    }
}

static void resume_reading(struct sim_client *client)
{
    if (client->resume_us != 0) {
        client->resume_us = 0;
        sim_link_limit_reading(client->link, UINT64_MAX);
    }
}

static const struct sim_link_user user = {.on_response = on_response, .on_closed = on_closed};

struct sim_link *sim_client_link(struct sim_client *client)
{
    struct sim_clients *clients = client->clients;
    uint32_t node = client->preferred_node;
    if (client->link != NULL && client->link->is_closing) {
        client->link = NULL; /* the closing link frees itself later */
    }
    if (client->link != NULL) {
        return client->link;
    }
    if (!chance(client, 70)) {
        node = (uint32_t)(1 + below(client, sim_n_nodes(clients->sim)));
    }
    client->link =
        sim_link_open(clients->sim, clients->checks, node, &user, client, client->number);
    if (client->link == NULL) {
        client->preferred_node = (uint32_t)(1 + below(client, sim_n_nodes(clients->sim)));
        return NULL;
    }
    sim_conn_identify(client->link->conn, client->number);
    if (chance(client, client->is_basic ? 40 : 90)) {
        /* Send the two PINGs that opt in to newer frames. Some clients omit the first. */
        if (!client->is_basic && client->number % 4 != 0) {
            sim_link_probe(client->link, LQ_PROBE_3_NONCE);
        }
        sim_link_probe(client->link, LQ_PROBE_NONCE);
        if (!client->is_basic && chance(client, sim_uses_longest_keys(clients->sim) ? 80 : 10)) {
            sim_link_name(client->link, sim_uses_longest_keys(clients->sim) ? LQ_KEY_MAX : 12);
        }
    }
    lq_list_append(&client->links, &client->link->in_list);
    return client->link;
}

struct sim_link *sim_client_connect(struct sim_client *client, uint32_t node,
                                    const struct sim_link_user *link_user, void *owner)
{
    struct sim_clients *clients = client->clients;
    struct sim_link *link =
        sim_link_open(clients->sim, clients->checks, node, link_user, owner, client->number);
    if (link != NULL) {
        sim_conn_identify(link->conn, client->number);
        sim_link_probe(link, LQ_PROBE_3_NONCE);
        sim_link_probe(link, LQ_PROBE_NONCE);
        sim_link_flush(link);
        lq_list_append(&client->links, &link->in_list);
    }
    return link;
}

/* ---- Actions. Each queues its requests, and the caller flushes them. */

static uint32_t hot_key(struct sim_client *client)
{
    return (uint32_t)below(client, SIM_HOT_KEYS);
}

_Static_assert(SIM_LONGEST_FIRST + SIM_LONGEST_KEYS <= SIM_KEYS - SIM_PROBE_KEYS, "disjoint keys");

static uint32_t cold_key(struct sim_client *client)
{
    if (sim_uses_longest_keys(client->clients->sim) && chance(client, 30)) {
        return (uint32_t)(SIM_LONGEST_FIRST + below(client, SIM_LONGEST_KEYS));
    }
    return (uint32_t)(SIM_HOT_KEYS + below(client, SIM_LONGEST_FIRST - SIM_HOT_KEYS));
}

static void acquire_hot(struct sim_client *client)
{
    uint64_t wait_s = chance(client, 25) ? 0 : 1 + below(client, 20);
    sim_client_acquire(client, hot_key(client), wait_s);
}

static void acquire_cold(struct sim_client *client)
{
    uint64_t wait_s = chance(client, 50) ? 0 : 1 + below(client, 3);
    sim_client_acquire(client, cold_key(client), wait_s);
}

/* Calls compete with all other clients for the hot keys, and mostly with each other for the next
 * few keys, whose queues move faster. */
static void call(struct sim_client *client)
{
    uint64_t wait_s = chance(client, 20) ? 0 : 1 + below(client, 20);
    uint32_t key = hot_key(client);
    sim_client_acquire_claimed(client, chance(client, 40) ? key : SIM_HOT_KEYS + key, wait_s);
}

/* The keys of a set are mostly free if they lie beyond those of the other calls. */
static void call_elsewhere(struct sim_client *client)
{
    uint64_t wait_s = chance(client, 20) ? 0 : 1 + below(client, 5);
    sim_client_acquire_claimed(client, 2 * SIM_HOT_KEYS + (uint32_t)below(client, 6), wait_s);
}

/* The last two keys of the calls have few users without a pool, whom nobody could pass. */
static void crowd_pool(struct sim_client *client)
{
    uint32_t key = 2 * SIM_HOT_KEYS - 1 - (uint32_t)below(client, 2);
    sim_client_crowd_pool(client, key, 1 + below(client, 5));
}

static void burst(struct sim_client *client)
{
    uint64_t n = 3 + below(client, BURST_MAX - 2);
    for (uint64_t i = 0; i < n; i++) {
        bool is_hot = chance(client, 40);
        uint64_t wait_s = below(client, 3);
        sim_client_acquire(client, is_hot ? hot_key(client) : cold_key(client), wait_s);
    }
}

/* Acquires many leases that expire at almost the same time, on one shared key or on many keys. */
static void herd(struct sim_client *client)
{
    uint64_t n = 2 + below(client, chance(client, 15) ? HERD_MAX - 1 : 4);
    bool is_one_key = chance(client, 60);
    uint32_t key = cold_key(client);
    for (uint64_t i = 0; i < n; i++) {
        sim_client_acquire_briefly(client, is_one_key ? key : cold_key(client));
    }
}

static void acquire_briefly(struct sim_client *client)
{
    sim_client_acquire_briefly(client, cold_key(client));
}

static void race_expiry(struct sim_client *client)
{
    sim_client_race_expiry(client, cold_key(client));
}

static void outwait_readers(struct sim_client *client)
{
    uint64_t n_readers = 2 + below(client, 7);
    sim_client_outwait_readers(client, cold_key(client), n_readers);
}

static void cancel(struct sim_client *client)
{
    struct sim_link *link = client->link;
    for (size_t i = 0; i < link->n_pending; i++) {
        struct sim_pending *request = &link->pending[i];
        if (request->op == LQ_OP_ACQUIRE && request->wait_ms > 0 && chance(client, 50)) {
            sim_link_cancel(link, request);
            return;
        }
    }
}

static void query_who(struct sim_client *client)
{
    uint32_t key = chance(client, 70) ? hot_key(client) : cold_key(client);
    sim_client_query_who(client,
                         key < SIM_HOT_KEYS && chance(client, 30) ? SIM_HOT_KEYS + key : key);
}

static void check_token(struct sim_client *client)
{
    sim_client_check(client, hot_key(client));
}

static void ping(struct sim_client *client)
{
    sim_link_request(client->link, &(struct sim_pending){.op = LQ_OP_PING,
                                                         .owner = ++client->clients->last_owner});
}

/* Sends a release or renewal with a stale token, or with one that was never granted. */
static void use_old_token(struct sim_client *client)
{
    struct sim_pending request = {.op = chance(client, 50) ? LQ_OP_RELEASE : LQ_OP_RENEW,
                                  .lease_ms = 3000,
                                  .key = cold_key(client),
                                  .token = UINT64_C(1) << 62};
    if (client->n_old > 0 && chance(client, 80)) {
        unsigned at = (unsigned)below(client, client->n_old < 4 ? client->n_old : 4);
        request.token = client->old_tokens[at];
        request.key = client->old_keys[at];
    }
    if (request.op == LQ_OP_RELEASE) {
        request.lease_ms = 0;
    }
    sim_link_request(client->link, &request);
}

static void close_hard(struct sim_client *client)
{
    struct sim_link *link = client->link;
    client->link = NULL;
    client->resume_us = 0;
    forget_renewals(client);
    sim_link_flush(link);
    if (chance(client, 35)) {
        sim_link_vanish(link);
    } else {
        sim_link_close(link);
    }
    client->preferred_node = (uint32_t)(1 + below(client, sim_n_nodes(client->clients->sim)));
}

static void half_close(struct sim_client *client)
{
    resume_reading(client);
    sim_link_half_close(client->link);
    client->link = NULL;
    forget_renewals(client);
}

static void stop_reading(struct sim_client *client)
{
    client->resume_us = sim_now(client->clients->sim) + 500 * SIM_MS + below(client, 8 * SIM_S);
    sim_link_limit_reading(client->link, chance(client, 50) ? 0 : below(client, 200));
}

static void send_garbage(struct sim_client *client)
{
    resume_reading(client);
    sim_link_garbage(client->link);
}

static const struct {
    unsigned weight;
    void (*act)(struct sim_client *client);
} actions[] = {
    {380, acquire_hot},    {230, acquire_cold}, {10, race_expiry},     {20, herd},
    {60, acquire_briefly}, {20, burst},         {60, cancel},          {40, ping},
    {40, query_who},       {40, use_old_token}, {30, close_hard},      {15, half_close},
    {15, stop_reading},    {4, send_garbage},   {8, outwait_readers},  {250, call},
    {40, check_token},     {40, crowd_pool},    {140, call_elsewhere},
};

static unsigned total_weight(void)
{
    unsigned total = 0;
    for (size_t i = 0; i < sizeof actions / sizeof *actions; i++) {
        total += actions[i].weight;
    }
    return total;
}

void sim_client_act(struct sim_client *client)
{
    uint64_t draw = below(client, total_weight());
    size_t i = 0;
    while (draw >= actions[i].weight) {
        draw -= actions[i++].weight;
    }
    if (client->resume_us <= sim_now(client->clients->sim)) {
        resume_reading(client);
    }
    if (sim_client_link(client) == NULL) {
        return;
    }
    actions[i].act(client);
    if (client->link != NULL) {
        sim_link_flush(client->link);
    }
}

void sim_client_repeat_acquire(struct sim_client *client)
{
    struct sim_link *link = client->link;
    uint64_t now_us = sim_now(client->clients->sim);
    for (size_t i = 0; link != NULL && !link->is_closing && i < link->n_pending; i++) {
        struct sim_pending *request = &link->pending[i];
        if (request->has_short_lease && !request->was_repeated &&
            now_us > request->sent_us + (request->lease_ms + 50) * SIM_MS) {
            request->was_repeated = true;
            sim_client_acquire(client, request->key, 0);
            sim_link_flush(link);
            return;
        }
    }
}

/* ---- Shutdown. */

void sim_client_wind_down(struct sim_client *client)
{
    struct sim_link *link = client->link;
    if (link == NULL || link->is_closing) {
        return;
    }
    resume_reading(client);
    for (size_t i = 0; i < link->n_pending; i++) {
        struct sim_pending *request = &link->pending[i];
        if (request->op == LQ_OP_ACQUIRE && !request->is_cancelled && chance(client, 30)) {
            sim_link_cancel(link, request);
        }
    }
    sim_link_flush(link);
    if (link->n_pending == 0 && client->n_holds == 0) {
        half_close(client);
    }
}
