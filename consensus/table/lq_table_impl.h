/* Private structures and functions that the source files of the lock table share. */
#ifndef LQ_TABLE_IMPL_H
#define LQ_TABLE_IMPL_H

#include "lq_deadlines.h"
#include "lq_event_history.h"
#include "lq_heap.h"
#include "lq_identity_usage_impl.h"
#include "lq_list.h"
#include "lq_map.h"
#include "lq_pool.h"
#include "lq_table.h"
#include "lq_tree.h"

/* One holder of a key: a granted acquire and its lease. The grant is embedded in struct lq_sharer
 * if its lock is shared, and otherwise in struct lq_lock. The holder's name id is stored in those
 * enclosing structures, because here it would add padding. */
struct lq_grant {
    struct lq_deadline lease; /* expired once cluster time reaches lease.end_ms */
    uint64_t token;
    uint64_t owner;       /* the ID that the client gave its acquire; responses echo this ID */
    uint64_t incarnation; /* incarnation of the node that submitted the acquire */
    uint64_t seq;         /* sequence number of the acquire */
    uint64_t granted_ms;  /* cluster time of the grant; LQ_NEVER if granted at feature level 1 */
    uint32_t node;        /* node that submitted the acquire */
    /* lease duration, as an index into the possible durations (lq_deadlines.h) */
    unsigned length : 15;
    bool is_sharer : 1; /* the grant is embedded in struct lq_sharer */
    uint16_t limit;
};

static inline void lq_grant_set_length(struct lq_grant *grant, uint16_t length)
{
    grant->length = length & 0x7fffU;
}

/* The FIFO queue of a key's waiters. A queue exists only while it has waiters. */
struct lq_queue {
    struct lq_list waiters;
    uint64_t count;
    uint64_t last_position; /* position of the waiter that was added last */
    struct lq_lock *lock;
    struct lq_snapshot_list *in_snapshot; /* set while a snapshot has waiters left to write */
    struct lq_heap_node by_deadline; /* in table->contended, keyed by the lock's earliest expiry */
    struct lq_list in_admits; /* in table->admits while the first waiter is eligible for the lock */
    struct lq_list in_queues;
    /* A listing of the wait queues skips this queue if `scan_id` equals table->scan_id. The two are
     * equal if the listing has already visited the queue, or if the queue was created after the
     * listing began. */
    uint64_t scan_id;
};

/* A held key. The fields are ordered to minimize padding, since a table may hold millions of locks.
 */
struct lq_lock {
    struct lq_list in_order;
    struct lq_map_node by_key;
    struct lq_queue *queue; /* NULL if there are no waiters */
    union {
        struct lq_grant grant;            /* if !is_shared: the exclusive holder */
        struct lq_shared_holders *shared; /* if is_shared: the shared holders */
    };
    uint32_t name; /* name id of the exclusive holder (lq_name_intern.c) */
    uint16_t key_len;
    bool is_shared;
    bool is_preserved : 1; /* the snapshot in progress has saved a copy of this lock */
    bool is_searched : 1;  /* a cached prefix search may hold a pointer to this lock */
    uint8_t key[];
};

/* The holders of a shared lock, including ended holders that await removal (lq_shared_holders.c).
 */
struct lq_shared_holders {
    uint64_t token; /* token of the lock's first shared grant; sorts the lock in table->in_order */
    /* Holders whose lease ends at or before this time have ended. 0 if there are none. */
    uint64_t ended_ms;
    uint32_t count;         /* number of holders that have not ended */
    uint16_t limit;         /* the lowest limit among those holders; UINT16_MAX if there are none */
    struct lq_list sharers; /* every struct lq_sharer, in ascending token order */
    struct lq_tree ends;    /* every struct lq_sharer; key: lease expiry, value: holder limit */
    struct lq_tree ages;    /* every struct lq_sharer; key: token, value: lease expiry */
    struct lq_snapshot_list *in_snapshot; /* set while a snapshot has holders left to write */
};

