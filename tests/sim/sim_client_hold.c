/* The behavior of a client that holds a lock. The client writes to the simulated store with its
 * fencing token. It renews and releases the lock on any connection, or dies while holding it.
 *
 * Like the client library, the client counts the lease from when it sent the acquire or the last
 * successful renewal, and subtracts 2%. After a long wait, it must renew before it can rely on the
 * lease. */
#include "lq_frame.h"
#include "lq_mem.h"
#include "sim_client_impl.h"

/* Chance that a client dies while holding a lock. */
#define DEAD_PERCENT 12

/* Some renewals are sent at the last moment, to race with expiry. Only short leases are renewed
 * this way, because their expiry on the leader's clock is predictable. */
#define LATE_RENEW_MS      2000
#define LATE_RENEW_PERCENT 30

/* Chance that someone abandons the claim of a renewed grant, which must be immune to that. */
#define LEAKED_CLAIM_PERCENT 30

/* Chance that a write is delayed by up to 10 s. Fencing tokens exist to handle this case. */
#define SLOW_WRITE_PERCENT 10

/* Returns the real time until which a lease requested at `sent_us` is certain to be valid. */
static uint64_t lease_valid_until(const struct sim_client *client, uint64_t sent_us,
                                  uint32_t lease_ms)
{
    return sent_us + (uint64_t)lease_ms * 980 * 1000000 / client->rate_ppm;
}

static void drop(struct sim_client *client, size_t at)
{
    client->holds[at] = client->holds[--client->n_holds];
}

/* Removes a held lock, but remembers its token so that the client can reuse it as a stale token. */
static void forget(struct sim_client *client, size_t at)
{
    const struct sim_hold *hold = &client->holds[at];
    unsigned old = client->n_old++ % 4;
    client->old_tokens[old] = hold->token;
    client->old_keys[old] = hold->key;
    drop(client, at);
}

static struct sim_hold *find(struct sim_client *client, uint64_t acquire)
{
    for (size_t i = 0; i < client->n_holds; i++) {
        if (client->holds[i].acquire == acquire) {
            return &client->holds[i];
        }
    }
    return NULL;
}

/* ---- Writes to the simulated store, which checks fencing tokens. */

static void write_arrives(struct sim *sim, void *argument)
{
    struct sim_write *write = argument;
    (void)sim;
    sim_checks_store_write(write->clients->checks, write->acquire, write->token);
    lq_list_remove(&write->in_clients);
    lq_free(write);
}

/* Sends a write if the client is certain that it holds the key. The write may arrive after the
 * lease has expired. */
static void write_to_store(struct sim_client *client, const struct sim_hold *hold)
{
    struct sim_clients *clients = client->clients;
    uint64_t now_us = sim_now(clients->sim);
    uint64_t delay_us = 200 + sim_client_below(clients, 20000);
    struct sim_write *write;
    if (hold->valid_until_us <= now_us) {
        return;
    }
    if (sim_client_chance(clients, SLOW_WRITE_PERCENT)) {
        delay_us = sim_client_below(clients, 10 * SIM_S);
    }
    write = lq_malloc(sizeof *write);
    *write = (struct sim_write){.clients = clients, .acquire = hold->acquire, .token = hold->token};
    lq_list_init(&write->in_clients);
    lq_list_append(&clients->writes, &write->in_clients);
    write->event = sim_at(clients->sim, now_us + delay_us, write_arrives, write);
}

/* ---- Renewal. */

static void send_renew(struct sim_client *client, struct sim_hold *hold)
{
    struct sim_link *link = sim_client_link(client);
    if (link != NULL && !hold->is_renewing) {
        hold->is_renewing = sim_client_renew(client, link, hold);
        sim_link_flush(link);
    }
}

static void believe_until(struct sim_client *client, struct sim_hold *hold, uint64_t until_us)
{
    hold->valid_until_us = until_us;
    if (until_us > sim_now(client->clients->sim)) {
        sim_checks_believe(client->clients->checks, hold->acquire, until_us);
        write_to_store(client, hold);
    }
}

void sim_client_renewed(struct sim_client *client, const struct sim_pending *request,
                        bool is_renewed)
{
    struct sim_clients *clients = client->clients;
    struct sim_hold *hold = find(client, request->acquire);
    uint64_t until_us;
    if (hold == NULL) {
        return; /* the lock was released in the meantime */
    }
    hold->is_renewing = false;
    if (!is_renewed) {
        sim_checks_believe(clients->checks, hold->acquire, sim_now(clients->sim));
        forget(client, (size_t)(hold - client->holds));
        return;
    }
    if (lq_claim_is_set(&hold->claim) && sim_client_chance(clients, LEAKED_CLAIM_PERCENT)) {
        sim_client_stray_abandon(client, hold->key, &hold->claim);
    }
    hold->is_lease_unknown = false;
    until_us = lease_valid_until(client, request->sent_us, request->lease_ms);
    believe_until(client, hold,
                  hold->extends_only && hold->valid_until_us > until_us ? hold->valid_until_us
                                                                        : until_us);
    hold->renew_us = sim_client_chance(clients, 50)
                         ? request->sent_us + request->lease_ms * SIM_MS / 2
                         : UINT64_MAX;
}

