/* Inside of the lock table: the records and the steps that its files share. Nobody else includes
 * this. */
#ifndef LQ_TABLE_IMPL_H
#define LQ_TABLE_IMPL_H

#include "lq_deadlines.h"
#include "lq_heap.h"
#include "lq_history.h"
#include "lq_list.h"
#include "lq_map.h"
#include "lq_table.h"

/* One holder of a key: the acquire that was granted, and its lease. It stands in its lock if it is
 * alone by its limit (1), else in a sharer. Its name stands beside it, where it costs no padding. */
struct lq_grant {
    struct lq_deadline lease; /* has ended when table time is at or past its end */
    uint64_t token;
    uint64_t owner;       /* of the acquire */
    uint64_t incarnation; /* of the acquire's origin */
    uint64_t seq;         /* of the acquire */
    uint64_t granted_ms;  /* LQ_NEVER: unknown, it was granted at level 1 */
    uint32_t node;        /* of the acquire's origin */
    uint16_t length;      /* of the lease, see lq_deadlines.h */
    uint16_t limit;
};

/* The waiters of one key, in the order in which they came. Exists only while there are some. */
struct lq_queue {
    struct lq_list waiters;
    uint64_t count;
    struct lq_lock *lock;
    struct lq_heap_node by_deadline; /* the lock's, among the contended ones */
    struct lq_list in_admits;        /* while there is room for the first waiter */
    struct lq_list in_queues;
    uint64_t scan_id; /* the last that visited it, or in which it was made */
};

/* A registered key. Its fields are ordered for size: a million of these are held. */
struct lq_lock {
    struct lq_list in_order;
    struct lq_map_node by_key;
    struct lq_queue *queue; /* NULL: nobody waits */
    union {
        struct lq_grant grant;            /* the only holder */
        struct lq_shared_holders *shared; /* is_shared: the holders */
    };
    uint32_t name; /* of the only holder, see lq_name_intern.c */
    uint16_t key_len;
    bool is_shared;
    bool is_preserved : 1; /* by the snapshot that is being written */
    bool is_searched : 1;  /* a search may point to it */
    uint8_t key[];
};

/* The holders of a key that let others in beside them: each has a limit above 1. */
struct lq_shared_holders {
    uint64_t token;         /* of the grant with which it began: what the lock is ordered by */
    struct lq_list sharers; /* by ascending token: the longest-standing first */
    uint32_t count;
    struct lq_heap ends;   /* struct lq_sharer, by the end of the lease */
    struct lq_heap limits; /* the same, by the limit */
};

struct lq_sharer {
    struct lq_list in_shared;    /* what neighbours change stands together, for the cache */
    struct lq_map_node by_token; /* among all sharers of the table */
    struct lq_heap_node by_end;
    struct lq_heap_node by_limit;
    struct lq_grant grant;
    struct lq_map_node by_command; /* like by_token, by (origin, seq) */
    struct lq_lock *lock;
    uint32_t name;
};

/* A queued acquire. */
struct lq_waiter {
    struct lq_map_node by_command; /* by (origin, seq) */
    struct lq_list in_queue;
    struct lq_list in_origin;
    struct lq_lock *lock;
    struct lq_origin *origin; /* open: closing it removes its waiters */
    uint64_t seq;
    uint64_t owner;
    uint64_t queued_ms; /* LQ_NEVER: unknown, it came at level 1 */
    uint32_t wait_ms;   /* what it asked for; 0 if it came at level 1 */
    uint32_t name;
    uint16_t length;
    uint16_t limit;
};

/* A name that a client gave itself, kept once for all that carry it. */
struct lq_name {
    struct lq_map_node by_text;
    uint64_t count;  /* of locks, sharers and waiters that carry it */
    uint64_t digest; /* of the text */
    uint32_t number; /* by which they refer to it */
    uint16_t place;  /* among the recent ones */
    uint8_t len;
    uint8_t text[];
};

struct lq_name_item {
    struct lq_name *name; /* NULL: the number is free */
    uint32_t next_free;   /* then: the next free one, or 0 */
};

/* Places for names that were used lately, see lq_name_intern.c. */
#define LQ_NAMES_RECENT 4096

/* All names, by text and by number. The numbers are this table's own affair: a replica has others. */
struct lq_names {
    struct lq_map by_text;
    struct lq_name_item *items; /* by number; 0 is nobody's */
    uint32_t n_items, cap_items;
    uint32_t first_free; /* 0: none is */
    struct lq_name *recent[LQ_NAMES_RECENT];
};

