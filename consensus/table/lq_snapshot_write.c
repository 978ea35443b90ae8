/* Writes a snapshot incrementally, using copy-on-write, while the table keeps changing. The locks
 * are listed in ascending token order, because a new grant has the highest token and is appended. A
 * cursor walks the part of the list that existed when the snapshot started. Before a lock ahead of
 * the cursor is modified or removed, lq_lock_will_change encodes its old state, and this copy is
 * kept until the cursor reaches its token. The cost of a snapshot is thus spread over many steps,
 * and each lock is copied at most once per snapshot. */
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_planted_faults.h"
#include "lq_snapshot_impl.h"

/* A saved copy of a lock, encoded as the lock was when the snapshot started. */
struct preserved {
    struct lq_heap_node by_token;
    uint64_t token;
    struct lq_buffer bytes;
};

struct lq_snapshot {
    struct lq_table *table;
    /* the cursor: the next lock to write, or the list head once no lock is left */
    struct lq_list *next;
    uint64_t last_token; /* grants with a higher token are not part of the snapshot */
    uint64_t digest;
    /* feature level when the snapshot started; the table's level may rise meanwhile */
    uint8_t level;
    struct lq_heap preserved; /* the saved copies of locks (struct preserved), ordered by token */
    bool is_complete;
};

static struct lq_writer append_writer(struct lq_buffer *out, size_t len)
{
    return lq_writer_of(lq_buffer_extend(out, len), len);
}

static void write_instance(const struct lq_instance *instance, struct lq_buffer *out)
{
    struct lq_writer writer =
        append_writer(out, LQ_SNAPSHOT_INSTANCE + (size_t)instance->former_len);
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
    struct lq_writer writer = append_writer(out, LQ_SNAPSHOT_HEADER_LEN);
    uint32_t n_origins = 0;
    for (const struct lq_list *at = table->origins.next; at != &table->origins; at = at->next) {
        n_origins++;
    }
    lq_write_u8(&writer, lq_snapshot_version(table->level));
    lq_write_u8(&writer, table->level == 1 ? 0 : table->level);
    lq_write_bytes(&writer, (const uint8_t[LQ_SNAPSHOT_RESERVED_LEN]){0}, LQ_SNAPSHOT_RESERVED_LEN);
    lq_write_u64(&writer, table->time_ms);
    lq_write_u64(&writer, table->last_token);
    lq_write_u32(&writer, n_origins);
    lq_write_u64(&writer, table->locks.count);
    LQ_CHECK(!writer.failed && writer.left == 0);
}

static void write_origin(const struct lq_origin *origin, struct lq_buffer *out)
{
    struct lq_writer writer = append_writer(out, LQ_SNAPSHOT_ORIGIN_LEN);
    lq_write_u32(&writer, origin->id.node);
    lq_write_u64(&writer, origin->id.incarnation);
    lq_write_u8(&writer, origin->is_open ? 1 : 0);
    lq_write_u64(&writer, origin->last_seq);
    LQ_CHECK(!writer.failed && writer.left == 0);
}

static uint64_t count_waiters(const struct lq_lock *lock)
{
    uint64_t n_waiters = lock->queue == NULL ? 0 : lock->queue->count;
    return n_waiters > 0 && LQ_PLANTED(LQ_PLANT_SNAPSHOT_FORGETS) ? n_waiters - 1 : n_waiters;
}

/* ---- Snapshot format version 1. */