struct lq_sharer {
    struct lq_list in_shared;
    struct lq_map_node by_token; /* in table->by_token */
    struct lq_grant grant;
    /* in table->by_command, keyed by submitting node and sequence number */
    struct lq_map_node by_command;
    struct lq_lock *lock;
    uint32_t name;
    uint32_t saved_in; /* number of the last snapshot that saved a copy of this holder */
    struct lq_tree_node by_end, by_age;
};

/* A queued acquire. */
struct lq_waiter {
    /* in table->waiters, keyed by submitting node and sequence number */
    struct lq_map_node by_command;
    struct lq_list in_queue;
    struct lq_list in_origin;
    struct lq_lock *lock;
    /* The node incarnation that submitted the acquire. If that incarnation is closed, the waiter
     * only awaits removal, and is never granted. */
    struct lq_origin *origin;
    uint64_t seq;
    uint64_t owner;
    uint64_t position; /* increases along the queue; not replicated */
    /* cluster time when the wait began; LQ_NEVER if queued at feature level 1 */
    uint64_t queued_ms;
    uint32_t wait_ms; /* requested wait timeout; 0 if queued at feature level 1 */
    uint32_t name;
    uint16_t length;
    uint16_t limit;
};

/* An interned, reference-counted client name. */
struct lq_name {
    struct lq_map_node by_text;
    struct lq_usage *usage; /* the record of the identity, which is the first word of `text` */
    uint64_t count;         /* references from locks, shared holders and waiters */
    uint64_t digest;        /* hash of the text, for the state digest */
    uint32_t number;        /* the id by which locks, holders and waiters refer to the name */
    uint16_t place;         /* index in lq_names.recent, the cache of recently used names */
    uint8_t len;
    uint8_t text[];
};

struct lq_name_item {
    struct lq_name *name; /* NULL if this id is free */
    uint32_t next_free;   /* if this id is free: the next free id, or 0 */
};

/* Number of slots in the cache of recently used names (lq_name_intern.c). */
#define LQ_NAMES_RECENT 4096

/* All interned names, indexed by text and by id. Ids are local to a table and differ between
 * replicas. */
struct lq_names {
    struct lq_map by_text;
    struct lq_name_item *items; /* indexed by name id; id 0 means no name */
    uint32_t n_items, cap_items;
    uint32_t first_free; /* head of the list of free ids; 0 if empty */
    struct lq_name *recent[LQ_NAMES_RECENT];
    struct lq_usages usages;
};

/* An origin is one incarnation of a node, which submits commands for its clients. The table accepts
 * the origin's commands only while `is_open` is true. The table keeps this record, so that it can
 * recognize and refuse an incarnation that was already used. Only lq_table_forget_origins deletes
 * it. */
struct lq_origin {
    struct lq_list in_table;
    struct lq_origin_id id; /* the node's id and its latest incarnation */
    bool is_open;
    uint64_t last_seq;      /* sequence number of this origin's last applied command */
    struct lq_list waiters; /* every struct lq_waiter of this incarnation, by sequence number */
    uint64_t n_waiters;
};

/* Number of size classes of locks that are pooled. They cover keys of up to 128 bytes. */
#define LQ_LOCK_POOLS 17