/* What the table knows of a node that ever served clients: kept for ever, so that an incarnation is
 * never used twice. */
struct lq_origin {
    struct lq_list in_table;
    struct lq_origin_id id; /* the highest incarnation of its node */
    bool is_open;
    uint64_t last_seq;      /* of the last command applied */
    struct lq_list waiters; /* struct lq_waiter, of this incarnation */
    uint64_t n_waiters;
};

struct lq_table {
    uint8_t secret[16];
    struct lq_map locks;      /* struct lq_lock */
    struct lq_map waiters;    /* struct lq_waiter */
    struct lq_map by_token;   /* struct lq_sharer */
    struct lq_map by_command; /* struct lq_sharer, by (origin, seq); not if the table is alone */
    struct lq_names names;
    struct lq_deadlines leases; /* struct lq_grant, all */
    struct lq_heap contended;   /* struct lq_queue, by the deadline of their locks */
    struct lq_list in_order;    /* struct lq_lock, all, by lq_lock_token */
    struct lq_list origins;     /* struct lq_origin, by ascending node */
    struct lq_list admits;      /* struct lq_queue, those with room for their first waiter */
    uint64_t last_token;
    uint64_t time_ms;
    uint64_t state_bytes;
    struct lq_instance instance;
    uint8_t *former_members; /* owned; the instance points here */
    uint8_t level;
    bool is_standalone;           /* see lq_table_new_alone */
    struct lq_snapshot *snapshot; /* being written, or NULL */
    uint64_t digest;              /* sum over locks and waiters, see lq_digest.c */

    /* For those who look on; no part of the state. */
    struct lq_monitor *monitor;   /* not owned; may be NULL, as the next two */
    struct lq_searches *searches; /* see lq_prefix_search.c */
    struct lq_lister *lister;     /* see lq_listing.c */
    struct lq_list queues;        /* struct lq_queue, all */
    uint64_t scan_id;             /* the number of the latest */
};

/* The command being applied, as its steps hand it on. */
struct lq_apply {
    struct lq_table *table;
    const struct lq_command *command;
    const struct lq_stamp *stamp;
    struct lq_outcomes *outcomes;
    uint64_t key_hash; /* of the command's key, if it has one */
};

/* ---- lq_table.c */

/* lq_table_apply, with the hash of the command's key as lq_command_hash gives it. */
void lq_table_apply_hashed(struct lq_table *table, const struct lq_command *command,
                           uint64_t key_hash, const struct lq_stamp *stamp,
                           struct lq_outcomes *outcomes);

void lq_outcomes_grow(struct lq_outcomes *outcomes);

/* Appends an outcome for the command (origin, seq). */
static inline void lq_outcomes_add(struct lq_outcomes *outcomes, struct lq_outcome outcome)
{
    if (outcomes->count == outcomes->cap) {
        lq_outcomes_grow(outcomes);
    }
    outcomes->items[outcomes->count++] = outcome;
}

/* ---- lq_name_intern.c */

void lq_names_init(struct lq_table *table);
void lq_names_done(struct lq_names *names);

/* Frees at most `budget` names of a table that is no longer needed; returns what is left of it. */
uint64_t lq_names_free_part(struct lq_names *names, uint64_t budget);

/* The number of a name; 0 for none (`len` 0). It is valid until the next call, or as long as somebody
 * carries it. */
uint32_t lq_name_intern(struct lq_table *table, const uint8_t *text, uint8_t len);

static inline uint32_t lq_name_find(struct lq_table *table, const uint8_t *text, uint8_t len)
{
    return len == 0 ? 0 : lq_name_intern(table, text, len);
}

/* What it would add to the size of the state if one more carried it. */
uint64_t lq_name_added_bytes(const struct lq_table *table, uint32_t number);

/* One more, or one less, carries this name, which is not 0. */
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

/* NULL for 0. */
static inline const struct lq_name *lq_name_of(const struct lq_table *table, uint32_t number)
{
    return number == 0 ? NULL : table->names.items[number].name;
}

/* ---- lq_lock.c: registered keys and who holds them. */

uint64_t lq_lock_hash(const struct lq_map_node *node, const void *table);

/* The hash of the command's key; 0 when it has none. */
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

/* What locks are ordered by: the token of the holder, or of the first that its crowd had. */
static inline uint64_t lq_lock_token(const struct lq_lock *lock)
{
    return lock->is_shared ? lock->shared->token : lock->grant.token;
}

