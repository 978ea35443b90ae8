/* Stray requests: attempts and abandons that reach some node late, on a connection whose responses
 * no call awaits. They stand for requests that a network or a proxy has delayed or copied. */
#include "lq_frame.h"
#include "sim_client_impl.h"

/* A stray that has no response after this long is dropped. */
#define LIFE_US (3 * SIM_S)

static void on_end(struct sim *sim, void *argument)
{
    struct sim_stray *stray = argument;
    stray->event = 0;
    if (stray->link != NULL && stray->is_lost && !sim_is_calm(sim)) {
        sim_link_vanish(stray->link);
    } else if (stray->link != NULL) {
        sim_link_close(stray->link);
    }
    stray->link = NULL;
}

static void end_at(struct sim_stray *stray, uint64_t us)
{
    struct sim *sim = stray->client->clients->sim;
    sim_cancel(sim, stray->event);
    stray->event = sim_at(sim, us, on_end, stray);
}

static void on_info(struct sim_link *link)
{
    struct sim_stray *stray = link->owner;
    if (stray->has_sent || link->is_closing || !link->is_ready) {
        return;
    }
    stray->has_sent = true;
    stray->request.owner = ++stray->client->clients->last_owner;
    sim_link_request(link, &stray->request);
    sim_link_flush(link);
    if (stray->is_lost) {
        end_at(stray, sim_now(link->sim));
    }
}

/* Releases the grant of an attempt that was given up (the "release a late grant" rule). */
static void on_response(struct sim_link *link, const struct sim_pending *request, uint8_t op,
                        uint64_t token)
{
    if (op == LQ_OP_ACQUIRE && !link->is_closing) {
        sim_link_request(
            link, &(struct sim_pending){.op = LQ_OP_RELEASE, .key = request->key, .token = token});
        sim_link_flush(link);
    } else {
        end_at(link->owner, sim_now(link->sim));
    }
}

static void on_closed(struct sim_link *link)
{
    struct sim_stray *stray = link->owner;
    stray->link = NULL;
}

static void on_due(struct sim *sim, void *argument)
{
    static const struct sim_link_user user = {
        .on_response = on_response, .on_closed = on_closed, .on_info = on_info};
    struct sim_stray *stray = argument;
    uint32_t node = (uint32_t)(1 + sim_client_below(stray->client->clients, sim_n_nodes(sim)));
    stray->event = 0;
    if (!sim_is_calm(sim)) {
        stray->link = sim_client_connect(stray->client, node, &user, stray);
        end_at(stray, sim_now(sim) + LIFE_US);
    }
}

void sim_client_stray(struct sim_client *client, const struct sim_pending *request)
{
    struct sim_clients *clients = client->clients;
    uint64_t delay_max_us = sim_client_chance(clients, 50) ? 300 * SIM_MS : 4 * SIM_S;
    uint64_t due_us = sim_now(clients->sim) + sim_client_below(clients, delay_max_us);
    for (struct sim_stray *stray = client->strays; stray < client->strays + SIM_STRAYS; stray++) {
        if (stray->event == 0) {
            *stray = (struct sim_stray){.client = client, .request = *request};
            stray->is_lost = request->is_recoverable && sim_client_chance(clients, 50);
            stray->event = sim_at(clients->sim, due_us, on_due, stray);
            return;
        }
    }
}

void sim_client_stray_abandon(struct sim_client *client, uint32_t key, const struct lq_claim *claim)
{
    sim_client_stray(client,
                     &(struct sim_pending){.op = LQ_OP_ABANDON, .key = key, .claim = *claim});
}
