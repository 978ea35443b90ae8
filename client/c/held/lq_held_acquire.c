#include "lq_held_acquire.h"

#include "lq_error_class.h"
#include "lq_holder_description.h"
#include "lq_lock_set.h"
#include "lq_printable.h"

#include <stdio.h>
#include <string.h>

/* Hashes with FNV-1a. The keys are the application's own, so they need no keyed hash. */
static struct lq_list *bucket_of(struct lq_client_base *base, const void *key, size_t len)
{
    uint32_t hash = 2166136261U;

    for (size_t i = 0; i < len; i++) {
        hash = (hash ^ ((const uint8_t *)key)[i]) * 16777619U;
    }
    return &base->by_key[(hash >> 16) % LQ_CLIENT_BASE_BUCKETS];
}

size_t lq_held_acquire_count(const struct lq_held_acquire *acquire)
{
    return acquire->params->lock_set != NULL ? acquire->params->lock_set->n_members : 1;
}

static struct lq_request_params key_at(const struct lq_held_acquire *acquire, size_t index)
{
    const struct lq_request_params *params = acquire->params;
    const struct lq_lock_set *set = params->lock_set;

    return (struct lq_request_params){.goal = LQ_GOAL_ACQUIRE,
                                      .key = set != NULL ? set->members[index].key : params->key,
                                      .key_len = set != NULL ? set->members[index].key_len
                                                             : params->key_len,
                                      .lease_ms = params->lease_ms};
}

static const struct lq_operation_outcome *grant_at(const struct lq_held_acquire *acquire,
                                                   size_t index)
{
    const struct lq_lock_set *set = acquire->params->lock_set;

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
    if (acquire->params->pool != NULL) {
        lq_lock_state_set_slots(state, acquire->params->pool);
    }
    if (acquire->outcome->hold_until_ms != 0) { /* for a set, it counts from the last grant */
        state->hold_until_ms = acquire->outcome->hold_until_ms;
    }
    lq_list_append(bucket_of(acquire->base, state->key, state->key_len), &state->by_key);
    if (state != first) {
        lq_list_append(&first->in_set, &state->in_set);
    }
}

static bool holds(struct lq_client_base *base, const void *key, size_t len, uint64_t now_ms)
{
    const struct lq_list *bucket = bucket_of(base, key, len);

    for (struct lq_list *at = bucket->next; at != bucket; at = at->next) {
        const struct lq_lock_state *state = LQ_CONTAINER(at, struct lq_lock_state, by_key);
        if (state->key_len == len && memcmp(state->key, key, len) == 0 &&
            lq_lock_state_is_certain(state, now_ms)) {
            return true;
        }
    }
    return false;
}

/* If `why` reports that the key is held, and this client holds it, rewrites the message to say so. */
static void explain_own(struct lq_client_base *base, const struct lq_request_params *acquire,
                        uint64_t now_ms, struct loquet_why *why)
{
    static const char own[] = "is held by this client: by another thread or task, or by the caller "
                              "itself (locks are not reentrant)";
    char shown[LQ_KEY_QUOTED_MAX];
    size_t len = strlen(why->text);

    if (lq_error_class_get(why) != LOQUET_ERROR_HELD ||
        !holds(base, acquire->key, acquire->key_len, now_ms)) {
        return;
    }
    /* A message that starts with the key describes the holder. Keep it if there is room. */
    if (why->text[0] == '\'' && len + strlen(". It ") + sizeof own <= sizeof why->text) {
        (void)snprintf(why->text + len, sizeof why->text - len, ". It %s", own);
        return;
    }
    lq_printable_key(shown, acquire->key, acquire->key_len);
    (void)snprintf(why->text, sizeof why->text, "%s %s", shown, own);
}

struct lq_request_params lq_held_acquire_explain(const struct lq_held_acquire *acquire,
                                                 uint64_t now_ms, struct loquet_why *why)
{
    const struct lq_lock_set *set = acquire->params->lock_set;
    const struct lq_request_params failed = key_at(acquire, set != NULL ? set->failed : 0);

    if (acquire->params->holder != NULL) {
        lq_holder_report(acquire->params->holder, &failed, acquire->ret_holder, why);
    }
    explain_own(acquire->base, &failed, now_ms, why);
    return failed;
}
