/* Lists, agreement and reservations in the reference model (docs/internals/protocol.md, "Pools"). No run comes
 * near the bounds on the numbers of lists and reservations, so the model has none. */
#include "sim_reference_model_impl.h"

#include "lq_mem.h"
#include "lq_table_pools.h"

#include <stdio.h>
#include <string.h>

/* ---- Lists. */

static void keep_larger(struct sim_pool *largest, struct sim_pool pool, uint16_t size_max)
{
    if (pool.digest != 0 && pool.size > largest->size && pool.size <= size_max) {
        *largest = pool;
    }
}

static struct sim_pool largest_up_to(const struct sim_model_lock *lock, uint16_t size_max)
{
    struct sim_pool largest = {0};
    for (size_t i = 0; i < lock->n_holders; i++) {
        keep_larger(&largest, (struct sim_pool){lock->holders[i].pool, lock->holders[i].limit},
                    size_max);
    }
    for (size_t i = 0; i < lock->n_waiters; i++) {
        keep_larger(&largest, (struct sim_pool){lock->waiters[i].pool, lock->waiters[i].limit},
                    size_max);
    }
    for (size_t i = 0; i < lock->n_reservations; i++) {
        keep_larger(&largest, lock->reservations[i].pool, size_max);
    }
    return largest;
}

struct sim_pool sim_model_largest_pool(const struct sim_model_lock *lock)
{
    return largest_up_to(lock, UINT16_MAX);
}

static bool is_size(struct sim_pool pool)
{
    return pool.digest == lq_pool_size_digest(pool.size);
}

bool sim_model_knows(const struct sim_model_lock *lock, struct sim_pool pool)
{
    return pool.size > 0 && pool.size <= lock->list_size &&
           lq_pool_list_digest(lock->list, lock->list_len, pool.size) == pool.digest;
}

bool sim_model_agrees(const struct sim_model *model, const struct sim_model_lock *lock,
                      const struct lq_command *command)
{
    struct sim_pool own = {command->pool, command->limit};
    struct sim_pool largest = sim_model_largest_pool(lock);
    struct sim_pool nearest = largest_up_to(lock, own.size);
    if (own.digest == 0 || largest.digest == 0) {
        return true;
    }
    if (!model->is_level_5) {
        return own.digest == largest.digest;
    }
    if (nearest.size == own.size) {
        return own.digest == nearest.digest;
    }
    if (command->list_len > 0 && own.size > largest.size) {
        return lq_pool_list_digest(command->list, command->list_len, largest.size) ==
               largest.digest;
    }
    return (is_size(own) && is_size(largest)) ||
           (sim_model_knows(lock, own) && sim_model_knows(lock, largest));
}

void sim_model_learn_list(struct sim_model_lock *lock, const struct lq_command *command)
{
    if (command->pool == 0) {
        return;
    }
    if (command->list_len > 0 && (command->list_len > lock->list_len ||
                                  memcmp(lock->list, command->list, command->list_len) != 0)) {
        lock->list =
            memcpy(lq_realloc(lock->list, command->list_len, 1), command->list, command->list_len);
        lock->list_len = command->list_len;
        lock->list_size = command->limit;
    }
    lock->last_size = sim_model_knows(lock, (struct sim_pool){command->pool, command->limit})
                          ? command->limit
                          : 0;
}

/* ---- Reservations. */

bool sim_model_is_reserved(const struct sim_model_lock *lock, uint16_t slot)
{
    for (size_t i = 0; i < lock->n_reservations; i++) {
        if (lock->reservations[i].slot == slot) {
            return true;
        }
    }
    return false;
}

static struct sim_model_reservation *find_reservation(const struct sim_model_lock *lock,
                                                      const struct lq_command *command)
{
    for (size_t i = 0; i < lock->n_reservations; i++) {
        if (sim_item_equals(&lock->reservations[i].item, command->value, command->value_len)) {
            return &lock->reservations[i];
        }
    }
    return NULL;
}

static bool is_at(const struct sim_model_lock *lock, struct sim_pool pool, uint16_t slot,
                  const struct sim_item *item)
{
    struct lq_pool_item listed;
    char number[8];
    if (is_size(pool)) {
        return sim_item_equals(item, number, (size_t)snprintf(number, sizeof number, "%u", slot));
    }
    listed = lq_pool_list_item(lock->list, lock->list_len, slot);
    return sim_item_equals(item, listed.text, listed.len);
}

