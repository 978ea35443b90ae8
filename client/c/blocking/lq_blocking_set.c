/* The functions of loquet_set.h. A set has one ticket for each distinct key. */
#include "loquet_set.h"

#include "lq_api_args.h"
#include "lq_blocking_lock_handle.h"
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_time.h"

struct loquet_set {
    struct lq_lock_set *keys;
    struct loquet_ticket *tickets[LOQUET_KEYS_MAX]; /* in the order of `keys->members` */
};

enum loquet_result loquet_lock_all(struct loquet_client *client,
                                   const struct loquet_lock_request *request,
                                   const struct loquet_keys *keys, struct loquet_set **ret_set,
                                   struct loquet_why *ret_why)
{
    struct loquet_lock_request known;
    struct lq_request_params params;
    struct lq_call_context call;
    const char *problem = lq_api_args_read_lock(request, lq_time_now_ms(), &known, &params);
    struct loquet_set *set;
    enum loquet_result result;

    if (lq_client_base_refuses(&client->base, problem, ret_why)) {
        return LOQUET_INVALID;
    }
    call = (struct lq_call_context){.cancel = known.cancel, .ret_holder = known.holder};
    problem = lq_api_args_read_keys(&known, keys, &params, &call.ret_failed);
    if (problem != NULL) {
        return lq_api_args_refuse(problem, ret_why);
    }
    set = lq_calloc(1, sizeof *set);
    set->keys = params.lock_set;
    result = lq_client_acquire(client, params, &call, set->tickets, ret_why);
    if (result == LOQUET_ACQUIRED) {
        *ret_set = set;
    } else {
        lq_lock_set_free(set->keys);
        lq_free(set);
    }
    return result;
}

bool loquet_set_keep(struct loquet_set *set, loquet_lost_fn *on_lost, void *context)
{
    return lq_ticket_keep_all(set->tickets, set->keys->n_members, on_lost, context);
}

/* One key's release. All of them are sent before the first response is awaited. */
struct release {
    struct lq_caller caller;
    struct lq_request_params params;
};

enum loquet_result loquet_set_release(struct loquet_set *set, struct loquet_why *ret_why)
{
    struct loquet_client *client = set->tickets[0]->client;
    struct lq_set_release all = {.result = LOQUET_RELEASED};
    uint64_t now_ms = lq_time_now_ms();
    size_t n = set->keys->n_members;
    struct release *releases;
    struct loquet_why why;

    if (lq_client_base_refuses(&client->base, NULL, ret_why)) {
        return LOQUET_INVALID;
    }
    releases = lq_calloc(n, sizeof *releases);
    lq_client_lock(client);
    for (size_t i = 0; i < n; i++) {
        const struct lq_call_context call = {.lock_state = &set->tickets[i]->lock_state};
        lq_list_remove(&set->tickets[i]->in_lost);
        releases[i].params =
            lq_lock_state_params(call.lock_state, LQ_GOAL_RELEASE, now_ms + LQ_REQUEST_TIMEOUT_MS);
        LQ_CHECK(lq_client_submit(client, &releases[i].caller, &releases[i].params, &call, &why));
    }
    lq_client_enter(client);
    for (size_t i = 0; i < n; i++) {
        const struct lq_request_params *params = &releases[i].params;
        lq_client_await(client, &releases[i].caller, &why);
        lq_client_report(client, params, now_ms, &why);
        lq_held_set_add_release(&all, &(struct lq_lock_set_key){params->key, params->key_len},
                                releases[i].caller.outcome.result, &why);
    }
    lq_client_leave(client);
    lq_client_unlock(client);
    lq_free(releases);
    if (ret_why != NULL) {
        *ret_why = all.why;
    }
    return all.result;
}

uint64_t loquet_set_token(const struct loquet_set *set, size_t index)
{
    return lq_held_set_token(set->keys, index);
}

uint64_t loquet_set_ends_ms(const struct loquet_set *set)
{
    return lq_time_as_boottime(lq_ticket_status(set->tickets[0], LQ_HELD_SET).ends_ms);
}

bool loquet_set_is_held(const struct loquet_set *set)
{
    return lq_ticket_status(set->tickets[0], LQ_HELD_SET).is_held;
}

void loquet_set_free(struct loquet_set *set)
{
    if (set != NULL) {
        lq_ticket_free_all(set->tickets, set->keys->n_members);
        lq_lock_set_free(set->keys);
        lq_free(set);
    }
}
