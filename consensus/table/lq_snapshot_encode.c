/* Encodes the records of a snapshot, in the formats that lq_snapshot.h describes. */
#include "lq_check.h"
#include "lq_snapshot_impl.h"

static void write_instance(const struct lq_instance *instance, struct lq_buffer *out)
{
    struct lq_writer writer =
        lq_snapshot_writer(out, LQ_SNAPSHOT_INSTANCE + (size_t)instance->former_len);
    lq_write_u64(&writer, instance->id);
    lq_write_u64(&writer, instance->max_lease_ms);
    lq_write_u64(&writer, instance->quarantine_ms);
    lq_write_u64(&writer, instance->quarantine_since_ms);
    lq_write_u8(&writer, lq_instance_flags(instance));
    lq_write_u16(&writer, instance->former_len);
    if (instance->former_len > 0) {
        lq_write_bytes(&writer, instance->former_members, instance->former_len);
    }
    LQ_CHECK(!writer.failed && writer.left == 0);
}

static void write_header(const struct lq_table *table, struct lq_buffer *out)
{
    struct lq_writer writer = lq_snapshot_writer(out, LQ_SNAPSHOT_HEADER_LEN);
    uint32_t n_origins = 0;
    for (const struct lq_list *at = table->origins.next; at != &table->origins; at = at->next) {
        n_origins++;
    }
    lq_write_u8(&writer, lq_snapshot_version(table->level));
    lq_write_u8(&writer, table->level == LQ_LEVEL_BASE ? 0 : table->level);
    lq_write_bytes(&writer, (const uint8_t[LQ_SNAPSHOT_RESERVED_LEN]){0}, LQ_SNAPSHOT_RESERVED_LEN);
    lq_write_u64(&writer, table->time_ms);
    lq_write_u64(&writer, table->last_token);
    lq_write_u32(&writer, n_origins);
    lq_write_u64(&writer, table->locks.count);
    LQ_CHECK(!writer.failed && writer.left == 0);
}

static void write_origin(const struct lq_origin *origin, struct lq_buffer *out)
{
    struct lq_writer writer = lq_snapshot_writer(out, LQ_SNAPSHOT_ORIGIN_LEN);
    lq_write_u32(&writer, origin->id.node);
    lq_write_u64(&writer, origin->id.incarnation);
    lq_write_u8(&writer, origin->is_open ? 1 : 0);
    lq_write_u64(&writer, origin->last_seq);
    LQ_CHECK(!writer.failed && writer.left == 0);
}

static uint64_t count_waiters(const struct lq_lock *lock)
{
    return lock->queue == NULL ? 0 : lock->queue->count;
}

/* ---- Snapshot format version 1. */

static void write_waiter_1(const struct lq_waiter *waiter, struct lq_buffer *out)
{
    struct lq_writer writer = lq_snapshot_writer(out, LQ_SNAPSHOT_WAITER);
    lq_write_u32(&writer, waiter->origin->id.node);
    lq_write_u64(&writer, waiter->seq);
    lq_write_u64(&writer, waiter->owner);
    lq_write_u8(&writer, (uint8_t)waiter->length);
    LQ_CHECK(!writer.failed && writer.left == 0);
}

/* Encodes a lock in the format of feature level 1. At that level, a lock has a single holder and
 * its lease is a whole number of seconds. */
static void write_lock_1(const struct lq_lock *lock, struct lq_buffer *out)
{
    struct lq_writer writer = lq_snapshot_writer(out, LQ_SNAPSHOT_LOCK + (size_t)lock->key_len);
    const struct lq_grant *grant = &lock->grant;
    LQ_CHECK(!lock->is_shared && grant->length <= LQ_SECONDS_MAX);
    lq_write_u64(&writer, grant->token);
    lq_write_u64(&writer, grant->owner);
    lq_write_u64(&writer, grant->lease.end_ms);
    lq_write_u8(&writer, (uint8_t)grant->length);
    lq_write_u32(&writer, grant->node);
    lq_write_u64(&writer, grant->incarnation);
    lq_write_u64(&writer, grant->seq);
    lq_write_u16(&writer, lock->key_len);
    lq_write_bytes(&writer, lock->key, lock->key_len);
    lq_write_u32(&writer, (uint32_t)count_waiters(lock));
    LQ_CHECK(!writer.failed && writer.left == 0);
}

/* ---- Snapshot format version 2. */

static void write_value(const struct lq_name_parts *parts, struct lq_buffer *out)
{
    struct lq_writer writer = lq_snapshot_writer(out, LQ_SNAPSHOT_VALUE + (size_t)parts->value_len);
    lq_write_u8(&writer, LQ_SNAPSHOT_VALUE_MARKER);
    lq_write_u16(&writer, parts->value_len);
    lq_write_bytes(&writer, parts->value, parts->value_len);
    LQ_CHECK(!writer.failed && writer.left == 0);
}

static void write_name(const struct lq_table *table, uint32_t number, struct lq_buffer *out)
{
    struct lq_name_parts parts = lq_name_parts_of(table, number);
    if (parts.value_len > 0) {
        write_value(&parts, out);
    }
    lq_buffer_add(out, &parts.len, 1);
    if (parts.len > 0) {
        lq_buffer_add(out, parts.text, parts.len);
    }
}

