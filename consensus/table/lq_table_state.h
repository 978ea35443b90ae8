/* The private data structures of the lock table. lq_table_impl.h declares the functions on them.
 *
 * The invariants here hold after every command, and belong to the safety argument in
 * docs/internals/audit.md. A source such as "protocol, Acquire" is a section of docs/internals/protocol.md.
 * check_order, check_holder_limits and check_slot examine the simulator's reference model. They
 * cover this table because compare_model requires the same outcomes of both. */
#ifndef LQ_TABLE_STATE_H
#define LQ_TABLE_STATE_H

#include "lq_claim_records.h"
#include "lq_deadlines.h"
#include "lq_event_history.h"
#include "lq_freelist.h"
#include "lq_heap.h"
#include "lq_identity_usage_impl.h"
#include "lq_list.h"
#include "lq_map.h"
#include "lq_run_records.h"
#include "lq_table.h"
#include "lq_table_pools.h"
#include "lq_tree.h"
#include "lq_watched_keys.h"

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
    struct lq_claim claim;
    bool is_immune; /* the grant has a claim, which cannot end it since its client has renewed it */
    bool has_slot;  /* only a shared holder can have one */
};

static inline void lq_grant_set_length(struct lq_grant *grant, uint16_t length)
{
    grant->length = length & 0x7fffU;
}

/* The FIFO queue of a key's waiters. A queue exists only while it has waiters.
 *
 * Invariant (guarantees, Queue order): no request is granted before a live waiter that arrived
 * earlier, unless it takes nothing from that waiter, which only pools allow. The waiters of a closed
 * origin are dropped. Check: check_order. */
struct lq_queue {
    struct lq_list waiters;
    uint64_t count;
    uint64_t
        last_position; /* position of the last waiter that was added without an arrival number */
    /* the waiters that have an arrival number; key: that number, value: their reach (lq_slots.h) */
    struct lq_tree arrivals;
    struct lq_lock *lock;
    struct lq_snapshot_list *in_snapshot; /* set while a snapshot has waiters left to write */
    struct lq_heap_node by_deadline; /* in table->contended, keyed by the lock's earliest expiry */
    struct lq_list in_admits;        /* in table->admits while a waiter is eligible for the lock */
    struct lq_list in_queues;
    /* A listing of the wait queues skips this queue if `scan_id` equals table->scan_id. The two are
     * equal if the listing has already visited the queue, or if the queue was created after the
     * listing began. */
    uint64_t scan_id;
};

/* A key with holders or waiters. The fields are ordered to minimize padding, since a table may hold
 * millions of locks.
 *
 * Invariant (protocol, Acquire): no grant takes a key beyond the lowest limit among its holders,
 * so an exclusive lock has one holder. A holder counts once for each of its slots. From feature
 * level 5, the limit of holders from pools is the largest of their pools. A release can lower that
 * limit below the number of holders that remain. Check: check_holder_limits.
 *
 * Invariant (protocol, Granting slots): a slot has at most one holder, and lies within that
 * holder's pool. Check: check_slot.
 *
 * Invariant (protocol, Reservations): no key or item is granted while it is reserved. A holder from
 * before the reservation stays. Only the model covers acquires that were sent before it.
 * Check: sim_reservations_granted, compare_model. */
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
    bool is_preserved : 1;  /* the snapshot in progress has saved a copy of this lock */
    bool is_searched : 1;   /* a cached prefix search may hold a pointer to this lock */
    bool may_have_pool : 1; /* if false, the key has no struct lq_pool_state */
    uint8_t key[];
};

/* The holders of a shared lock, including ended holders that await removal (lq_shared_holders.c).
 */
struct lq_shared_holders {
    uint64_t token; /* token of the lock's first shared grant; sorts the lock in table->in_order */
    /* Holders whose lease ends at or before this time have ended. 0 if there are none. */
    uint64_t ended_ms;
    uint32_t count; /* number of holders that have not ended */
    uint16_t limit; /* the lowest limit of those without slots; UINT16_MAX if there are none */
    struct lq_list sharers; /* every struct lq_sharer, in ascending token order */
    struct lq_tree ends; /* every struct lq_sharer; key: lease expiry, value: its part in `limit` */
    struct lq_tree ages; /* every struct lq_sharer; key: token, value: lease expiry */
    struct lq_snapshot_list *in_snapshot; /* set while a snapshot has holders left to write */
};

/* A sharer is one holder of a shared lock: a reader, or a holder of a semaphore or pool.
 * If `grant.has_slot`, a struct lq_slots follows. */
struct lq_sharer {
    struct lq_list in_shared;
    struct lq_map_node by_token; /* in table->by_token */
    struct lq_grant grant;
    /* in table->by_command, keyed by submitting node and sequence number */
    struct lq_map_node by_command;
    struct lq_map_node by_claim; /* in table->claimed_sharers, if the grant has a claim */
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
    /* Orders the waiters of all keys by the arrival of their claim's first attempt. 0 if queued
     * below feature level 4. */
    uint64_t arrival;
    /* cluster time when this attempt was queued; LQ_NEVER if queued at feature level 1 */
    uint64_t queued_ms;
    /* When it got its arrival number, perhaps in an earlier attempt. This is only for display, and
     * not replicated: a snapshot resets it to `queued_ms`. */
    uint64_t arrived_ms;
    uint32_t wait_ms; /* requested wait timeout; 0 if queued at feature level 1 */
    uint32_t name;
    uint16_t length;
    uint16_t limit;
    uint32_t added_in; /* number of the last snapshot that had started when the waiter was added */
    struct lq_pool_use *use; /* its pool, or NULL */
    struct lq_claim claim;
    uint8_t count;               /* how many slots it waits for; 1 if it has no pool */
    struct lq_map_node by_claim; /* in table->claimed_waiters, if the waiter has a claim */
    struct lq_tree_node by_arrival;
};