/* Finds the slot and the pool of a reservation's item, for a command that gives neither. */
static enum lq_reservation_result look_up(const struct sim_model_lock *lock,
                                          struct sim_model_reservation *reservation)
{
    struct sim_pool largest = sim_model_largest_pool(lock), whole = largest;
    if (largest.digest == 0 && lock->last_size > 0) {
        largest = (struct sim_pool){
            lq_pool_list_digest(lock->list, lock->list_len, lock->last_size), lock->last_size};
    }
    if (!is_size(largest)) {
        if (!sim_model_knows(lock, largest)) {
            return LQ_RESERVATION_NO_LIST;
        }
        whole = (struct sim_pool){lq_pool_list_digest(lock->list, lock->list_len, lock->list_size),
                                  lock->list_size};
    }
    for (uint16_t slot = 0; slot < whole.size; slot++) {
        if (is_at(lock, whole, slot, &reservation->item)) {
            reservation->slot = slot;
            reservation->pool = slot < largest.size ? largest : whole;
            return LQ_RESERVATION_CHANGED;
        }
    }
    return LQ_RESERVATION_NO_ITEM;
}

/* Keeps the reservations sorted: first that of the whole key, then by slot. */
static void insert(struct sim_model_lock *lock, const struct sim_model_reservation *reservation)
{
    size_t at = lock->n_reservations++;
    lock->reservations = lq_realloc(lock->reservations, at + 1, sizeof *reservation);
    for (; at > 0 &&
           (uint16_t)(lock->reservations[at - 1].slot + 1) > (uint16_t)(reservation->slot + 1);
         at--) {
        lock->reservations[at] = lock->reservations[at - 1];
    }
    lock->reservations[at] = *reservation;
}

enum lq_reservation_result sim_model_reserve(const struct sim_model *model,
                                             struct sim_model_lock *lock,
                                             const struct lq_command *command)
{
    struct sim_model_reservation *found = find_reservation(lock, command);
    struct sim_model_reservation fresh = {.item = sim_item_of(command->value, command->value_len),
                                          .name = sim_item_of(command->name, command->name_len),
                                          .reason =
                                              sim_item_of(command->reason, command->reason_len),
                                          .slot = LQ_NO_SLOT,
                                          .since_ms = model->time_ms,
                                          .wall_ms = command->wall_ms};
    enum lq_reservation_result result = LQ_RESERVATION_CHANGED;
    if (found != NULL) {
        bool is_same = sim_item_equals(&found->name, command->name, command->name_len) &&
                       sim_item_equals(&found->reason, command->reason, command->reason_len);
        if (command->pool != 0 && command->pool != found->pool.digest) {
            if (command->index != found->slot || !sim_model_agrees(model, lock, command)) {
                return LQ_RESERVATION_OTHER_POOL;
            }
            sim_model_learn_list(lock, command);
            found->pool = (struct sim_pool){command->pool, command->limit};
            is_same = false;
        }
        found->name = fresh.name;
        found->reason = fresh.reason;
        return is_same ? LQ_RESERVATION_UNCHANGED : LQ_RESERVATION_CHANGED;
    }
    if (!sim_model_agrees(model, lock, command)) {
        return LQ_RESERVATION_OTHER_POOL;
    }
    if (command->pool != 0) {
        sim_model_learn_list(lock, command);
        fresh.pool = (struct sim_pool){command->pool, command->limit};
        fresh.slot = command->index;
    } else if (fresh.item.len > 0) {
        result = look_up(lock, &fresh);
    }
    if (result == LQ_RESERVATION_CHANGED) {
        insert(lock, &fresh);
    }
    return result;
}

enum lq_reservation_result sim_model_unreserve(struct sim_model_lock *lock,
                                               const struct lq_command *command)
{
    struct sim_model_reservation *found = find_reservation(lock, command);
    if (found == NULL) {
        return LQ_RESERVATION_UNCHANGED;
    }
    lock->n_reservations--;
    memmove(found, found + 1,
            (lock->n_reservations - (size_t)(found - lock->reservations)) * sizeof *found);
    return LQ_RESERVATION_CHANGED;
}