struct lq_table {
    uint8_t secret[16];
    struct lq_map locks;    /* struct lq_lock, by key */
    struct lq_map waiters;  /* struct lq_waiter, by submitting node and sequence number */
    struct lq_map by_token; /* struct lq_sharer, by token */
    /* Every struct lq_sharer, keyed by the submitting node and the acquire's sequence number. A
     * standalone server does not use this map. */
    struct lq_map by_command;
    struct lq_names names;
    struct lq_pool lock_pools[LQ_LOCK_POOLS]; /* a lock from a pool may also be freed by lq_free */
    struct lq_deadlines leases;               /* the lease of every struct lq_grant */
    struct lq_heap contended; /* every wait queue, keyed by the earliest lease expiry of its lock */
    struct lq_list in_order;  /* every struct lq_lock, sorted by lq_lock_token */
    struct lq_list origins;   /* struct lq_origin, sorted by node id */
    struct lq_list admits;    /* the wait queues whose first waiter could be granted the lock now */
    uint64_t last_token;
    uint64_t time_ms;
    uint64_t state_bytes;
    uint64_t n_ended; /* number of ended shared holders that await removal */
    struct lq_instance instance;
    uint8_t *former_members; /* owned storage for instance.former_members */
    uint8_t level;
    bool is_standalone;           /* the table belongs to a standalone (unreplicated) server */
    struct lq_snapshot *snapshot; /* the snapshot in progress, or NULL */
    uint32_t n_snapshots;         /* number of snapshots started; not replicated */
    uint64_t extra_work;          /* see lq_table_extra_work; not replicated */
    uint64_t digest;              /* sum of the lock and waiter hashes (lq_digest.c) */

    /* The remaining fields serve monitoring and listings, and are not replicated. */
    struct lq_monitor *monitor;   /* not owned; may be NULL */
    struct lq_searches *searches; /* NULL until first used (lq_prefix_search.c) */
    struct lq_lister *lister;     /* NULL until first used (lq_listing.c) */
    struct lq_list queues;        /* every struct lq_queue */
    /* id of the latest pass over `queues` to list the wait queues (lq_listing.c) */
    uint64_t scan_id;
};

/* The context of the command that is being applied. */
struct lq_apply {
    struct lq_table *table;
    const struct lq_command *command;
    const struct lq_stamp *stamp;
    struct lq_outcomes *outcomes;
    uint64_t key_hash; /* hash of the command's key, if it has a key */
};

/* ---- lq_table.c */

/* Like lq_table_apply, with `key_hash` precomputed by lq_command_hash. */
void lq_table_apply_hashed(struct lq_table *table, const struct lq_command *command,
                           uint64_t key_hash, const struct lq_stamp *stamp,
                           struct lq_outcomes *outcomes);

void lq_outcomes_grow(struct lq_outcomes *outcomes);

/* Appends an outcome, growing the array if necessary. The fields are assigned one by one, because
 * gcc would otherwise build the structure on the stack and stall the CPU by copying it at once. */
static inline void lq_outcomes_add(struct lq_outcomes *outcomes, struct lq_outcome outcome)
{
    struct lq_outcome *item;
    if (outcomes->count == outcomes->cap) {
        lq_outcomes_grow(outcomes);
    }
    item = &outcomes->items[outcomes->count++];
    item->kind = outcome.kind;
    item->lease_ms = outcome.lease_ms;
    item->origin.node = outcome.origin.node;
    item->origin.incarnation = outcome.origin.incarnation;
    item->seq = outcome.seq;
    item->token = outcome.token;
    item->stamp_ms = outcome.stamp_ms;
}

/* ---- lq_name_intern.c */

void lq_names_init(struct lq_table *table);
void lq_names_done(struct lq_names *names);

/* Frees up to `budget` names of a table that is being destroyed. Returns the unused budget. */
uint64_t lq_names_free_part(struct lq_names *names, uint64_t budget);

/* lq_name_intern interns a name and returns its id. The id stays valid while the name has
 * references. If the name has no references, the id is valid only until the next name is interned.
 *
 * lq_name_find works like lq_name_intern, but also accepts an empty name, whose id is 0. */
uint32_t lq_name_intern(struct lq_table *table, const uint8_t *text, uint8_t len);

static inline uint32_t lq_name_find(struct lq_table *table, const uint8_t *text, uint8_t len)
{
    return len == 0 ? 0 : lq_name_intern(table, text, len);
}

/* Returns by how many bytes table->state_bytes would grow if the name got one more reference. */
uint64_t lq_name_added_bytes(const struct lq_table *table, uint32_t number);

