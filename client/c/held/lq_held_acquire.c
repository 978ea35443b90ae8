#include "lq_held_acquire.h"

#include "lq_holder_description.h"
#include "lq_key_set.h"

size_t lq_held_acquire_count(const struct lq_held_acquire *acquire)
{
    return acquire->params->key_set != NULL ? acquire->params->key_set->n_members : 1;
}

static struct lq_request_params key_at(const struct lq_held_acquire *acquire, size_t index)
{
    const struct lq_request_params *params = acquire->params;
    const struct lq_key_set *set = params->key_set;

    return (struct lq_request_params){.goal = LQ_GOAL_ACQUIRE,
                                      .key = set != NULL ? set->members[index].key : params->key,
                                      .key_len = set != NULL ? set->members[index].key_len
                                                             : params->key_len,
                                      .lease_ms = params->lease_ms};
}

static const struct lq_operation_outcome *grant_at(const struct lq_held_acquire *acquire,
                                                   size_t index)
{
    const struct lq_key_set *set = acquire->params->key_set;

    return set != NULL ? &set->members[index].grant : acquire->outcome;
}

struct lq_request_params lq_held_acquire_lock(const struct lq_held_acquire *acquire, size_t index)
{
    struct lq_request_params lock = key_at(acquire, index);

    lock.token = grant_at(acquire, index)->token;
    lock.instance = grant_at(acquire, index)->instance;
    return lock;
}

void lq_held_acquire_record(const struct lq_held_acquire *acquire, size_t index,
                            struct lq_lock_state *state, struct lq_lock_state *first)
{
    lq_lock_state_granted(state, acquire->params->lease_ms, grant_at(acquire, index));
    if (acquire->outcome->hold_until_ms != 0) { /* for a set, it counts from the last grant */
        state->hold_until_ms = acquire->outcome->hold_until_ms;
    }
    lq_held_keys_add(acquire->held, state);
    if (state != first) {
        lq_list_append(&first->in_set, &state->in_set);
    }
}

struct lq_request_params lq_held_acquire_explain(const struct lq_held_acquire *acquire,
                                                 uint64_t now_ms, struct loquet_why *why)
{
    const struct lq_key_set *set = acquire->params->key_set;
    const struct lq_request_params failed = key_at(acquire, set != NULL ? set->failed : 0);

    if (acquire->params->holder != NULL) {
        lq_holder_report(acquire->params->holder, &failed, acquire->ret_holder, why);
    }
    lq_held_keys_explain(acquire->held, &failed, now_ms, why);
    return failed;
}
