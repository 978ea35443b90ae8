/* Applies RESERVE and UNRESERVE commands (docs/internals/protocol.md, "Reservations"). */
#include "lq_mem.h"
#include "lq_slots.h"

#include <string.h>

struct lq_stored_reservation *lq_reservation_at(const struct lq_pool_state *pool, size_t index)
{
    struct lq_tree_node *node;
    return pool == NULL || lq_tree_select(&pool->reservations, 0, index, &node, 1) == 0
               ? NULL
               : LQ_CONTAINER(node, struct lq_stored_reservation, by_slot);
}

/* Returns the key's reservation of `item`, which is empty for the whole key, or NULL. */
static struct lq_stored_reservation *find(const struct lq_pool_state *pool, const uint8_t *item,
                                          size_t len)
{
    struct lq_stored_reservation *at;
    for (size_t i = 0; (at = lq_reservation_at(pool, i)) != NULL; i++) {
        if (at->fields.item_len == len && (len == 0 || memcmp(at->item, item, len) == 0)) {
            return at;
        }
    }
    return NULL;
}

static const uint8_t *copy_text(uint8_t *to, const uint8_t *from, size_t len)
{
    return len == 0 ? to : memcpy(to, from, len);
}

static struct lq_stored_reservation *add(struct lq_table *table,
                                         const struct lq_reservation *fields)
{
    struct lq_pool_state *pool = lq_pool_state_get(table, fields->key, fields->key_len);
    struct lq_stored_reservation *stored = lq_calloc(1, sizeof *stored + fields->item_len);
    stored->fields = *fields;
    stored->fields.key = pool->key;
    stored->fields.name = copy_text(stored->name, fields->name, fields->name_len);
    stored->fields.reason = copy_text(stored->reason, fields->reason, fields->reason_len);
    stored->fields.item = copy_text(stored->item, fields->item, fields->item_len);
    if (fields->item_len == 0) {
        pool->is_key_reserved = true;
    } else {
        stored->use = lq_pool_use_take(table, pool, fields->size, fields->pool);
        lq_slot_set_add(&pool->reserved, fields->slot);
    }
    lq_tree_insert(&pool->reservations, &stored->by_slot,
                   fields->item_len == 0 ? 0 : fields->slot + UINT64_C(1), 1);
    lq_list_append(&table->reservations, &stored->in_table);
    table->n_reservations++;
    table->pools_digest += lq_digest_reservation(&stored->fields);
    return stored;
}

static void lift(struct lq_table *table, struct lq_pool_state *pool,
                 struct lq_stored_reservation *stored)
{
    table->pools_digest -= lq_digest_reservation(&stored->fields);
    table->n_reservations--;
    lq_list_remove(&stored->in_table);
    lq_tree_remove(&pool->reservations, &stored->by_slot);
    if (stored->use == NULL) {
        pool->is_key_reserved = false;
        lq_pool_state_settle(table, pool);
    } else {
        lq_slot_set_remove(&pool->reserved, stored->fields.slot);
        lq_pool_use_drop(table, stored->use);
    }
    lq_free(stored);
}

static bool is_reserved(const struct lq_pool_state *pool, uint16_t slot)
{
    return pool != NULL && lq_slot_set_has(&pool->reserved, slot);
}

bool lq_reservation_restore(struct lq_table *table, const struct lq_reservation *fields)
{
    const struct lq_pool_state *pool = lq_pool_state_find(
        table, fields->key, fields->key_len, lq_key_hash(table, fields->key, fields->key_len));
    const struct lq_pool_use *use = lq_pool_use_find(pool, fields->size);
    bool is_other_pool = use != NULL && use->digest != fields->pool;
    if (find(pool, fields->item, fields->item_len) != NULL || is_reserved(pool, fields->slot) ||
        is_other_pool) {
        return false;
    }
    (void)add(table, fields);
    return true;
}

/* ---- Finding the slot of an item. */

static uint16_t slot_of_item(const struct lq_item_list *list, const uint8_t *text, size_t len)
{
    for (uint16_t slot = 0; slot < list->size; slot++) {
        struct lq_pool_item item = lq_item_list_item(list, slot);
        if (item.len == len && memcmp(item.text, text, len) == 0) {
            return slot;
        }
    }
    return LQ_NO_SLOT;
}

/* Fills in the slot and the pool of an item from what the table knows about its key. The pool is the
 * largest in use, or else the last, so that a reservation pins no list that the jobs have left behind.
 * Only an item beyond that pool pins the whole list. */
static enum lq_reservation_result look_up(const struct lq_pool_state *pool,
                                          struct lq_reservation *fields)
{
    const struct lq_pool_use *largest = lq_pool_use_largest(pool, LQ_USERS_ANY);
    const struct lq_item_list *list = pool == NULL ? NULL : pool->list;
    fields->size = largest != NULL ? largest->size : list != NULL ? list->last_size : 0;
    if (largest != NULL && lq_pool_use_is_numbered(largest)) {
        fields->slot = lq_pool_slot_of_number(fields->item, fields->item_len);
        fields->pool = largest->digest;
    } else if (list != NULL && fields->size > 0 &&
               (largest == NULL || lq_item_list_has(pool, largest->size, largest->digest))) {
        fields->slot = slot_of_item(list, fields->item, fields->item_len);
        fields->size = fields->slot < fields->size ? fields->size : list->size;
        fields->pool = lq_pool_list_digest(list->bytes, list->len, fields->size);
    } else {
        return LQ_RESERVATION_NO_LIST;
    }
    return fields->slot < fields->size ? LQ_RESERVATION_CHANGED : LQ_RESERVATION_NO_ITEM;
}