/* These functions increment and decrement a name's reference count. `number` must not be 0. */
void lq_name_ref(struct lq_table *table, uint32_t number);
void lq_name_unref(struct lq_table *table, uint32_t number);

static inline void lq_name_hold(struct lq_table *table, uint32_t number)
{
    if (number != 0) {
        lq_name_ref(table, number);
    }
}

static inline void lq_name_drop(struct lq_table *table, uint32_t number)
{
    if (number != 0) {
        lq_name_unref(table, number);
    }
}

/* Returns the name with the id `number`, or NULL for id 0. */
static inline const struct lq_name *lq_name_of(const struct lq_table *table, uint32_t number)
{
    return number == 0 ? NULL : table->names.items[number].name;
}

/* ---- lq_lock.c: locks and their holders. */

void lq_lock_pools_init(struct lq_table *table);

uint64_t lq_lock_hash(const struct lq_map_node *node, const void *table);

/* Returns the hash of the command's key, or 0 if the command has no key. */
static inline uint64_t lq_command_hash(const struct lq_table *table,
                                       const struct lq_command *command)
{
    return command->key_len > 0 ? lq_key_hash(table, command->key, command->key_len) : 0;
}

struct lq_lock *lq_lock_find(const struct lq_table *table, const uint8_t *key, size_t key_len,
                             uint64_t key_hash);

static inline struct lq_lock *lq_lock_of_link(const struct lq_list *link)
{
    return LQ_CONTAINER(link, struct lq_lock, in_order);
}

/* Returns the lock's sort key: the token of its exclusive holder or of its first shared grant. */
static inline uint64_t lq_lock_token(const struct lq_lock *lock)
{
    return lock->is_shared ? lock->shared->token : lock->grant.token;
}

/* Adds a lock without a holder to the table. The caller must then give it a holder. */
struct lq_lock *lq_lock_new(struct lq_table *table, const uint8_t *key, uint16_t key_len,
                            uint64_t key_hash);

/* The recipient of a grant: either a new acquire or a former waiter. */
struct lq_grantee {
    struct lq_origin_id origin;
    uint64_t seq;
    uint64_t owner;
    uint64_t queued_ms; /* when the recipient began to wait; set only for a former waiter */
    uint32_t name;
    uint16_t length;
    uint16_t limit;
};

/* Creates the lock for an ACQUIRE of a free key, grants it and emits GRANTED. */
void lq_lock_create_and_grant(struct lq_apply *apply, const struct lq_grantee *grantee);

/* Returns true if the lock has room for another holder that allows at most `limit` holders. Ignores
 * the wait queue. */
bool lq_lock_fits(const struct lq_lock *lock, uint16_t limit);

/* Adds a shared holder and emits GRANTED. lq_lock_fits must be true for the grantee. */
void lq_lock_add_sharer(struct lq_apply *apply, struct lq_lock *lock,
                        const struct lq_grantee *grantee);

/* Ends a grant, then grants the lock to the waiters that now have room, as lq_lock_admit does.
 * Deletes the lock if it has no holders or waiters left. */
void lq_lock_end_grant(struct lq_apply *apply, struct lq_lock *lock, struct lq_grant *grant);

/* Like lq_lock_end_grant, for all expired grants of a shared lock. `grant` must be one of them.
 * From feature level 3 on, only `grant` is removed, and the others remain as ended holders. */
void lq_lock_expire_sharers(struct lq_apply *apply, struct lq_lock *lock, struct lq_grant *grant);

/* Grants the lock to up to `max` waiters from the head of the queue, stopping at the first waiter
 * that would exceed a holder limit. Emits GRANTED for each. */
void lq_lock_admit(struct lq_apply *apply, struct lq_lock *lock, uint32_t max);

/* Restarts the grant's lease at the current time. `length` is the new duration, as an index into
 * the possible durations (lq_deadlines.h). */
