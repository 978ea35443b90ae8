#include "lq_held_set.h"

#include "lq_printable.h"
#include "lq_time.h"

#include <stdio.h>
#include <string.h>

/* Returns the lock after `state`, or NULL if that would be `first` again. */
static struct lq_lock_state *after(const struct lq_lock_state *state,
                                   const struct lq_lock_state *first)
{
    struct lq_lock_state *next = LQ_CONTAINER(state->in_set.next, struct lq_lock_state, in_set);

    return next == first ? NULL : next;
}

struct lq_held_status lq_held_set_status(const struct lq_client_base *base,
                                         const struct lq_lock_state *lock, enum lq_held_scope scope)
{
    struct lq_held_status status = {
        .lease_ms = lock->lease_ms, .ends_ms = LQ_NEVER, .is_held = true};
    uint64_t now_ms = lq_time_now_ms();

    if (base != NULL && lq_client_base_is_inherited(base)) {
        return (struct lq_held_status){.lease_ms = lock->lease_ms};
    }
    for (const struct lq_lock_state *state = lock; state != NULL;
         state = scope == LQ_HELD_SET ? after(state, lock) : NULL) {
        status.ends_ms = lq_earlier(status.ends_ms, lq_lock_state_ends_ms(state));
        status.is_held &= lq_lock_state_is_certain(state, now_ms);
    }
    return status;
}

bool lq_held_set_start_auto_renew(struct lq_client_base *base, struct lq_lock_state *any)
{
    uint64_t now_ms = lq_time_now_ms(); /* read first, so that the locks are certain at this time */
    bool is_started = !base->closing && lq_held_set_status(base, any, LQ_HELD_SET).is_held;

    /* The locks are renewed either all or not at all, so only the first can fail. */
    for (struct lq_lock_state *state = any; is_started && state != NULL;
         state = after(state, any)) {
        is_started = lq_lock_state_start_auto_renew(state, lq_client_base_core(base), now_ms);
    }
    return is_started;
}

void lq_held_set_stop_auto_renew(struct lq_client_base *base, struct lq_lock_state *any)
{
    for (struct lq_lock_state *state = any; state != NULL; state = after(state, any)) {
        lq_lock_state_stop_auto_renew(state, lq_client_base_core(base));
    }
}

void lq_held_set_lose(struct lq_client_base *base, struct lq_lock_state *lost,
                      enum loquet_loss loss)
{
    lq_lock_state_lose(lost, loss);
    lq_reporter_add_loss(&base->reporter, lost, loss);
    lq_held_set_stop_auto_renew(base, lost);
}

uint64_t lq_held_set_token(const struct lq_lock_set *set, size_t index)
{
    return index < set->n_keys ? set->members[set->member_of[index]].grant.token : 0;
}

/* ---- Errors. */

static void name_key(struct loquet_why *why, const void *key, size_t key_len)
{
    char shown[LQ_KEY_QUOTED_MAX], text[sizeof shown + sizeof why->text + 8];

    if (why->text[0] == '\'') {
        return; /* the message describes the key's holder */
    }
    lq_printable_key(shown, key, key_len);
    (void)snprintf(text, sizeof text, "%s: %s", shown, why->text);
    lq_printable_copy(why->text, sizeof why->text, text, strlen(text));
}

void lq_held_set_name_failed(const struct lq_lock_set *set, struct loquet_why *why,
                             size_t *ret_index)
{
    name_key(why, set->members[set->failed].key, set->members[set->failed].key_len);
    for (size_t i = set->n_keys; ret_index != NULL && i-- > 0;) {
        if (set->member_of[i] == set->failed) {
            *ret_index = i;
        }
    }
}

void lq_held_set_add_release(struct lq_set_release *all, const struct lq_lock_set_key *key,
                             enum loquet_result result, const struct loquet_why *why)
{
    bool is_first_not_held = result == LOQUET_NOT_HELD && all->result != LOQUET_NOT_HELD;
    if (all->result == LOQUET_RELEASED || is_first_not_held) {
        all->result = result;
        all->why = *why;
        if (result != LOQUET_RELEASED) {
            name_key(&all->why, key->key, key->key_len);
        }
    }
}