/* An interned, reference-counted client name, together with the value of an acquire. Keeping the
 * value behind the name's id means that it costs locks and waiters no field of their own. A name
 * has one record for each distinct value that it is used with. */
struct lq_name {
    struct lq_map_node by_text;
    struct lq_usage *usage; /* the record of the name's identity; NULL if the name is empty */
    uint64_t count;         /* references from locks, shared holders and waiters */
    uint64_t digest;        /* hash of the name and value, for the state digest */
    uint32_t number;        /* the id by which locks, holders and waiters refer to the name */
    uint16_t place;         /* index in lq_names.recent, the cache of recently used names */
    uint16_t value_len;
    uint8_t len;    /* 0 only if there is a value */
    uint8_t text[]; /* the name, followed by the value */
};

/* The contents of a struct lq_name. A pointer may be NULL if its length is 0. */
struct lq_name_parts {
    const uint8_t *text, *value;
    uint16_t value_len;
    uint8_t len;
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
    struct lq_name_item *items; /* indexed by name id; id 0 means neither name nor value */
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
    uint64_t n_claimed; /* how many of those waiters have a claim */
};

/* The lists of all keys (lq_item_list.c). */
struct lq_lists {
    struct lq_tree by_age;
    uint64_t last_age; /* only the order of the ages is replicated */
    uint64_t bytes, bytes_in_use;
    uint32_t n_in_use;
};

/* Number of size classes of locks that have a free list. They cover keys of up to 128 bytes. */
#define LQ_LOCK_SIZE_CLASSES 17

struct lq_table {
    uint8_t secret[16];
    struct lq_map locks;    /* struct lq_lock, by key */
    struct lq_map waiters;  /* struct lq_waiter, by submitting node and sequence number */
    struct lq_map by_token; /* struct lq_sharer, by token */
    /* Every struct lq_sharer, keyed by the submitting node and the acquire's sequence number. An
     * in-memory server does not use this map. */
    struct lq_map by_command;
    struct lq_map claimed_sharers, claimed_waiters; /* those with a claim, by lock and claim */
    struct lq_claim_records records;
    struct lq_map pools; /* struct lq_pool_state, by key */
    struct lq_lists lists;
    struct lq_list reservations; /* struct lq_stored_reservation, oldest first */
    uint32_t n_reservations;
    uint64_t pools_digest; /* sum of the hashes of the lists and reservations */
    struct lq_names names;
    /* A lock from one of these may also be freed by lq_free. */
    struct lq_freelist lock_freelists[LQ_LOCK_SIZE_CLASSES];
    struct lq_deadlines leases; /* the lease of every struct lq_grant */
    struct lq_heap contended; /* every wait queue, keyed by the earliest lease expiry of its lock */
    struct lq_list in_order;  /* every struct lq_lock, sorted by lq_lock_token */
    struct lq_list origins;   /* struct lq_origin, sorted by node id */
    struct lq_list admits;    /* the wait queues with a waiter that could be granted the lock now */
    /* Invariant (guarantees, Locks): each grant gets a new token, which is greater than all
     * earlier ones. Check: compare_model, fact_of_acquire, sim_store_believe. */
    uint64_t last_token;
    uint64_t last_arrival; /* the highest arrival number given to a waiter */
    uint64_t time_ms;
    uint64_t state_bytes;
    uint64_t n_ended; /* number of ended shared holders that await removal */
    struct lq_instance instance;
    struct lq_run_records runs;
    struct lq_revocations revocations;
    uint64_t revocations_digest; /* see lq_digest_revocations */
    uint8_t *former_members;     /* owned storage for instance.former_members */
    uint8_t level;
    bool is_in_memory;            /* the table belongs to an in-memory (unreplicated) server */
    struct lq_snapshot *snapshot; /* the snapshot in progress, or NULL */
    uint32_t n_snapshots;         /* number of snapshots started; not replicated */
    uint64_t extra_work;          /* see lq_table_extra_work; not replicated */
    uint64_t digest;              /* sum of the lock and waiter hashes (lq_digest.c) */

    /* The remaining fields serve monitoring, watches and listings, and are not replicated. */
    struct lq_monitor *monitor;      /* not owned; may be NULL */
    struct lq_watched_keys *watched; /* not owned; may be NULL */
    struct lq_searches *searches;    /* NULL until first used (lq_prefix_search.c) */
    struct lq_lister *lister;        /* NULL until first used (lq_listing.c) */
    struct lq_list queues;           /* every struct lq_queue */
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

/* What an acquire asks for. */
struct lq_demand {
    uint64_t pool;   /* the digest, or 0 */
    uint16_t *slots; /* the caller's space for LQ_POOL_COUNT_MAX slots, which admission chooses */
    uint16_t limit;
    uint8_t count; /* 1 if there is no pool */
};

/* The recipient of a grant: either a new acquire or a former waiter. */
struct lq_grantee {
    struct lq_origin_id origin;
    uint64_t seq;
    uint64_t owner;
    struct lq_demand demand;
    uint64_t queued_ms; /* when the recipient began to wait; set only for a former waiter */
    uint32_t name;
    uint16_t length;
    bool has_waited;
    struct lq_claim claim;
};

#endif
