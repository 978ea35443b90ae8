/* Locks on several keys in the libuv client. A set has one ticket for each distinct key. */
#include "lq_mem.h"
#include "lq_time.h"
#include "lq_uv_impl.h"

struct loquet_uv_set {
    size_t n_users; /* the application, and each release in progress, which needs the keys */
    struct lq_lock_set *keys;
    struct loquet_uv_ticket *tickets[LOQUET_KEYS_MAX]; /* in the order of `keys->members` */
};

struct loquet_uv_set *lq_uv_set_new(struct loquet_uv *client, const struct lq_held_acquire *acquire)
{
    struct loquet_uv_set *set = lq_calloc(1, sizeof *set);

    set->n_users = 1;
    set->keys = acquire->params->lock_set;
    for (size_t i = 0; i < set->keys->n_members; i++) {
        const struct lq_request_params lock = lq_held_acquire_lock(acquire, i);
        set->tickets[i] = lq_uv_ticket_new(client, lock.key, lock.key_len, lock.token);
        lq_held_acquire_record(acquire, i, &set->tickets[i]->lock_state,
                               &set->tickets[0]->lock_state);
    }
    return set;
}

static void unref(struct loquet_uv_set *set)
{
    if (--set->n_users == 0) {
        lq_lock_set_free(set->keys);
        lq_free(set);
    }
}

void loquet_uv_set_free(struct loquet_uv_set *set)
{
    if (set != NULL) {
        for (size_t i = 0; i < set->keys->n_members; i++) {
            loquet_uv_ticket_free(set->tickets[i]);
        }
        unref(set);
    }
}

bool loquet_uv_set_keep(struct loquet_uv_set *set, loquet_uv_lost_fn *on_lost, void *context)
{
    return lq_uv_ticket_keep_all(set->tickets, set->keys->n_members, on_lost, context);
}

/* ---- Releasing. */

struct release;

struct part {
    struct release *release;
    struct lq_lock_set_key key;
};

struct release {
    struct loquet_uv_set *set;
    size_t n_left;
    struct lq_set_release all;
    loquet_uv_done_fn *on_done;
    void *context;
    struct part parts[];
};

static void on_released(void *context, enum loquet_result result, const struct loquet_why *why)
{
    const struct part *part = context;
    struct release *release = part->release;

    lq_held_set_add_release(&release->all, &part->key, result, why);
    if (--release->n_left > 0) {
        return;
    }
    unref(release->set);
    if (release->on_done != NULL) {
        release->on_done(release->context, release->all.result, &release->all.why);
    }
    lq_free(release);
}

void loquet_uv_set_release(struct loquet_uv_set *set, loquet_uv_done_fn *on_done, void *context)
{
    size_t n = set->keys->n_members;
    struct release *release = lq_calloc(1, sizeof *release + n * sizeof *release->parts);

    set->n_users++;
    release->set = set;
    release->n_left = n;
    release->all.result = LOQUET_RELEASED;
    release->on_done = on_done;
    release->context = context;
    for (size_t i = 0; i < n; i++) {
        const struct lq_lock_set_member *member = &set->keys->members[i];
        release->parts[i] = (struct part){release, {member->key, member->key_len}};
        loquet_uv_release(set->tickets[i], on_released, &release->parts[i]);
    }
}

/* ---- Accessors. */

uint64_t loquet_uv_set_token(const struct loquet_uv_set *set, size_t index)
{
    return lq_held_set_token(set->keys, index);
}

uint64_t loquet_uv_set_ends_ms(const struct loquet_uv_set *set)
{
    return lq_time_as_boottime(lq_uv_ticket_status(set->tickets[0], LQ_HELD_SET).ends_ms);
}

bool loquet_uv_set_is_held(const struct loquet_uv_set *set)
{
    return lq_uv_ticket_status(set->tickets[0], LQ_HELD_SET).is_held;
}