static void write_waiter_1(const struct lq_waiter *waiter, struct lq_buffer *out)
{
    struct lq_writer writer = append_writer(out, LQ_SNAPSHOT_WAITER);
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
    struct lq_writer writer = append_writer(out, LQ_SNAPSHOT_LOCK + (size_t)lock->key_len);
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

static void write_name(const struct lq_name *name, struct lq_buffer *out)
{
    uint8_t len = name == NULL ? 0 : name->len;
    lq_buffer_add(out, &len, 1);
    if (len > 0) {
        lq_buffer_add(out, name->text, len);
    }
}

static void write_waiter_2(const struct lq_table *table, const struct lq_waiter *waiter,
                           struct lq_buffer *out)
{
    struct lq_writer writer = append_writer(out, LQ_SNAPSHOT_WAITER_2 - 1);
    lq_write_u32(&writer, waiter->origin->id.node);
    lq_write_u64(&writer, waiter->seq);
    lq_write_u64(&writer, waiter->owner);
    lq_write_u32(&writer, lq_deadline_ms(waiter->length));
    lq_write_u16(&writer, waiter->limit);
    lq_write_u64(&writer, waiter->queued_ms);
    lq_write_u32(&writer, waiter->wait_ms);
    LQ_CHECK(!writer.failed && writer.left == 0);
    write_name(lq_name_of(table, waiter->name), out);
}

static void write_holder(const struct lq_table *table, const struct lq_grant *grant,
                         struct lq_buffer *out)
{
    struct lq_writer writer = append_writer(out, LQ_SNAPSHOT_HOLDER_2 - 1);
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
    write_name(lq_name_of(table, lq_grant_name(grant)), out);
}

static void write_lock_2(const struct lq_table *table, const struct lq_lock *lock,
                         struct lq_buffer *out)
{
    struct lq_writer writer = append_writer(out, LQ_SNAPSHOT_LOCK_2 + (size_t)lock->key_len);
    lq_write_u64(&writer, lq_lock_token(lock));
    lq_write_u16(&writer, lock->is_shared ? (uint16_t)lock->shared->count : 1);
    lq_write_u32(&writer, (uint32_t)count_waiters(lock));
    lq_write_u16(&writer, lock->key_len);
    lq_write_bytes(&writer, lock->key, lock->key_len);
    LQ_CHECK(!writer.failed && writer.left == 0);
    if (!lock->is_shared) {
        write_holder(table, &lock->grant, out);
        return;
    }
    for (const struct lq_list *at = lock->shared->sharers.next; at != &lock->shared->sharers;
         at = at->next) {
        write_holder(table, &LQ_CONTAINER(at, const struct lq_sharer, in_shared)->grant, out);
    }
}

/* ---- Code common to both format versions. */

static void write_lock(const struct lq_snapshot *snapshot, const struct lq_lock *lock,
                       struct lq_buffer *out)
{
    const struct lq_table *table = snapshot->table;
    const struct lq_list *at = lock->queue == NULL ? NULL : &lock->queue->waiters;
    bool is_v1 = lq_snapshot_version(snapshot->level) == 1;
    if (is_v1) {
        write_lock_1(lock, out);
    } else {
        write_lock_2(table, lock, out);
    }
    for (uint64_t n_waiters = count_waiters(lock); n_waiters > 0; n_waiters--) {
        const struct lq_waiter *waiter;
        at = at->next;
        waiter = LQ_CONTAINER(at, const struct lq_waiter, in_queue);
        if (is_v1) {
            write_waiter_1(waiter, out);
        } else {
            write_waiter_2(table, waiter, out);
        }
    }
}

struct lq_snapshot *lq_snapshot_begin(struct lq_table *table, struct lq_buffer *out)
{
    struct lq_snapshot *snapshot = lq_calloc(1, sizeof *snapshot);
    LQ_CHECK(table->snapshot == NULL && !table->is_standalone);
    snapshot->table = table;
    snapshot->next = table->in_order.next;
    snapshot->level = table->level;
    snapshot->last_token = table->last_token;
    snapshot->digest = lq_table_digest(table);
    lq_heap_init(&snapshot->preserved);
    table->snapshot = snapshot;
    write_header(table, out);
    if (table->level >= 3) {
        write_instance(&table->instance, out);
    }
    for (const struct lq_list *at = table->origins.next; at != &table->origins; at = at->next) {
        write_origin(LQ_CONTAINER(at, const struct lq_origin, in_table), out);
    }
    return snapshot;
}

/* Returns the lock at the cursor, or NULL if the cursor has passed the last lock of the snapshot.
 */
static struct lq_lock *under_cursor(const struct lq_snapshot *snapshot)
{
    struct lq_lock *lock = lq_lock_of_link(snapshot->next);
    if (snapshot->next == &snapshot->table->in_order ||
        lq_lock_token(lock) > snapshot->last_token) {
        return NULL;
    }
    return lock;
}

/* Returns true if the lock belongs to the snapshot and has been neither written nor copied yet. */
static bool is_outstanding(const struct lq_snapshot *snapshot, const struct lq_lock *lock)
{
    const struct lq_lock *next = under_cursor(snapshot);
    return next != NULL && !lock->is_preserved && lq_lock_token(lock) >= lq_lock_token(next) &&
           lq_lock_token(lock) <= snapshot->last_token;
}

void lq_snapshot_preserve(struct lq_snapshot *snapshot, struct lq_lock *lock)
{
    struct preserved *preserved;
    if (!is_outstanding(snapshot, lock)) {
        return;
    }
    preserved = lq_malloc(sizeof *preserved);
    *preserved = (struct preserved){.by_token.place = LQ_HEAP_OUT, .token = lq_lock_token(lock)};
    write_lock(snapshot, lock, &preserved->bytes);
    lq_heap_insert(&snapshot->preserved, &preserved->by_token, preserved->token);
    lock->is_preserved = true;
}

void lq_snapshot_unlink(struct lq_snapshot *snapshot, struct lq_lock *lock)
{
    if (snapshot->next == &lock->in_order) {
        snapshot->next = snapshot->next->next;
    }
    lock->is_preserved = false;
}

static struct preserved *first_preserved(const struct lq_snapshot *snapshot)
{
    struct lq_heap_node *node = lq_heap_first(&snapshot->preserved);
    return node == NULL ? NULL : LQ_CONTAINER(node, struct preserved, by_token);
}

static void drop(struct lq_snapshot *snapshot, struct preserved *preserved)
{
    lq_heap_remove(&snapshot->preserved, &preserved->by_token);
    lq_buffer_done(&preserved->bytes);
    lq_free(preserved);
}

/* Returns how much of the work budget of lq_snapshot_step a lock uses: 1, plus 1 for every 8
 * waiters and shared holders. */
static uint64_t cost_of(const struct lq_lock *lock)
{
    uint64_t n_waiters = lock == NULL || lock->queue == NULL ? 0 : lock->queue->count;
    uint64_t n_sharers = lock == NULL || !lock->is_shared ? 0 : lock->shared->count;
    return 1 + (n_waiters + n_sharers) / 8;
}

/* Writes the next lock in token order. That is either the table's current `lock` or the saved copy
 * `preserved`. */
static void write_next(struct lq_snapshot *snapshot, struct lq_lock *lock,
                       struct preserved *preserved, struct lq_buffer *out)
{
    if (lock != NULL && lock->is_preserved) {
        lock->is_preserved = false; /* skip the live lock; its saved copy is written instead */
        snapshot->next = snapshot->next->next;
    } else if (lock != NULL && (preserved == NULL || lq_lock_token(lock) < preserved->token)) {
        write_lock(snapshot, lock, out);
        snapshot->next = snapshot->next->next;
    } else {
        lq_buffer_add(out, preserved->bytes.bytes, preserved->bytes.len);
        drop(snapshot, preserved);
    }
}

bool lq_snapshot_step(struct lq_snapshot *snapshot, uint64_t budget, struct lq_buffer *out)
{
    while (budget > 0 && !snapshot->is_complete) {
        struct lq_lock *lock = under_cursor(snapshot);
        struct preserved *preserved = first_preserved(snapshot);
        budget -= cost_of(lock) < budget ? cost_of(lock) : budget;
        if (lock != NULL || preserved != NULL) {
            write_next(snapshot, lock, preserved, out);
        } else {
            struct lq_writer writer = append_writer(out, sizeof snapshot->digest);
            lq_write_u64(&writer, snapshot->digest);
            snapshot->is_complete = true;
        }
    }
    return snapshot->is_complete;
}

void lq_snapshot_end(struct lq_snapshot *snapshot)
{
    struct preserved *preserved;
    if (snapshot == NULL) {
        return;
    }
    while ((preserved = first_preserved(snapshot)) != NULL) {
        drop(snapshot, preserved);
    }
    for (struct lq_lock *lock; (lock = under_cursor(snapshot)) != NULL;) {
        lock->is_preserved = false;
        snapshot->next = snapshot->next->next;
    }
    lq_heap_done(&snapshot->preserved);
    snapshot->table->snapshot = NULL;
    lq_free(snapshot);
}
