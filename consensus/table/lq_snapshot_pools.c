/* Writes and reads the slots, lists and reservations of a snapshot, in the format that lq_snapshot.h
 * describes. */
#include "lq_key.h"
#include "lq_slots.h"
#include "lq_snapshot_impl.h"

static void put_u16(struct lq_buffer *out, uint16_t value)
{
    struct lq_writer writer = lq_snapshot_writer(out, sizeof value);
    lq_write_u16(&writer, value);
}

static void put_u64(struct lq_buffer *out, uint64_t value)
{
    struct lq_writer writer = lq_snapshot_writer(out, sizeof value);
    lq_write_u64(&writer, value);
}

static void put_text(struct lq_buffer *out, const uint8_t *text, uint16_t len)
{
    put_u16(out, len);
    if (len > 0) {
        lq_buffer_add(out, text, len);
    }
}

/* Fails the reader if the text is longer than `max`, or is not UTF-8. */
static const uint8_t *read_text(struct lq_reader *reader, size_t max, uint16_t *ret_len)
{
    uint16_t len = lq_read_u16(reader);
    const uint8_t *text = lq_read_bytes(reader, len);
    if (reader->failed || len > max || !lq_key_is_utf8(text, len)) {
        reader->failed = true;
    }
    *ret_len = len;
    return text;
}

/* ---- Holders and waiters. */

static void put_pool(struct lq_buffer *out, uint64_t pool, uint8_t count)
{
    uint8_t marker = count > 1 ? LQ_SNAPSHOT_COUNT_MARKER : LQ_SNAPSHOT_POOL_MARKER;
    lq_buffer_add(out, &marker, 1);
    put_u64(out, pool);
    if (count > 1) {
        lq_buffer_add(out, &count, 1);
    }
}

/* Reads the pool and the count, if there are any, into a demand that has its limit. */
static bool read_pool(const struct lq_table *table, struct lq_reader *reader,
                      struct lq_demand *demand)
{
    bool has_count = table->level >= LQ_LEVEL_LISTS &&
                     lq_snapshot_read_marker(table, reader, LQ_SNAPSHOT_COUNT_MARKER);
    demand->pool = 0;
    demand->count = 1;
    if (!has_count && !lq_snapshot_read_marker(table, reader, LQ_SNAPSHOT_POOL_MARKER)) {
        return true;
    }
    demand->pool = lq_read_u64(reader);
    demand->count = has_count ? lq_read_u8(reader) : 1;
    return demand->pool != 0 && demand->count > has_count && demand->count <= LQ_POOL_COUNT_MAX &&
           demand->count <= demand->limit;
}

/* Returns false if the demand's pool cannot be in use beside the others. From level 5 on, the list that
 * proved their agreement may be gone. */
static bool may_agree(const struct lq_table *table, const struct lq_pool_state *pool,
                      const struct lq_demand *demand)
{
    const struct lq_pool_use *use = table->level < LQ_LEVEL_LISTS
                                        ? lq_pool_use_largest(pool, LQ_USERS_ANY)
                                        : lq_pool_use_find(pool, demand->limit);
    return demand->pool == 0 || use == NULL || use->digest == demand->pool;
}

void lq_snapshot_encode_holder_pool(const struct lq_grant *grant, struct lq_buffer *out)
{
    const struct lq_slots *slots = lq_grant_slots(grant);
    if (slots != NULL) {
        put_pool(out, slots->pool, slots->count);
        for (size_t i = 0; i < slots->count; i++) {
            put_u16(out, slots->numbers[i]);
        }
    }
}

bool lq_snapshot_read_holder_pool(const struct lq_table *table, struct lq_reader *reader,
                                  struct lq_demand *demand)
{
    if (!read_pool(table, reader, demand)) {
        return false;
    }
    for (size_t i = 0; demand->pool != 0 && i < demand->count; i++) {
        demand->slots[i] = lq_read_u16(reader);
        if (demand->slots[i] >= demand->limit ||
            (i > 0 && demand->slots[i] <= demand->slots[i - 1])) {
            return false;
        }
    }
    return true;
}

bool lq_snapshot_may_hold(const struct lq_table *table, const struct lq_lock *lock,
                          const struct lq_demand *demand)
{
    const struct lq_pool_state *pool = lq_lock_pool(table, lock);
    for (size_t i = 0; pool != NULL && demand->pool != 0 && i < demand->count; i++) {
        if (lq_slot_set_has(&pool->held, demand->slots[i])) {
            return false;
        }
    }
    return may_agree(table, pool, demand);
}

