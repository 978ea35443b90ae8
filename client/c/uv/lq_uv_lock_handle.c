/* The functions of loquet_uv.h that operate on a ticket, the handle to an acquired lock. */
#include "lq_mem.h"
#include "lq_time.h"
#include "lq_uv_impl.h"

#include <string.h>

struct loquet_uv_ticket *lq_uv_ticket_new(struct loquet_uv *client, const char *key, size_t key_len,
                                          uint64_t token)
{
    struct loquet_uv_ticket *ticket = lq_calloc(1, sizeof *ticket);

    ticket->client = client;
    lq_lock_state_init(&ticket->lock_state, key, key_len, token);
    lq_list_init(&ticket->waits);
    lq_list_append(&client->base.locks, &ticket->lock_state.in_client);
    return ticket;
}

bool lq_uv_ticket_keep_all(struct loquet_uv_ticket **tickets, size_t n, loquet_uv_lost_fn *on_lost,
                           void *context)
{
    struct loquet_uv *client = tickets[0]->client;

    if (!lq_held_set_start_auto_renew(&client->base, &tickets[0]->lock_state)) {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        tickets[i]->on_lost = on_lost;
        tickets[i]->context = context;
    }
    lq_uv_wake(client);
    return true;
}

bool loquet_uv_keep(struct loquet_uv_ticket *ticket, loquet_uv_lost_fn *on_lost, void *context)
{
    return lq_uv_ticket_keep_all(&ticket, 1, on_lost, context);
}

void lq_uv_ticket_lose(struct loquet_uv_ticket *ticket, enum loquet_loss loss)
{
    lq_held_set_lose(&ticket->client->base, &ticket->lock_state, loss);
    if (ticket->on_lost != NULL) {
        ticket->on_lost(ticket, loss, ticket->context);
    }
}

void lq_uv_ticket_revoke(void *context, uint64_t token)
{
    struct loquet_uv *client = context;

    lq_client_base_revoke(&client->base, token);
    lq_uv_wake(client);
}

/* ---- Creation, destruction and accessors. */

struct loquet_uv_ticket *loquet_uv_ticket_make(struct loquet_uv *client, const char *key,
                                               size_t key_len, uint64_t token)
{
    size_t len = lq_lock_state_key_len(key, key_len);

    if (len == 0) {
        return NULL;
    }
    return lq_uv_ticket_new(client, key, len, token);
}

void lq_uv_ticket_detach(struct loquet_uv_ticket *ticket)
{
    lq_lock_state_detach(&ticket->lock_state, lq_client_base_core(&ticket->client->base));
    ticket->client = NULL;
}

void loquet_uv_ticket_free(struct loquet_uv_ticket *ticket)
{
    struct lq_list *member;

    if (ticket == NULL) {
        return;
    }
    if (ticket->client != NULL && ticket->lock_state.kept) {
        lq_uv_wake(ticket->client); /* end the watch */
    }
    if (ticket->client != NULL) {
        lq_uv_ticket_detach(ticket);
    }
    while ((member = lq_list_take(&ticket->waits)) != NULL) {
        struct loquet_uv_wait *wait = LQ_CONTAINER(member, struct loquet_uv_wait, in_ticket);
        wait->ticket = NULL;
        wait->token = ticket->lock_state.token;
        wait->key_len = ticket->lock_state.key_len;
        wait->key = memcpy(lq_malloc(wait->key_len), ticket->lock_state.key, wait->key_len);
    }
    lq_lock_state_done(&ticket->lock_state);
    lq_free(ticket);
}

uint64_t loquet_uv_ticket_token(const struct loquet_uv_ticket *ticket)
{
    return ticket->lock_state.token;
}

uint64_t loquet_uv_ticket_owner(const struct loquet_uv_ticket *ticket)
{
    return ticket->lock_state.owner;
}

const uint16_t *loquet_uv_ticket_slots(const struct loquet_uv_ticket *ticket, size_t *ret_count)
{
    return lq_lock_state_slots(&ticket->lock_state, ret_count);
}

const char *const *loquet_uv_ticket_items(const struct loquet_uv_ticket *ticket, size_t *ret_count)
{
    return lq_lock_state_items(&ticket->lock_state, ret_count);
}

uint32_t loquet_uv_ticket_slot(const struct loquet_uv_ticket *ticket)
{
    const uint16_t *slots = loquet_uv_ticket_slots(ticket, NULL);

    return slots != NULL ? slots[0] : LOQUET_NO_SLOT;
}

const char *loquet_uv_ticket_item(const struct loquet_uv_ticket *ticket)
{
    const char *const *items = loquet_uv_ticket_items(ticket, NULL);

    return items != NULL ? items[0] : NULL;
}

const char *loquet_uv_ticket_key(const struct loquet_uv_ticket *ticket, size_t *ret_len)
{
    if (ret_len != NULL) {
        *ret_len = ticket->lock_state.key_len;
    }
    return ticket->lock_state.key;
}

uint32_t loquet_uv_ticket_lease_ms(const struct loquet_uv_ticket *ticket)
{
    return ticket->lock_state.lease_ms;
}

uint32_t loquet_uv_ticket_lease_s(const struct loquet_uv_ticket *ticket)
{
    return ticket->lock_state.lease_ms / 1000;
}

struct lq_held_status lq_uv_ticket_status(const struct loquet_uv_ticket *ticket,
                                          enum lq_held_scope scope)
{
    return lq_held_set_status(ticket->client == NULL ? NULL : &ticket->client->base,
                              &ticket->lock_state, scope);
}

uint64_t loquet_uv_ticket_ends_ms(const struct loquet_uv_ticket *ticket)
{
    return lq_time_as_boottime(lq_uv_ticket_status(ticket, LQ_HELD_LOCK).ends_ms);
}

bool loquet_uv_ticket_is_held(const struct loquet_uv_ticket *ticket)
{
    return lq_uv_ticket_status(ticket, LQ_HELD_LOCK).is_held;
}