/* Registers a key, which has no holder yet: that is the caller's to mend. */
struct lq_lock *lq_lock_new(struct lq_table *table, const uint8_t *key, uint16_t key_len,
                            uint64_t key_hash);

/* Who is granted: an acquire that just came, or one that waited. */
struct lq_grantee {
    struct lq_origin_id origin;
    uint64_t seq;
    uint64_t owner;
    uint64_t queued_ms; /* of one that waited */
    uint32_t name;
    uint16_t length;
    uint16_t limit;
};

/* Registers the key of an ACQUIRE and grants it; GRANTED. */
void lq_lock_register(struct lq_apply *apply, const struct lq_grantee *grantee);

/* Whether one more with this limit may hold the lock beside those that do, waiters aside. */
bool lq_lock_fits(const struct lq_lock *lock, uint16_t limit);

/* Lets an acquire that fits in beside the others; GRANTED. */
void lq_lock_join(struct lq_apply *apply, struct lq_lock *lock, const struct lq_grantee *grantee);

/* Ends a grant: waiters that fit are granted, as lq_lock_admit does, or the key is deleted. */
void lq_lock_end_grant(struct lq_apply *apply, struct lq_lock *lock, struct lq_grant *grant);

/* The same for all grants of a shared lock whose lease has ended; there is one. */
void lq_lock_expire_sharers(struct lq_apply *apply, struct lq_lock *lock);

/* Grants the first waiter while it fits, at most `max` times; GRANTED. */
void lq_lock_admit(struct lq_apply *apply, struct lq_lock *lock, uint32_t max);

/* The grant goes on; its lease, of this length, counts from now. */
void lq_lock_renew(struct lq_apply *apply, struct lq_lock *lock, struct lq_grant *grant,
                   uint16_t length);

/* ---- lq_grant.c: holders, wherever they stand. */

/* The lock of a grant, and the number of its name. */
const struct lq_lock *lq_grant_lock(const struct lq_grant *grant);
uint32_t lq_grant_name(const struct lq_grant *grant);

/* The grant of this lock with this token, or NULL. */
struct lq_grant *lq_grant_find(const struct lq_table *table, struct lq_lock *lock, uint64_t token);

/* The longest-standing holder. */
struct lq_grant *lq_grant_first(struct lq_lock *lock);

/* The holder whose lease ends first. */
const struct lq_grant *lq_grant_ends_first(const struct lq_lock *lock);

/* The grant of this acquire, or NULL. Not if the table is alone. */
const struct lq_grant *lq_grant_of_command(const struct lq_table *table, const struct lq_lock *lock,
                                           struct lq_origin_id origin, uint64_t seq);

/* ---- lq_shared_holders.c: the holders of a shared lock. */

uint64_t lq_sharer_hash_token(const struct lq_map_node *node, const void *table);
uint64_t lq_sharer_hash_command(const struct lq_map_node *node, const void *table);

/* Makes a lock without holder a shared one, which the grant with this token will be the first of. */
void lq_shared_holders_begin(struct lq_lock *lock, uint64_t token);

/* Frees the crowd, whose last sharer left. */
void lq_shared_holders_end(struct lq_lock *lock);

/* A sharer for this lock, which is in no structure yet; takes over that its name is counted. */
struct lq_sharer *lq_sharer_new(struct lq_lock *lock, uint32_t name);

/* Adds a sharer whose grant is complete, or takes it out and frees it; its lease aside. */
void lq_shared_holders_add(struct lq_table *table, struct lq_sharer *sharer);
void lq_shared_holders_remove(struct lq_table *table, struct lq_sharer *sharer);

/* The sharer whose lease ends first. */
static inline struct lq_grant *lq_shared_holders_ends_first(const struct lq_shared_holders *shared)
{
    return &LQ_CONTAINER(lq_heap_first(&shared->ends), struct lq_sharer, by_end)->grant;
}

struct lq_sharer *lq_sharer_find(const struct lq_table *table, const struct lq_lock *lock,
                                 uint64_t token);
struct lq_sharer *lq_sharer_of_command(const struct lq_table *table, const struct lq_lock *lock,
                                       struct lq_origin_id origin, uint64_t seq);

/* ---- lq_wait_queue.c: who waits. */

uint64_t lq_waiter_hash(const struct lq_map_node *node, const void *table);
struct lq_waiter *lq_waiter_find(const struct lq_table *table, const struct lq_origin *origin,
                                 uint64_t seq);