void lq_snapshot_encode_waiter_pool(const struct lq_waiter *waiter, struct lq_buffer *out)
{
    if (waiter->use != NULL) {
        put_pool(out, waiter->use->digest, waiter->count);
    }
}

bool lq_snapshot_read_waiter_pool(const struct lq_table *table, struct lq_reader *reader,
                                  struct lq_waiter *waiter, uint64_t *ret_pool)
{
    struct lq_demand demand = {.limit = waiter->limit};
    if (!read_pool(table, reader, &demand) ||
        (demand.pool != 0 && !lq_claim_is_set(&waiter->claim)) ||
        !may_agree(table, lq_lock_pool(table, waiter->lock), &demand)) {
        return false;
    }
    waiter->count = demand.count;
    *ret_pool = demand.pool;
    return true;
}

/* ---- Lists and reservations. Both are bounded, and are copied when the snapshot starts. */

static void put_reservation(struct lq_buffer *out, const struct lq_reservation *fields)
{
    put_text(out, fields->key, fields->key_len);
    put_text(out, fields->name, fields->name_len);
    put_text(out, fields->reason, fields->reason_len);
    put_text(out, fields->item, fields->item_len);
    put_u64(out, fields->since_ms);
    put_u64(out, fields->wall_ms);
    put_u64(out, fields->pool);
    put_u16(out, fields->size);
    put_u16(out, fields->slot);
}

void lq_snapshot_encode_pools(const struct lq_table *table, struct lq_buffer *out)
{
    const struct lq_item_list *list = NULL;
    const struct lq_reservation *reservation = NULL;
    put_u16(out, (uint16_t)lq_tree_count(&table->lists.by_age));
    put_u16(out, (uint16_t)table->n_reservations);
    while ((list = lq_item_list_next(table, list)) != NULL) {
        put_text(out, list->owner->key, list->owner->key_len);
        put_u16(out, list->size);
        put_u16(out, list->last_size);
        put_text(out, list->bytes, list->len);
    }
    while ((reservation = lq_table_next_reservation(table, reservation)) != NULL) {
        put_reservation(out, reservation);
    }
}

bool lq_snapshot_read_list(struct lq_table *table, struct lq_reader *reader)
{
    struct lq_command fields = {0};
    uint16_t last_size;
    fields.key = read_text(reader, LQ_KEY_MAX, &fields.key_len);
    fields.limit = lq_read_u16(reader);
    last_size = lq_read_u16(reader);
    fields.list = read_text(reader, LQ_LIST_BYTES_MAX, &fields.list_len);
    return !reader->failed && lq_key_is_valid(fields.key, fields.key_len) && fields.list_len > 0 &&
           lq_pool_list_is_valid(fields.list, fields.list_len, fields.limit,
                                 lq_pool_list_digest(fields.list, fields.list_len, fields.limit)) &&
           last_size <= fields.limit && lq_item_list_restore(table, &fields, last_size);
}

static bool is_valid_item(const struct lq_reservation *fields)
{
    struct lq_pool_item item = {(const char *)fields->item, fields->item_len};
    struct lq_pool_error error;
    uint64_t digest;
    if (item.len == 0) {
        return fields->pool == 0 && fields->size == 0 && fields->slot == LQ_NO_SLOT;
    }
    return fields->pool != 0 && fields->slot < fields->size &&
           lq_pool_digest(&item, 1, &digest, &error);
}

bool lq_snapshot_read_reservation(struct lq_table *table, struct lq_reader *reader)
{
    struct lq_reservation fields = {0};
    uint16_t name_len, reason_len, item_len;
    fields.key = read_text(reader, LQ_KEY_MAX, &fields.key_len);
    fields.name = read_text(reader, LQ_NAME_MAX, &name_len);
    fields.reason = read_text(reader, LQ_NAME_MAX, &reason_len);
    fields.item = read_text(reader, LQ_POOL_ITEM_MAX, &item_len);
    fields.name_len = (uint8_t)name_len;
    fields.reason_len = (uint8_t)reason_len;
    fields.item_len = (uint8_t)item_len;
    fields.since_ms = lq_read_u64(reader);
    fields.wall_ms = lq_read_u64(reader);
    fields.pool = lq_read_u64(reader);
    fields.size = lq_read_u16(reader);
    fields.slot = lq_read_u16(reader);
    return !reader->failed && lq_key_is_valid(fields.key, fields.key_len) && reason_len > 0 &&
           fields.since_ms <= table->time_ms && is_valid_item(&fields) &&
           table->n_reservations < LQ_RESERVATIONS_MAX && lq_reservation_restore(table, &fields);
}
