#include "lq_held_keys.h"

#include "lq_error_class.h"
#include "lq_printable.h"

#include <stdio.h>
#include <string.h>

/* Hashes with FNV-1a. The keys are the application's own, so they need no keyed hash. */
static size_t bucket_of(const uint8_t *key, size_t len)
{
    uint32_t hash = 2166136261U;

    for (size_t i = 0; i < len; i++) {
        hash = (hash ^ key[i]) * 16777619U;
    }
    return (hash >> 16) % LQ_HELD_KEYS_BUCKETS;
}

void lq_held_keys_init(struct lq_held_keys *held)
{
    for (size_t i = 0; i < LQ_HELD_KEYS_BUCKETS; i++) {
        lq_list_init(&held->buckets[i]);
    }
}

void lq_held_keys_add(struct lq_held_keys *held, struct lq_lock_state *state)
{
    lq_list_append(&held->buckets[bucket_of((const uint8_t *)state->key, state->key_len)],
                   &state->by_key);
}

static bool has(const struct lq_held_keys *held, const void *key, size_t len, uint64_t now_ms)
{
    const struct lq_list *bucket = &held->buckets[bucket_of(key, len)];

    for (struct lq_list *at = bucket->next; at != bucket; at = at->next) {
        const struct lq_lock_state *state = LQ_CONTAINER(at, struct lq_lock_state, by_key);
        if (state->key_len == len && memcmp(state->key, key, len) == 0 &&
            lq_lock_state_is_certain(state, now_ms)) {
            return true;
        }
    }
    return false;
}

void lq_held_keys_explain(const struct lq_held_keys *held, const struct lq_request_params *acquire,
                          uint64_t now_ms, struct loquet_why *why)
{
    static const char own[] = "is held by this client; locks are not reentrant";
    char shown[LQ_KEY_QUOTED_MAX];
    size_t len = strlen(why->text);

    if (lq_error_class_get(why) != LOQUET_ERROR_HELD ||
        !has(held, acquire->key, acquire->key_len, now_ms)) {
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
