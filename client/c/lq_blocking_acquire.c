/* Acquires of the blocking client, from the request to the tickets. */
#include "lq_blocking_lock_handle.h"
#include "lq_error_class.h"
#include "lq_held_set.h"
#include "lq_holder_description.h"
#include "lq_time.h"

/* One acquire, which has one lock or the several locks of a key set. */
struct acquire {
    struct lq_request_params *params;
    struct lq_operation_outcome outcome;
    size_t n_locks;
    uint64_t began_ms;
};

static const struct lq_operation_outcome *grant_at(const struct acquire *acquire, size_t index)
{
    const struct lq_key_set *set = acquire->params->key_set;

    return set != NULL ? &set->members[index].grant : &acquire->outcome;
}

/* Makes the acquire's parameters name one of its locks. */
static void select_lock(struct acquire *acquire, size_t index)
{
    const struct lq_key_set *set = acquire->params->key_set;

    if (set != NULL) {
        acquire->params->key = set->members[index].key;
        acquire->params->key_len = set->members[index].key_len;
    }
}

/* Returns whether a grant is too late to deliver, and if so starts to release the locks in the
 * background. The core has already checked this. But the calling thread may have been woken late
 * since then, or the client may have started to close. */
static bool is_late(struct loquet_client *client, struct acquire *acquire,
                    struct loquet_why *ret_why)
{
    struct lq_operation_outcome *outcome = &acquire->outcome;
    uint64_t now_ms = lq_time_now_ms();

    if (now_ms < outcome->deadline_ms && now_ms < outcome->ends_ms && !client->closing) {
        return false;
    }
    for (size_t i = 0; i < acquire->n_locks; i++) {
        select_lock(acquire, i);
        (void)lq_core_release_grant(client->driver.cluster.core, acquire->params,
                                    grant_at(acquire, i)->token, now_ms);
    }
    lq_client_iterate(client);
    outcome->result = LOQUET_INDETERMINATE;
    outcome->why = LQ_WHY_LATE_GRANT;
    lq_server_set_explain(&client->driver.cluster, outcome, ret_why);
    return true;
}

static void succeed(struct loquet_client *client, struct acquire *acquire,
                    struct loquet_ticket **ret_tickets, const struct loquet_why *why)
{
    struct lq_request_params *params = acquire->params;

    for (size_t i = 0; i < acquire->n_locks; i++) {
        struct lq_lock_state *state;
        select_lock(acquire, i);
        params->token = grant_at(acquire, i)->token;
        ret_tickets[i] = lq_ticket_new(client, params->key, params->key_len, params->token);
        state = &ret_tickets[i]->lock_state;
        lq_lock_state_granted(state, params->lease_ms, grant_at(acquire, i));
        lq_held_keys_add(&client->held, state);
        if (i > 0) {
            lq_list_append(&ret_tickets[0]->lock_state.in_set, &state->in_set);
        }
        lq_client_report(client, params, acquire->began_ms, why);
    }
}

enum loquet_result lq_client_acquire(struct loquet_client *client, struct lq_request_params *params,
                                     const struct lq_call_context *call,
                                     struct loquet_ticket **ret_tickets, struct loquet_why *ret_why)
{
    const struct lq_key_set *set = params->key_set;
    struct acquire acquire = {.params = params,
                              .n_locks = set != NULL ? set->n_members : 1,
                              .began_ms = lq_time_now_ms()};
    enum loquet_result result;

    lq_client_lock(client);
    if (call->cancel != NULL && call->cancel->fired) {
        lq_error_class_report(ret_why, LOQUET_ERROR_CANCELED, "the request was canceled");
        result = LOQUET_TIMEOUT;
    } else {
        result = lq_client_run(client, params, call, &acquire.outcome, ret_why);
    }
    if (result == LOQUET_ACQUIRED && is_late(client, &acquire, ret_why)) {
        result = LOQUET_INDETERMINATE;
    }
    select_lock(&acquire, set != NULL ? set->failed : 0);
    if (params->holder != NULL) {
        lq_holder_report(params->holder, params, call->ret_holder, ret_why);
    }
    if (result == LOQUET_TIMEOUT) {
        lq_held_keys_explain(&client->held, params, lq_time_now_ms(), ret_why);
    }
    if (result == LOQUET_ACQUIRED) {
        succeed(client, &acquire, ret_tickets, ret_why);
    } else {
        lq_client_report(client, params, acquire.began_ms, ret_why);
    }
    lq_client_unlock(client);
    if (set != NULL && result != LOQUET_ACQUIRED) {
        lq_held_set_name_failed(set, ret_why, call->ret_failed);
    }
    return result;
}