void lq_lock_renew(struct lq_apply *apply, struct lq_lock *lock, struct lq_grant *grant,
                   uint16_t length);

/* ---- lq_grant_accessors.c: uniform access to exclusive and shared grants. */

/* These functions return a grant's lock and the id of its holder's name. */
const struct lq_lock *lq_grant_lock(const struct lq_grant *grant);
uint32_t lq_grant_name(const struct lq_grant *grant);

/* Returns true if the grant has ended and only awaits removal (lq_shared_holders.c). */
bool lq_grant_has_ended(const struct lq_grant *grant);

/* Returns the grant of `lock` that has `token`, or NULL if there is none or it has ended. */
struct lq_grant *lq_grant_find(const struct lq_table *table, struct lq_lock *lock, uint64_t token);

/* Returns the grant of the oldest holder that has not ended. If all holders have ended, returns the
 * oldest of them. */
struct lq_grant *lq_grant_first(struct lq_lock *lock);

/* Returns the grant whose lease expires first among those that have not ended. There must be one,
 * which is always true of a lock with waiters. */
const struct lq_grant *lq_grant_ends_first(const struct lq_lock *lock);

/* Returns the oldest grant whose lease has expired at `time_ms`, ended or not, or NULL. */
struct lq_grant *lq_grant_expired(struct lq_lock *lock, uint64_t time_ms);

/* Returns the grant that resulted from one acquire command, or NULL. The command is identified by
 * the node incarnation that submitted it (`origin`) and its sequence number (`seq`). Ignores ended
 * holders. Not supported in standalone mode. */
const struct lq_grant *lq_grant_of_command(const struct lq_table *table, const struct lq_lock *lock,
                                           struct lq_origin_id origin, uint64_t seq);

/* ---- lq_shared_holders.c: the holders of a shared lock. */

uint64_t lq_sharer_hash_token(const struct lq_map_node *node, const void *table);
uint64_t lq_sharer_hash_command(const struct lq_map_node *node, const void *table);

/* Converts a lock without a holder to a shared lock. `token` is that of its first shared grant. */
void lq_shared_holders_begin(struct lq_lock *lock, uint64_t token);

/* Frees the lock's set of shared holders, which must be empty. */
void lq_shared_holders_end(struct lq_lock *lock);

/* Allocates a shared holder for `lock` without linking it. Takes over the caller's reference to
 * `name`. */
struct lq_sharer *lq_sharer_new(struct lq_lock *lock, uint32_t name);

/* lq_shared_holders_add adds `sharer` to its lock's holders; sharer->grant must already be filled
 * in. lq_shared_holders_remove removes a holder and frees it. Neither function starts or stops the
 * holder's lease; the caller does that. */
void lq_shared_holders_add(struct lq_table *table, struct lq_sharer *sharer);
void lq_shared_holders_remove(struct lq_table *table, struct lq_sharer *sharer);

/* Updates the indexes after the lease of `sharer`, which must not have ended, was restarted. */
void lq_shared_holders_renewed(struct lq_sharer *sharer);

/* Ends all holders whose lease has expired at `time_ms`, without removing them. */
void lq_shared_holders_end_up_to(struct lq_table *table, struct lq_lock *lock, uint64_t time_ms);

/* Returns the number of holders, including those that have ended. */
static inline uint32_t lq_shared_holders_stored(const struct lq_shared_holders *shared)
{
    return lq_tree_count(&shared->ends);
}

/* Returns the number of holders whose lease has expired at `time_ms`, ended or not. */
uint32_t lq_shared_holders_expired(const struct lq_shared_holders *shared, uint64_t time_ms);

/* These functions find a holder, even if it has ended. */
struct lq_sharer *lq_sharer_find(const struct lq_table *table, const struct lq_lock *lock,
                                 uint64_t token);
struct lq_sharer *lq_sharer_of_command(const struct lq_table *table, const struct lq_lock *lock,
                                       struct lq_origin_id origin, uint64_t seq);

