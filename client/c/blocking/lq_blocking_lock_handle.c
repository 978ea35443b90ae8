/* The functions of loquet.h that operate on a ticket. A ticket is created by an acquire or by
 * loquet_ticket_make. Its lock may be renewed automatically, and is eventually released, lost or
 * left to expire. The client may be closed before the ticket is freed. */
#include "lq_blocking_lock_handle.h"

#include "lq_api_args.h"
#include "lq_mem.h"
#include "lq_time.h"

static struct loquet_ticket *make(struct loquet_client *client, const char *key, size_t key_len,
                                  uint64_t token)
{
    struct loquet_ticket *ticket = lq_calloc(1, sizeof *ticket);

    ticket->client = client;
    lq_lock_state_init(&ticket->lock_state, key, key_len, token);
    lq_list_init(&ticket->in_lost);
    return ticket;
}

struct loquet_ticket *lq_ticket_new(struct loquet_client *client, const char *key, size_t key_len,
                                    uint64_t token)
{
    struct loquet_ticket *ticket = make(client, key, key_len, token);

    lq_list_append(&client->base.locks, &ticket->lock_state.in_client);
    return ticket;
}

/* ---- Automatic renewal. */

void lq_ticket_lose(struct loquet_ticket *ticket, enum loquet_loss loss)
{
    lq_held_set_lose(&ticket->client->base, &ticket->lock_state, loss);
    ticket->loss = loss;
    lq_list_remove(&ticket->in_lost); /* the callback for an earlier loss may still be queued */
    if (ticket->on_lost != NULL) {
        lq_list_append(&ticket->client->lost, &ticket->in_lost);
    }
}

void lq_ticket_detach(struct loquet_ticket *ticket)
{
    lq_lock_state_detach(&ticket->lock_state, lq_client_base_core(&ticket->client->base));
    lq_list_remove(&ticket->in_lost);
    ticket->client = NULL;
}

void lq_ticket_revoke(void *context, uint64_t token)
{
    struct loquet_client *client = context;

    lq_client_lock(client);
    lq_client_base_revoke(&client->base, token);
    lq_client_iterate(client);
    while (!lq_list_is_empty(&client->lost) || client->base.reporter.n_queued > 0 || client->busy) {
        (void)pthread_cond_wait(&client->changed, &client->mutex);
    }
    lq_client_unlock(client);
}

bool lq_ticket_keep_all(struct loquet_ticket **tickets, size_t n, loquet_lost_fn *on_lost,
                        void *context)
{
    struct loquet_client *client = tickets[0]->client;
    bool kept;

    if (lq_client_is_inherited(client)) {
        return false;
    }
    lq_client_lock(client);
    kept = lq_held_set_start_auto_renew(&client->base, &tickets[0]->lock_state);
    for (size_t i = 0; kept && i < n; i++) {
        lq_list_remove(&tickets[i]->in_lost);
        tickets[i]->on_lost = on_lost;
        tickets[i]->context = context;
    }
    if (kept) {
        lq_client_iterate(client);
    }
    lq_client_unlock(client);
    return kept;
}

bool loquet_keep(struct loquet_ticket *ticket, loquet_lost_fn *on_lost, void *context)
{
    return lq_ticket_keep_all(&ticket, 1, on_lost, context);
}

/* ---- Releasing and renewing a lock. */

/* Runs a release or renewal, and reports its event. A `lease_ms` of 0 keeps the lease's length. */
static enum loquet_result update(struct loquet_ticket *ticket, enum lq_goal goal, uint32_t lease_ms,
                                 const struct lq_call_context *call, struct loquet_why *ret_why)
{
    struct loquet_client *client = ticket->client;
    struct loquet_why unused, *why = ret_why == NULL ? &unused : ret_why;
    struct lq_operation_outcome outcome;
    struct lq_request_params params;
    enum loquet_result result;
    uint64_t now_ms;

    if (lq_client_base_refuses(&client->base, NULL, why)) {
        return LOQUET_INVALID;
    }
    lq_client_lock(client);
    now_ms = lq_time_now_ms();
    params = lq_lock_state_params(&ticket->lock_state, goal, now_ms + LQ_REQUEST_TIMEOUT_MS);
    if (goal == LQ_GOAL_RELEASE) {
        lq_list_remove(&ticket->in_lost);
    } else if (lease_ms > 0) {
        params.lease_ms = lease_ms;
    }
    result = lq_client_run(client, &params, call, &outcome, why);
    lq_client_report(client, &params, now_ms, why);
    lq_client_unlock(client);
    return result;
}

enum loquet_result loquet_release(struct loquet_ticket *ticket, struct loquet_why *ret_why)
{
    const struct lq_call_context call = {.lock_state = &ticket->lock_state, .is_legacy = true};

    return update(ticket, LQ_GOAL_RELEASE, 0, &call, ret_why);
}

enum loquet_result loquet_renew_ms(struct loquet_ticket *ticket, uint32_t lease_ms,
                                   struct loquet_why *ret_why)
{
    const struct lq_call_context call = {.lock_state = &ticket->lock_state};

    return update(ticket, LQ_GOAL_RENEW, lease_ms, &call, ret_why);
}