/* Fills in the slot and the pool of the item that a RESERVE names. */
static enum lq_reservation_result
place(const struct lq_apply *apply, const struct lq_pool_state *pool, struct lq_reservation *fields)
{
    const struct lq_command *command = apply->command;
    enum lq_reservation_result result;
    if (command->pool == 0) {
        result = look_up(pool, fields);
    } else {
        fields->slot = command->index;
        fields->size = command->limit;
        fields->pool = command->pool;
        result = lq_pool_agrees(apply->table, pool, command) ? LQ_RESERVATION_CHANGED
                                                             : LQ_RESERVATION_OTHER_POOL;
    }
    /* A slot that is reserved under another name belongs to another pool, whatever the digests say. */
    return result == LQ_RESERVATION_CHANGED && is_reserved(pool, fields->slot)
               ? LQ_RESERVATION_OTHER_POOL
               : result;
}

/* ---- The commands. */

static void emit(struct lq_apply *apply, enum lq_reservation_result result)
{
    lq_outcomes_add(apply->outcomes, (struct lq_outcome){.kind = LQ_OUTCOME_RESERVATION,
                                                         .origin = apply->command->origin,
                                                         .seq = apply->command->seq,
                                                         .cause = result});
}

/* Lifting a reservation frees slots, and a new one can stop a waiter from blocking others. */
static void admit(struct lq_apply *apply)
{
    struct lq_lock *lock = lq_apply_lock(apply);
    if (lock != NULL) {
        lq_queue_update_reach(apply->table, lock);
        lq_lock_admit(apply, lock, LQ_ADMIT_INLINE);
    }
}

static void change_pool(struct lq_apply *apply, struct lq_stored_reservation *stored)
{
    const struct lq_command *command = apply->command;
    struct lq_pool_use *old = stored->use;
    lq_item_list_learn(apply);
    stored->use = lq_pool_use_take(apply->table, old->owner, command->limit, command->pool);
    stored->fields.size = command->limit;
    stored->fields.pool = command->pool;
    lq_pool_use_drop(apply->table, old);
}

/* Applies a RESERVE of what is already reserved. */
static enum lq_reservation_result update(struct lq_apply *apply,
                                         struct lq_stored_reservation *stored)
{
    const struct lq_command *command = apply->command;
    struct lq_reservation *fields = &stored->fields;
    bool is_other_pool = command->pool != 0 && command->pool != fields->pool;
    bool is_conflict =
        is_other_pool && (command->index != fields->slot ||
                          !lq_pool_agrees(apply->table, stored->use->owner, command));
    if (is_conflict) {
        return LQ_RESERVATION_OTHER_POOL;
    }
    bool is_unchanged =
        !is_other_pool && fields->name_len == command->name_len &&
        fields->reason_len == command->reason_len &&
        (command->name_len == 0 || memcmp(fields->name, command->name, command->name_len) == 0) &&
        memcmp(fields->reason, command->reason, command->reason_len) == 0;
    if (is_unchanged) {
        return LQ_RESERVATION_UNCHANGED;
    }
    apply->table->pools_digest -= lq_digest_reservation(fields);
    if (is_other_pool) {
        change_pool(apply, stored);
    }
    fields->name = copy_text(stored->name, command->name, command->name_len);
    fields->name_len = command->name_len;
    fields->reason = copy_text(stored->reason, command->reason, command->reason_len);
    fields->reason_len = command->reason_len;
    apply->table->pools_digest += lq_digest_reservation(fields);
    lq_monitor_reservation(apply, fields, LQ_RESERVED);
    return LQ_RESERVATION_CHANGED;
}

void lq_reserve(struct lq_apply *apply)
{
    const struct lq_command *command = apply->command;
    const struct lq_pool_state *pool = lq_apply_pool(apply);
    struct lq_stored_reservation *stored = find(pool, command->value, command->value_len);
    struct lq_reservation fields = {.key = command->key,
                                    .name = command->name,
                                    .reason = command->reason,
                                    .item = command->value,
                                    .since_ms = apply->stamp->time_ms,
                                    .wall_ms = command->wall_ms,
                                    .slot = LQ_NO_SLOT,
                                    .key_len = command->key_len,
                                    .name_len = command->name_len,
                                    .reason_len = command->reason_len,
                                    .item_len = (uint8_t)command->value_len};
    enum lq_reservation_result result = LQ_RESERVATION_CHANGED;
    if (stored != NULL) {
        emit(apply, update(apply, stored));
        return;
    }
    if (apply->table->n_reservations >= LQ_RESERVATIONS_MAX) {
        result = LQ_RESERVATION_TOO_MANY;
    } else if (fields.item_len > 0) {
        result = place(apply, pool, &fields);
    }
    emit(apply, result);
    if (result == LQ_RESERVATION_CHANGED) {
        lq_item_list_learn(apply);
        lq_monitor_reservation(apply, &add(apply->table, &fields)->fields, LQ_RESERVED);
        admit(apply);
    }
}

void lq_unreserve(struct lq_apply *apply)
{
    struct lq_pool_state *pool = lq_apply_pool(apply);
    struct lq_stored_reservation *stored =
        find(pool, apply->command->value, apply->command->value_len);
    emit(apply, stored == NULL ? LQ_RESERVATION_UNCHANGED : LQ_RESERVATION_CHANGED);
    if (stored != NULL) {
        lq_monitor_reservation(apply, &stored->fields, LQ_UNRESERVED);
        lift(apply->table, pool, stored);
        admit(apply);
    }
}