/* ---- lq_wait_queue.c: waiters and their queues. */

uint64_t lq_waiter_hash(const struct lq_map_node *node, const void *table);
struct lq_waiter *lq_waiter_find(const struct lq_table *table, const struct lq_origin *origin,
                                 uint64_t seq);

/* Appends an initialized waiter to the queue of its lock. */
void lq_queue_add(struct lq_table *table, struct lq_waiter *waiter);

/* Removes and frees the lock's first waiter. Returns the waiter's details as a struct lq_grantee,
 * which owns a reference to the client name. */
struct lq_grantee lq_queue_take(struct lq_table *table, struct lq_lock *lock);

/* Returns true if the lock has a waiter and the first waiter can be granted. */
bool lq_queue_has_room(const struct lq_lock *lock);

/* Updates the wait queue of `lock` in two indexes: repositions the queue in table->contended, and
 * adds it to or removes it from table->admits. Call this function after the lock's holders or
 * waiters have changed. */
void lq_queue_reindex(struct lq_table *table, struct lq_lock *lock);

/* Removes a waiter from its queue and frees it. */
void lq_waiter_remove(struct lq_table *table, struct lq_waiter *waiter);

/* Removes and frees a waiter whose origin is closing. */
void lq_waiter_drop(struct lq_table *table, struct lq_waiter *waiter);

/* Removes and frees a run of adjacent waiters. The run starts at `first`, and continues as long as
 * the waiters come from the same node. This is cheaper than removing them one by one. */
void lq_waiter_remove_run(struct lq_table *table, struct lq_waiter *first);

/* Removes the waiters of closed origins from the head of the lock's queue, if it has one. The caller
 * must call lq_queue_reindex afterward. */
void lq_queue_drop_closed(struct lq_table *table, struct lq_lock *lock);

/* ---- lq_table_queries.c */

struct lq_holder lq_holder_of(const struct lq_table *table, const struct lq_grant *grant);

/* ---- lq_table_stats.c: these hooks do nothing if the table has no monitor. */

/* These hooks report an acquire, a grant and a refused renewal. */
void lq_monitor_acquire(const struct lq_apply *apply);
void lq_monitor_granted(const struct lq_apply *apply, const struct lq_grant *grant,
                        uint64_t queued_ms);
void lq_monitor_late_renewal(const struct lq_apply *apply);

/* Call these hooks before a grant is renewed, before a grant ends, and before a waiter leaves
 * without a grant. */
void lq_monitor_renewing(const struct lq_apply *apply, const struct lq_grant *grant,
                         uint16_t length);
void lq_monitor_ending(const struct lq_apply *apply, const struct lq_grant *grant);
void lq_monitor_leaving(const struct lq_table *table, const struct lq_waiter *waiter,
                        enum lq_event_kind kind);

/* ---- lq_snapshot_write.c, lq_listing.c, lq_prefix_search.c. These modules read the table a part
 * at a time, so the hooks below tell them of changes in between. */

void lq_snapshot_preserve(struct lq_snapshot *snapshot, struct lq_lock *lock);
void lq_snapshot_preserve_sharer(struct lq_snapshot *snapshot, struct lq_sharer *sharer);
void lq_snapshot_unlink_sharer(struct lq_snapshot *snapshot, struct lq_sharer *sharer);
void lq_snapshot_unlink_waiters(struct lq_snapshot *snapshot, const struct lq_waiter *first,
                                const struct lq_waiter *last);
void lq_snapshot_unlink(struct lq_snapshot *snapshot, struct lq_lock *lock);
void lq_queue_scan_visit(struct lq_table *table, struct lq_queue *queue);
void lq_searches_forget(struct lq_table *table, struct lq_lock *lock);