enum loquet_result loquet_renew(struct loquet_ticket *ticket, uint32_t lease_s,
                                struct loquet_why *ret_why)
{
    const struct lq_call_context call = {.lock_state = &ticket->lock_state, .is_legacy = true};
    uint32_t lease_ms = 0;
    const char *problem = lq_api_args_read_lease(lease_s, &lease_ms);

    if (lq_client_base_refuses(&ticket->client->base, problem, ret_why)) {
        return LOQUET_INVALID;
    }
    return update(ticket, LQ_GOAL_RENEW, lease_ms, &call, ret_why);
}

/* ---- Creation, destruction and accessors. */

struct loquet_ticket *loquet_ticket_make(struct loquet_client *client, const char *key,
                                         size_t key_len, uint64_t token)
{
    size_t len = lq_lock_state_key_len(key, key_len);
    struct loquet_ticket *ticket;

    if (len == 0) {
        return NULL;
    }
    if (lq_client_is_inherited(client)) {
        /* The client was inherited through fork, so all requests on this ticket will fail. */
        return make(client, key, len, token);
    }
    lq_client_lock(client);
    ticket = lq_ticket_new(client, key, len, token);
    lq_client_unlock(client);
    return ticket;
}

static void detach_all(struct loquet_client *client, struct loquet_ticket **tickets, size_t n)
{
    bool was_kept = tickets[0]->lock_state.kept;

    lq_held_set_stop_auto_renew(&client->base, &tickets[0]->lock_state);
    for (size_t i = 0; i < n; i++) {
        lq_list_remove(&tickets[i]->in_lost);
    }
    if (was_kept) {
        lq_client_iterate(client); /* end the watches */
    }
    lq_client_enter(client);
    for (size_t i = 0; i < n; i++) {
        while (client->in_callback == tickets[i]) { /* the callback may still be using them */
            (void)pthread_cond_wait(&client->changed, &client->mutex);
        }
    }
    for (size_t i = 0; i < n; i++) {
        lq_ticket_detach(tickets[i]);
    }
    lq_client_leave(client);
}

void lq_ticket_free_all(struct loquet_ticket **tickets, size_t n)
{
    struct loquet_client *client = tickets[0]->client;

    if (client != NULL && !lq_client_is_inherited(client)) {
        lq_client_lock(client);
        detach_all(client, tickets, n);
        lq_client_unlock(client);
    }
    for (size_t i = 0; i < n; i++) {
        lq_lock_state_done(&tickets[i]->lock_state);
        lq_free(tickets[i]);
    }
}

void loquet_ticket_free(struct loquet_ticket *ticket)
{
    if (ticket != NULL) {
        lq_ticket_free_all(&ticket, 1);
    }
}

uint64_t loquet_ticket_token(const struct loquet_ticket *ticket)
{
    return ticket->lock_state.token;
}

uint64_t loquet_ticket_owner(const struct loquet_ticket *ticket)
{
    return ticket->lock_state.owner;
}

const uint16_t *loquet_ticket_slots(const struct loquet_ticket *ticket, size_t *ret_count)
{
    return lq_lock_state_slots(&ticket->lock_state, ret_count);
}

const char *const *loquet_ticket_items(const struct loquet_ticket *ticket, size_t *ret_count)
{
    return lq_lock_state_items(&ticket->lock_state, ret_count);
}

uint32_t loquet_ticket_slot(const struct loquet_ticket *ticket)
{
    const uint16_t *slots = loquet_ticket_slots(ticket, NULL);

    return slots != NULL ? slots[0] : LOQUET_NO_SLOT;
}

const char *loquet_ticket_item(const struct loquet_ticket *ticket)
{
    const char *const *items = loquet_ticket_items(ticket, NULL);

    return items != NULL ? items[0] : NULL;
}

const char *loquet_ticket_key(const struct loquet_ticket *ticket, size_t *ret_len)
{
    if (ret_len != NULL) {
        *ret_len = ticket->lock_state.key_len;
    }
    return ticket->lock_state.key;
}

struct lq_held_status lq_ticket_status(const struct loquet_ticket *ticket, enum lq_held_scope scope)
{
    struct loquet_client *client = ticket->client;
    struct lq_held_status status;

    if (lq_client_is_inherited(client)) {
        /* No mutex is needed, because nothing changes a ticket that was inherited through fork. */
        return lq_held_set_status(&client->base, &ticket->lock_state, scope);
    }
    lq_client_lock(client);
    status = lq_held_set_status(&client->base, &ticket->lock_state, scope);
    lq_client_unlock(client);
    return status;
}

uint32_t loquet_ticket_lease_ms(const struct loquet_ticket *ticket)
{
    return lq_ticket_status(ticket, LQ_HELD_LOCK).lease_ms;
}

uint32_t loquet_ticket_lease_s(const struct loquet_ticket *ticket)
{
    return loquet_ticket_lease_ms(ticket) / 1000;
}

uint64_t loquet_ticket_ends_ms(const struct loquet_ticket *ticket)
{
    return lq_time_as_boottime(lq_ticket_status(ticket, LQ_HELD_LOCK).ends_ms);
}

bool loquet_ticket_is_held(const struct loquet_ticket *ticket)
{
    return lq_ticket_status(ticket, LQ_HELD_LOCK).is_held;
}