/* Puts a waiter, whose own fields are set, at the end of its lock's queue. */
void lq_queue_add(struct lq_table *table, struct lq_waiter *waiter);

/* Takes the first waiter out, frees it, and returns who it was; its name is still counted. */
struct lq_grantee lq_queue_take(struct lq_table *table, struct lq_lock *lock);

/* Whether somebody waits, and there is room for the first one. */
bool lq_queue_has_room(const struct lq_lock *lock);

/* To be called when holders or waiters of a lock changed: its deadline counts while somebody waits,
 * and it is noted whether there is room for the first of them. */
void lq_queue_reindex(struct lq_table *table, struct lq_lock *lock);

/* Takes a waiter out of its queue and frees it. */
void lq_waiter_remove(struct lq_table *table, struct lq_waiter *waiter);

/* The same for a waiter and those of the same origin that stand right behind it: cheaper than one
 * by one. */
void lq_waiter_remove_run(struct lq_table *table, struct lq_waiter *first);

/* ---- lq_table_read.c */

struct lq_holder lq_holder_of(const struct lq_table *table, const struct lq_grant *grant);

/* ---- lq_monitor.c: each does nothing unless the table has a monitor. */

/* An acquire came; a grant was made; a renewal is refused. */
void lq_monitor_acquire(const struct lq_apply *apply);
void lq_monitor_granted(const struct lq_apply *apply, const struct lq_grant *grant,
                        uint64_t queued_ms);
void lq_monitor_late_renewal(const struct lq_apply *apply);

/* To be called before a grant is renewed or ends, and before a waiter leaves without one. */
void lq_monitor_renewing(const struct lq_apply *apply, const struct lq_grant *grant,
                         uint16_t length);
void lq_monitor_ending(const struct lq_apply *apply, const struct lq_grant *grant);
void lq_monitor_leaving(const struct lq_table *table, const struct lq_waiter *waiter,
                        enum lq_event_kind kind);

/* ---- lq_snapshot_write.c, lq_listing.c, lq_prefix_search.c: those who read the table in slices. */

void lq_snapshot_preserve(struct lq_snapshot *snapshot, struct lq_lock *lock);
void lq_snapshot_unlink(struct lq_snapshot *snapshot, struct lq_lock *lock);
void lq_queue_scan_visit(struct lq_table *table, struct lq_queue *queue);
void lq_searches_forget(struct lq_table *table, struct lq_lock *lock);

/* To be called before a lock, or anything of its queue, is changed. */
static inline void lq_lock_will_change(struct lq_table *table, struct lq_lock *lock)
{
    if (table->snapshot != NULL) {
        lq_snapshot_preserve(table->snapshot, lock);
    }
    if (lock->queue != NULL && lock->queue->scan_id != table->scan_id) {
        lq_queue_scan_visit(table, lock->queue);
    }
}

/* To be called, after that, before a lock leaves its place in the order. */
static inline void lq_lock_will_move(struct lq_table *table, struct lq_lock *lock)
{
    if (table->snapshot != NULL) {
        lq_snapshot_unlink(table->snapshot, lock);
    }
    if (lock->is_searched) {
        lq_searches_forget(table, lock);
    }
}

/* ---- lq_origin.c */

/* Adds an origin as a snapshot has it; false when its node is not above all others. */
bool lq_origin_restore(struct lq_table *table, struct lq_origin_id id, bool is_open,
                       uint64_t last_seq);

/* The origin of that node, open or not; NULL when it has none. */
struct lq_origin *lq_origin_of_node(const struct lq_table *table, uint32_t node);

/* The origin with exactly this node and incarnation, if it is open; else NULL. */
struct lq_origin *lq_origin_find_open(const struct lq_table *table, struct lq_origin_id id);

void lq_origin_open(struct lq_apply *apply);
void lq_origin_close(struct lq_apply *apply);

/* Removes all waiters of that origin from their queues, without outcomes. */
void lq_origin_drop_waiters(struct lq_table *table, struct lq_origin *origin);

/* ---- lq_digest.c */

/* What a holder, a crowd without its sharers, or a waiter at its place in the queue contributes to the
 * digest. */
uint64_t lq_digest_grant(const struct lq_table *table, const struct lq_grant *grant);
uint64_t lq_digest_shared_lock(const struct lq_lock *lock);
uint64_t lq_digest_waiter(const struct lq_table *table, const struct lq_waiter *waiter);

/* Adds that to the digest, or takes it away again. Around each change: leave with the old values, enter
 * with the new ones. */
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