/* Notifies any snapshot or listing in progress. Call it before modifying a lock or its queue. */
static inline void lq_lock_will_change(struct lq_table *table, struct lq_lock *lock)
{
    if (table->snapshot != NULL) {
        lq_snapshot_preserve(table->snapshot, lock);
    }
    if (lock->queue != NULL && lock->queue->scan_id != table->scan_id) {
        lq_queue_scan_visit(table, lock->queue);
    }
}

/* These functions notify a snapshot that has yet to write the lock's holders. Call them after
 * lq_lock_will_change, and before modifying or removing one holder. */
static inline void lq_sharer_will_change(struct lq_table *table, struct lq_sharer *sharer)
{
    if (sharer->lock->shared->in_snapshot != NULL) {
        lq_snapshot_preserve_sharer(table->snapshot, sharer);
    }
}

static inline void lq_sharer_will_leave(struct lq_table *table, struct lq_sharer *sharer)
{
    if (sharer->lock->shared->in_snapshot != NULL) {
        lq_snapshot_unlink_sharer(table->snapshot, sharer);
    }
}

/* Notifies any snapshot or prefix search in progress. Call it after lq_lock_will_change and before
 * removing a lock from table->in_order. */
static inline void lq_lock_will_move(struct lq_table *table, struct lq_lock *lock)
{
    if (table->snapshot != NULL) {
        lq_snapshot_unlink(table->snapshot, lock);
    }
    if (lock->is_searched) {
        lq_searches_forget(table, lock);
    }
}

/* ---- lq_node_incarnations.c */

/* Restores the record of a node's latest incarnation from a snapshot. Calls must come in ascending
 * order of node id. Returns false for a call that is out of order. */
bool lq_origin_restore(struct lq_table *table, struct lq_origin_id id, bool is_open,
                       uint64_t last_seq);

/* Returns the record of the latest incarnation of `node`, even if that incarnation may no longer
 * submit commands. Returns NULL if the node has no record. */
struct lq_origin *lq_origin_of_node(const struct lq_table *table, uint32_t node);

/* Returns the origin record if the node incarnation `id` may currently submit commands (is open),
 * and NULL otherwise. */
struct lq_origin *lq_origin_find_open(const struct lq_table *table, struct lq_origin_id id);

void lq_origin_open(struct lq_apply *apply);
void lq_origin_close(struct lq_apply *apply);

/* Removes all waiters that the node incarnation `origin` submitted, without emitting outcomes. */
void lq_origin_drop_waiters(struct lq_table *table, struct lq_origin *origin);

/* ---- lq_digest.c */

/* Each function returns one object's contribution to the table's digest (checksum). There are three
 * kinds of object: a grant; a shared lock, not counting its holders; and a waiter, including its
 * position in the queue. */
uint64_t lq_digest_grant(const struct lq_table *table, const struct lq_grant *grant);
uint64_t lq_digest_shared_lock(const struct lq_lock *lock);
uint64_t lq_digest_waiter(const struct lq_table *table, const struct lq_waiter *waiter);

/* These functions add an object's contribution to the digest, or subtract it. Call *_remove before
 * modifying the object and *_add afterward. */
static inline void lq_digest_grant_add(struct lq_table *table, const struct lq_grant *grant)
{
    table->digest += table->is_standalone ? 0 : lq_digest_grant(table, grant);
}

static inline void lq_digest_grant_remove(struct lq_table *table, const struct lq_grant *grant)
{
    table->digest -= table->is_standalone ? 0 : lq_digest_grant(table, grant);
}

static inline void lq_digest_waiter_add(struct lq_table *table, const struct lq_waiter *waiter)
{
    table->digest += table->is_standalone ? 0 : lq_digest_waiter(table, waiter);
}

static inline void lq_digest_waiter_remove(struct lq_table *table, const struct lq_waiter *waiter)
{
    table->digest -= table->is_standalone ? 0 : lq_digest_waiter(table, waiter);
}

/* ---- lq_cluster_instance.c */

/* Applies a QUARANTINE command. */
void lq_instance_quarantine(struct lq_apply *apply);

#endif