static void write_waiter_2(const struct lq_table *table, const struct lq_waiter *waiter,
                           struct lq_buffer *out)
{
    struct lq_writer writer = lq_snapshot_writer(out, LQ_SNAPSHOT_WAITER_2 - 1);
    lq_write_u32(&writer, waiter->origin->id.node);
    lq_write_u64(&writer, waiter->seq);
    lq_write_u64(&writer, waiter->owner);
    lq_write_u32(&writer, lq_deadline_ms(waiter->length));
    lq_write_u16(&writer, waiter->limit);
    lq_write_u64(&writer, waiter->queued_ms);
    lq_write_u32(&writer, waiter->wait_ms);
    LQ_CHECK(!writer.failed && writer.left == 0);
    lq_snapshot_encode_waiter_claim(waiter, out);
    lq_snapshot_encode_waiter_pool(waiter, out);
    write_name(table, waiter->name, out);
}

void lq_snapshot_encode_holder(const struct lq_table *table, const struct lq_grant *grant,
                               struct lq_buffer *out)
{
    struct lq_writer writer = lq_snapshot_writer(out, LQ_SNAPSHOT_HOLDER_2 - 1);
    lq_write_u64(&writer, grant->token);
    lq_write_u64(&writer, grant->owner);
    lq_write_u64(&writer, grant->lease.end_ms);
    lq_write_u32(&writer, lq_deadline_ms(grant->length));
    lq_write_u16(&writer, grant->limit);
    lq_write_u64(&writer, grant->granted_ms);
    lq_write_u32(&writer, grant->node);
    lq_write_u64(&writer, grant->incarnation);
    lq_write_u64(&writer, grant->seq);
    LQ_CHECK(!writer.failed && writer.left == 0);
    lq_snapshot_encode_holder_claim(grant, out);
    lq_snapshot_encode_holder_pool(grant, out);
    write_name(table, lq_grant_name(grant), out);
}

static void write_lock_2(const struct lq_table *table, const struct lq_lock *lock,
                         struct lq_buffer *out)
{
    bool has_ended = lock->is_shared && (lock->shared->ended_ms != 0 || lq_lock_is_vacant(lock));
    uint32_t n_holders = lock->is_shared ? lq_shared_holders_stored(lock->shared) : 1;
    struct lq_writer writer = lq_snapshot_writer(out, LQ_SNAPSHOT_LOCK_2 + (size_t)lock->key_len +
                                                          (has_ended ? LQ_SNAPSHOT_ENDED : 0));
    lq_write_u64(&writer, lq_lock_token(lock));
    lq_write_u16(&writer, has_ended ? 0 : (uint16_t)n_holders);
    lq_write_u32(&writer, (uint32_t)count_waiters(lock));
    lq_write_u16(&writer, lock->key_len);
    lq_write_bytes(&writer, lock->key, lock->key_len);
    if (has_ended) {
        lq_write_u32(&writer, n_holders);
        lq_write_u64(&writer, lock->shared->ended_ms);
    }
    LQ_CHECK(!writer.failed && writer.left == 0);
    if (!lock->is_shared) {
        lq_snapshot_encode_holder(table, &lock->grant, out);
    }
}

/* ---- Code common to both format versions. */

void lq_snapshot_encode_start(const struct lq_table *table, struct lq_buffer *out)
{
    write_header(table, out);
    if (table->level >= LQ_LEVEL_INSTANCE) {
        write_instance(&table->instance, out);
    }
    for (const struct lq_list *at = table->origins.next; at != &table->origins; at = at->next) {
        write_origin(LQ_CONTAINER(at, const struct lq_origin, in_table), out);
    }
    if (table->level >= LQ_LEVEL_CLAIMS) {
        lq_snapshot_encode_records(table, out);
    }
    if (table->level >= LQ_LEVEL_REVOCATIONS) {
        lq_revocations_put(out, &table->revocations);
    }
    if (table->level >= LQ_LEVEL_LISTS) {
        lq_snapshot_encode_pools(table, out);
    }
    if (table->level >= LQ_LEVEL_RUNS) {
        lq_snapshot_encode_run_count(table, out);
    }
}

void lq_snapshot_encode_lock(const struct lq_table *table, uint8_t level,
                             const struct lq_lock *lock, struct lq_buffer *out)
{
    if (lq_snapshot_version(level) == 1) {
        write_lock_1(lock, out);
    } else {
        write_lock_2(table, lock, out);
    }
}

void lq_snapshot_encode_waiter(const struct lq_table *table, uint8_t level,
                               const struct lq_waiter *waiter, struct lq_buffer *out)
{
    if (lq_snapshot_version(level) == 1) {
        write_waiter_1(waiter, out);
    } else {
        write_waiter_2(table, waiter, out);
    }
}

void lq_snapshot_encode_trailer(uint64_t digest, struct lq_buffer *out)
{
    struct lq_writer writer = lq_snapshot_writer(out, sizeof digest);
    lq_write_u64(&writer, digest);
}
