/* Cancellation handles of the blocking client. */
#include "loquet_election.h"

#include "lq_blocking_client.h"
#include "lq_mem.h"
#include "lq_time.h"

void lq_cancel_init(struct loquet_cancel *cancel, struct loquet_client *client)
{
    *cancel = (struct loquet_cancel){.client = client};
    lq_list_init(&cancel->callers);
    lq_list_init(&cancel->in_followers);
}

struct loquet_cancel *loquet_cancel_new(struct loquet_client *client)
{
    struct loquet_cancel *cancel = lq_malloc(sizeof *cancel);

    lq_cancel_init(cancel, client);
    return cancel;
}

void loquet_cancel_free(struct loquet_cancel *cancel)
{
    lq_free(cancel);
}

static void fire(struct loquet_cancel *cancel)
{
    struct loquet_client *client = cancel->client;
    struct lq_list *at = cancel->callers.next;

    cancel->fired = true;
    while (at != &cancel->callers) {
        struct lq_caller *caller = LQ_CONTAINER(at, struct lq_caller, in_cancel);
        at = at->next;
        if (caller->request != NULL) {
            lq_core_cancel(lq_client_base_core(&client->base), caller->request, lq_time_now_ms());
        } else {
            lq_client_wake_caller(client, caller);
        }
    }
}

/* One pass is enough, because a follower is listed after the handle that it follows. */
static void fire_followers(struct loquet_client *client)
{
    for (struct lq_list *at = client->followers.next; at != &client->followers; at = at->next) {
        struct loquet_cancel *follower = LQ_CONTAINER(at, struct loquet_cancel, in_followers);
        if (follower->followed->fired) {
            fire(follower);
        }
    }
}

void lq_cancel_follow(struct loquet_cancel *cancel, const struct loquet_cancel *followed)
{
    if (followed != NULL) {
        cancel->followed = followed;
        cancel->fired |= followed->fired;
        lq_list_append(&cancel->client->followers, &cancel->in_followers);
    }
}

void loquet_cancel_fire(struct loquet_cancel *cancel)
{
    struct loquet_client *client = cancel->client;

    if (lq_client_is_inherited(client)) {
        return; /* an inherited client rejects all requests anyway */
    }
    lq_client_lock(client);
    fire(cancel);
    fire_followers(client);
    lq_client_iterate(client);
    lq_client_unlock(client);
}

bool loquet_cancel_wait(struct loquet_cancel *cancel, uint64_t timeout_ms)
{
    struct loquet_client *client = cancel->client;
    uint64_t until_ms = lq_client_deadline_ms(timeout_ms);
    struct lq_caller *unused;
    bool is_over;

    if (lq_client_is_inherited(client)) {
        return true;
    }
    lq_client_lock(client);
    if (!cancel->fired && !client->base.closing && timeout_ms > 0) {
        lq_client_sleep(client, cancel, until_ms, &unused);
    }
    is_over = cancel->fired || client->base.closing;
    lq_client_unlock(client);
    return is_over;
}
