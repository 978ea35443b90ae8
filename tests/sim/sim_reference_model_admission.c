/* Whom the reference model may grant a key, and with which slots (docs/internals/protocol.md, "Semaphores and
 * read-write locks" and "Granting slots"). No queue has 64 pools of increasing size, so the model's
 * search for a waiter has no bound. */
#include "sim_reference_model_impl.h"

#include "lq_heap.h"

static bool is_held(const struct sim_model_lock *lock, uint16_t slot)
{
    for (size_t i = 0; i < lock->n_holders; i++) {
        if (sim_slots_include(&lock->holders[i].slots, slot)) {
            return true;
        }
    }
    return false;
}

struct sim_slots sim_model_free_slots(const struct sim_model_lock *lock,
                                      const struct sim_model_waiter *to, uint16_t from)
{
    struct sim_slots slots = {0};
    for (uint16_t slot = from; to->pool != 0 && slot < to->limit && slots.n < to->count; slot++) {
        if (!is_held(lock, slot) && !sim_model_is_reserved(lock, slot)) {
            slots.at[slots.n++] = slot;
        }
    }
    return slots;
}

static bool is_blocking(const struct sim_model_lock *lock, const struct sim_model_waiter *waiter)
{
    size_t n_usable = waiter->limit;
    for (size_t i = 0; i < lock->n_reservations; i++) {
        n_usable -= lock->reservations[i].slot < waiter->limit;
    }
    return waiter->pool == 0 || waiter->count <= n_usable;
}

/* The holders of a key, as the limits see them. */
struct tally {
    uint64_t n;
    uint64_t smallest_limit; /* among those without a pool, or UINT64_MAX */
    uint64_t largest_pool;   /* or 0 */
};

static void add_to(struct tally *tally, uint64_t pool, uint16_t limit, uint8_t count)
{
    tally->n += count;
    if (pool == 0) {
        tally->smallest_limit = lq_earlier(tally->smallest_limit, limit);
    } else {
        tally->largest_pool = lq_later(tally->largest_pool, limit);
    }
}

/* The rule of feature level 5, with the first `n_ahead` waiters ahead of `to`. */
static bool may_take(const struct sim_model_lock *lock, const struct sim_model_waiter *to,
                     size_t n_ahead, struct sim_slots *ret_slots)
{
    struct tally tally = {.smallest_limit = UINT64_MAX};
    uint16_t from = 0;
    bool is_mixed;
    for (size_t i = 0; i < lock->n_holders; i++) {
        const struct sim_model_holder *holder = &lock->holders[i];
        add_to(&tally, holder->pool, holder->limit, sim_slots_weight(&holder->slots));
    }
    add_to(&tally, to->pool, to->limit, to->count);
    is_mixed = tally.smallest_limit != UINT64_MAX;
    if (sim_model_is_reserved(lock, LQ_NO_SLOT) || tally.n > tally.smallest_limit ||
        (is_mixed && tally.largest_pool != 0 && tally.n > tally.largest_pool)) {
        return false;
    }
    for (size_t i = 0; i < n_ahead; i++) {
        const struct sim_model_waiter *ahead = &lock->waiters[i];
        if (!is_blocking(lock, ahead)) {
            continue;
        }
        if (is_mixed || ahead->pool == 0) {
            return false;
        }
        from = ahead->limit > from ? ahead->limit : from;
    }
    *ret_slots = sim_model_free_slots(lock, to, from);
    return to->pool == 0 || ret_slots->n == to->count;
}

bool sim_model_may_grant(const struct sim_model *model, const struct sim_model_lock *lock,
                         const struct sim_model_waiter *to, struct sim_slots *ret_slots)
{
    size_t n_ahead = 0;
    while (n_ahead < lock->n_waiters && lock->waiters[n_ahead].arrival < to->arrival) {
        n_ahead++;
    }
    if (model->is_level_5) {
        return may_take(lock, to, n_ahead, ret_slots);
    }
    if (n_ahead > 0 || lock->n_holders >= to->limit || lock->n_holders >= sim_model_limit(lock)) {
        return false;
    }
    *ret_slots = sim_model_free_slots(lock, to, 0);
    return true;
}

const struct sim_model_waiter *sim_model_next_waiter(const struct sim_model *model,
                                                     const struct sim_model_lock *lock,
                                                     struct sim_slots *ret_slots)
{
    for (size_t i = 0; i < lock->n_waiters; i++) {
        if (sim_model_may_grant(model, lock, &lock->waiters[i], ret_slots)) {
            return &lock->waiters[i];
        }
        if (lock->waiters[i].pool == 0) {
            break; /* only saves time: nobody passes this waiter */
        }
    }
    return NULL;
}

bool sim_model_admits(const struct sim_model *model, const struct sim_model_lock *lock)
{
    struct sim_slots slots;
    return sim_model_next_waiter(model, lock, &slots) != NULL;
}