void sim_client_request_failed(struct sim_client *client, const struct sim_pending *request)
{
    struct sim_hold *hold = find(client, request->acquire);
    if (hold != NULL && request->op == LQ_OP_RENEW) {
        hold->is_renewing = false;
        hold->is_lease_unknown = true;
        hold->renew_us =
            sim_now(client->clients->sim) + (request->may_exceed_max_lease ? 2000 : 100) * SIM_MS;
    }
}

/* ---- From grant to release. */

/* Decides when the client will renew and release a new grant. */
static void schedule_renew_and_release(struct sim_clients *clients,
                                       const struct sim_pending *request, struct sim_hold *hold)
{
    uint64_t now_us = sim_now(clients->sim), lease_us = request->lease_ms * SIM_MS;
    hold->release_us = now_us + 1000 + sim_client_below(clients, 300 * SIM_MS);
    if (request->has_short_lease) {
        uint64_t last_us = request->sent_us + lease_us - 10 * SIM_MS +
                           sim_client_below(clients, now_us - request->sent_us + 30 * SIM_MS);
        bool renews = sim_client_chance(clients, 30);
        hold->renew_us = renews ? last_us : UINT64_MAX;
        hold->release_us = last_us + (renews ? 200 * SIM_MS : 0);
    } else if (request->may_exceed_max_lease) {
        /* Always renew this lease, to test a special case: the renewal reaches a new leader whose
         * max_lease setting is shorter than the lease. */
        hold->renew_us = now_us + sim_client_below(clients, lease_us * 9 / 10);
        hold->release_us = hold->renew_us + 300 * SIM_MS;
    } else if (sim_client_chance(clients, 30)) {
        hold->release_us = now_us + sim_client_below(clients, lease_us * 12 / 10);
        hold->renew_us = sim_client_chance(clients, 60) ? now_us + lease_us / 3 : UINT64_MAX;
    } else if (request->lease_ms <= LATE_RENEW_MS &&
               sim_client_chance(clients, LATE_RENEW_PERCENT)) {
        hold->renew_us = now_us + lease_us - sim_client_below(clients, 40 * SIM_MS);
        hold->release_us = hold->renew_us + sim_client_below(clients, lease_us);
    }
}

void sim_client_granted(struct sim_client *client, const struct sim_pending *request,
                        uint64_t token)
{
    struct sim_clients *clients = client->clients;
    uint64_t now_us = sim_now(clients->sim), lease_us = request->lease_ms * SIM_MS;
    struct sim_hold *hold;
    if (client->n_holds == client->cap_holds) {
        client->cap_holds = 2 * client->cap_holds + 8;
        client->holds = lq_realloc(client->holds, client->cap_holds, sizeof *client->holds);
    }
    hold = &client->holds[client->n_holds++];
    *hold = (struct sim_hold){.acquire = request->id,
                              .token = token,
                              .claim = request->claim,
                              .key = request->key,
                              .lease_ms = request->lease_ms,
                              .shortest_ms = request->lease_ms,
                              .renew_us = UINT64_MAX};
    schedule_renew_and_release(clients, request, hold);
    believe_until(client, hold, lease_valid_until(client, request->sent_us, request->lease_ms));
    if (now_us - request->sent_us > lease_us / 2) {
        send_renew(client, hold);
        hold->release_us += 200 * SIM_MS;
    }
    if (sim_client_chance(clients, DEAD_PERCENT) && !sim_is_calm(clients->sim)) {
        drop(client, client->n_holds - 1);
    }
}

/* Picks a connection for a release, sometimes another client's: only the token is required. */
static struct sim_link *link_for_release(struct sim_client *client)
{
    struct sim_clients *clients = client->clients;
    if (sim_client_chance(clients, 10)) {
        struct sim_client *other = &clients->items[sim_client_below(clients, clients->n)];
        if (other->link != NULL && !other->link->is_closing) {
            return other->link;
        }
    }
    return sim_client_link(client);
}

static bool release(struct sim_client *client, size_t at)
{
    struct sim_clients *clients = client->clients;
    struct sim_hold *hold = &client->holds[at];
    struct sim_link *link = link_for_release(client);
    struct sim_pending request = {
        .op = LQ_OP_RELEASE, .key = hold->key, .token = hold->token, .acquire = hold->acquire};
    if (link == NULL) {
        return false;
    }
    if (sim_client_chance(clients, 50)) {
        write_to_store(client, hold);
    }
    sim_checks_believe(clients->checks, hold->acquire, sim_now(clients->sim));
    sim_link_request(link, &request);
    if (sim_client_chance(clients, 3)) {
        sim_link_request(link, &request); /* a duplicate release must get NOT_HELD */
    }
    sim_link_flush(link);
    forget(client, at);
    return true;
}

uint64_t sim_client_service_holds(struct sim_client *client, bool is_last)
{
    uint64_t now_us = sim_now(client->clients->sim), next_us = UINT64_MAX;
    size_t i = 0;
    while (i < client->n_holds) {
        struct sim_hold *hold = &client->holds[i];
        if (hold->release_us <= now_us || is_last) {
            if (release(client, i)) {
                continue; /* another lock has moved into position `i` */
            }
            hold->release_us = now_us + 200 * SIM_MS;
        } else if (hold->renew_us <= now_us) {
            hold->renew_us = UINT64_MAX;
            send_renew(client, hold);
        }
        next_us = hold->release_us < next_us ? hold->release_us : next_us;
        next_us = hold->renew_us < next_us ? hold->renew_us : next_us;
        i++;
    }
    return next_us;
}
