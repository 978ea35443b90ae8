/* The lock table: the deterministic heart. Commands and their time go in, outcomes come out; there
 * is no clock, no configuration, no failure. Simple mode feeds it directly, cluster mode from the
 * committed log, so that equal commands at equal times lead to equal states wherever they are
 * applied.
 *
 * State: the registered keys, each with its holder's grant and a FIFO of waiters; the last token;
 * the table's time; for each node the highest origin it opened. Everything else (hash maps, heaps)
 * is derived and not compared.
 *
 * Rules: docs/protocol.md, sections Acquire, Release, Expiry, Renew, Cancel. Times are ms of table
 * time. */
#ifndef LQ_TABLE_H
#define LQ_TABLE_H

#include "lq_command.h"
#include "lq_feature_level.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* ---- What a unit of state weighs against the cap in bytes: what it takes at most, with its share
 * of maps and heaps and, for a waiter, with the request that waits at its origin and has a copy of
 * the key. Part of the state machine: replicas must agree on it. */
#define LQ_LOCK_BYTES   160 /* and the bytes of its key */
#define LQ_SHARER_BYTES 480 /* a holder whose limit is above 1, beside its lock */
#define LQ_WAITER_BYTES 480 /* and twice the bytes of its key */
#define LQ_NAME_BYTES   96  /* and its own bytes; once for all who carry it */

static inline uint64_t lq_waiter_bytes(size_t key_len)
{
    return LQ_WAITER_BYTES + 2 * (uint64_t)key_len;
}

/* ---- How many waiters are let in at a time, so that a turn stays short although 10,000 readers may
 * wait behind a writer: those who come with the command that makes room for them, and those with each
 * ADMIT after it. Part of the state machine. */
#define LQ_ADMIT_WITH 8
#define LQ_ADMIT_MAX  256

enum lq_outcome_kind {
    LQ_OUTCOME_GRANTED = 1,   /* ACQUIRE, now or after having been queued: `token` */
    LQ_OUTCOME_QUEUED = 2,    /* ACQUIRE: GRANTED follows, or CANCELLED, or its origin is closed */
    LQ_OUTCOME_TIMEOUT = 3,   /* ACQUIRE with wait 0: held by another */
    LQ_OUTCOME_BUSY = 4,      /* ACQUIRE: a cap */
    LQ_OUTCOME_RELEASED = 5,  /* RELEASE, FORCE_RELEASE */
    LQ_OUTCOME_NOT_HELD = 6,  /* RELEASE, RENEW, FORCE_RELEASE */
    LQ_OUTCOME_RENEWED = 7,   /* RENEW, EXTEND_ONLY */
    LQ_OUTCOME_CANCELLED = 8, /* for the cancelled ACQUIRE: it left the queue */
    LQ_OUTCOME_NOT_QUEUED =
        9, /* CANCEL: nothing to take back; the acquire had its outcome before */
    LQ_OUTCOME_SKIPPED =
        10, /* a seq that is not last + 1, or an origin that is not open: no effect */
    LQ_OUTCOME_OPENED = 11,  /* ORIGIN_OPEN: it is open now */
    LQ_OUTCOME_REFUSED = 12, /* ORIGIN_OPEN of a closed or lower incarnation */
    LQ_OUTCOME_CLOSED = 13,  /* ORIGIN_CLOSE: it is not open (any more) */
    LQ_OUTCOME_EXPIRED = 14, /* EXPIRE: all grants of its key that were due have ended */
    LQ_OUTCOME_STALE =
        15, /* EXPIRE: no effect. The named lease is not over; from level 3, none of its key is */
    LQ_OUTCOME_LOOKED = 16,   /* LOOK: ask lq_table_holder now, before the next command */
    LQ_OUTCOME_TOO_LONG = 17, /* ACQUIRE, RENEW: the lease is above the cap; no effect */
    LQ_OUTCOME_ADMITTED = 18, /* ADMIT: GRANTED follows, for each waiter that was let in */
    LQ_OUTCOME_UNCHANGED =
        19, /* EXTEND_ONLY: the lease already ends later; fields as for RENEWED */
    LQ_OUTCOME_QUARANTINED =
        20, /* ACQUIRE (also a queued one), RENEW, EXTEND_ONLY, LOOK: not done */
};

/* What a command did, to itself and to others: addressed to the command (origin, seq) that it
 * answers. */
struct lq_outcome {
    uint8_t kind;      /* enum lq_outcome_kind */
    uint32_t lease_ms; /* GRANTED, RENEWED: what it became */
    struct lq_origin_id origin;
    uint64_t seq;
    uint64_t token;    /* GRANTED, RENEWED */
    uint64_t stamp_ms; /* GRANTED, RENEWED: table time from which the lease counts */
};

/* A list of outcomes that grows as needed; the caller empties it by setting `count` to 0. */
struct lq_outcomes {
    struct lq_outcome *items;
    size_t count, cap;
};

void lq_outcomes_init(struct lq_outcomes *outcomes);
void lq_outcomes_done(struct lq_outcomes *outcomes);

struct lq_table;

/* Makes an empty table. `secret` keys the hash of client-chosen keys; it is not part of the state
 * and may differ from replica to replica. `first_token` is the first one that will be given; at
 * least 1. */
struct lq_table *lq_table_new(const uint8_t secret[16], uint64_t first_token);

/* The same for simple mode, where nobody compares or copies the state: the digest is not kept up
 * but computed when it is asked for, and no snapshot can be taken. Each EXPIRE ends one grant, since who
 * feeds the table can ask for the next at once. Everything else is alike, at less cost. */
struct lq_table *lq_table_new_alone(const uint8_t secret[16], uint64_t first_token);

/* NULL is fine. */
void lq_table_free(struct lq_table *table);

/* Frees at most `budget` locks of a table that is no longer needed, with their waiters. Once none
 * is left, frees the table as well and returns true, as it does for NULL. Between the calls the
 * table must not be used. */
bool lq_table_free_part(struct lq_table *table, uint64_t budget);

/* Applies one command and appends its outcomes, those of others (GRANTED to a waiter) after its
 * own, except that a CANCEL that took effect has the CANCELLED of its target instead. The command must
 * be well formed: that is checked when it is decoded, and is a bug here. */
void lq_table_apply(struct lq_table *table, const struct lq_command *command,
                    const struct lq_stamp *stamp, struct lq_outcomes *outcomes);

/* ---- Many commands in a row: those of an entry of the log. With a large table each command waits
 * for memory several times. If the next ones are known ahead, these waits overlap. */

/* Commands that are looked ahead at a time. */
#define LQ_AHEAD_MAX 32

struct lq_prefetch {
    struct lq_command commands[LQ_AHEAD_MAX]; /* the caller's */
    uint64_t key_hashes[LQ_AHEAD_MAX];
    size_t n; /* the caller's */
};

/* Fetches what the commands, which are well formed, will need; changes nothing. */
void lq_table_look_ahead(const struct lq_table *table, struct lq_prefetch *batch);

/* Applies the command at `i`, as lq_table_apply does. */
void lq_table_apply_ahead(struct lq_table *table, const struct lq_prefetch *batch, size_t i,
                          const struct lq_stamp *stamp, struct lq_outcomes *outcomes);

/* ---- Reading. */

/* Which deadlines: those of all locks, or only of those that somebody waits for. Simple mode hands
 * the latter on in time and sweeps the others; cluster mode expires all in time. */
enum lq_which {
    LQ_WHICH_ALL,
    LQ_WHICH_CONTENDED,
};

/* The earliest deadline among those, or LQ_NEVER. */
uint64_t lq_table_next_deadline(const struct lq_table *table, enum lq_which which);

/* Fills `ret_expire` with the EXPIRE of the lock among those whose lease ends first, if it has
 * ended at `time_ms`; else returns false. Its key stays valid until the next apply. */
bool lq_table_due(const struct lq_table *table, enum lq_which which, uint64_t time_ms,
                  struct lq_command *ret_expire);

/* The same for one key. That EXPIRE ends all of its grants that are due; if the table is alone, there may
 * be more. */
bool lq_table_key_due(const struct lq_table *table, const uint8_t *key, size_t key_len,
                      uint64_t time_ms, struct lq_command *ret_expire);

/* Holders of one key whose lease has ended, the earliest first. */
#define LQ_EXPIRED_LISTED 16

struct lq_expired {
    uint64_t tokens[LQ_EXPIRED_LISTED];
    size_t n;
    bool has_more; /* than are listed */
};

/* Lists those whose lease has ended at `time_ms`. The cost does not depend on how many there are. */
void lq_table_key_expired(const struct lq_table *table, const uint8_t *key, size_t key_len,
                          uint64_t time_ms, struct lq_expired *ret_expired);

/* Calls `visit` with the EXPIREs of locks whose lease has ended at `time_ms`, at most `max` of
 * them, and returns for how many; changes nothing. The order is a function of the state; when there
 * are more than `max`, leases of every length have their share. A key stays valid until the next
 * apply, which `visit` must not call. */
size_t lq_table_due_all(const struct lq_table *table, uint64_t time_ms, size_t max,
                        void (*visit)(void *context, const struct lq_command *expire),
                        void *context);

/* Who holds a key: what LOOK asks for, to be read right after it was applied. */
struct lq_holder {
    uint16_t n_holders; /* 0: the key is free, and nothing else counts but `n_waiters` */
    uint16_t limit;     /* the smallest of theirs: there may be no more */
    uint32_t n_waiters;
    uint64_t token;
    uint64_t granted_ms; /* table time; LQ_NEVER: unknown, it was granted at level 1 */
    uint64_t end_ms;     /* of the lease */
    uint32_t lease_ms;
    uint32_t node; /* through which it asked */
    uint16_t own_limit;
    uint8_t name_len;
    const uint8_t *name; /* the table's, valid until the next apply; NULL: unknown */
};

/* Fills the holder at `index`, the longest-standing first. False: there are not so many, and only the
 * three counts are filled. */
bool lq_table_holder(const struct lq_table *table, const uint8_t *key, size_t key_len, size_t index,
                     struct lq_holder *ret_holder);

/* The same for the holder with this token; false: there is none, and nothing is filled. */
bool lq_table_grant(const struct lq_table *table, const uint8_t *key, size_t key_len,
                    uint64_t token, struct lq_holder *ret_holder);

/* Who waits for a key. */
struct lq_waiting {
    uint64_t queued_ms; /* table time; LQ_NEVER: unknown as its wait, it came at level 1 */
    uint32_t wait_ms, lease_ms;
    uint32_t node;
    uint16_t limit;
    uint8_t name_len;
    const uint8_t *name; /* as a holder's */
};

/* At most `max` of a list, without the first `offset`, which are walked. */
struct lq_range {
    size_t offset, max;
};

/* Fill in that part of the holders, or of the queue, and return how many these are. */
size_t lq_table_holders(const struct lq_table *table, const uint8_t *key, size_t key_len,
                        struct lq_range range, struct lq_holder *ret_holders);
size_t lq_table_waiters(const struct lq_table *table, const uint8_t *key, size_t key_len,
                        struct lq_range range, struct lq_waiting *ret_waiters);

/* What this table, and every other with its secret, finds a key by. */
uint64_t lq_key_hash(const struct lq_table *table, const uint8_t *key, size_t key_len);

/* One command lets in a limited number of waiters. Fills `ret_admit` with the ADMIT of a key that has
 * room for more, or returns false. Its key stays valid until the next apply. */
bool lq_table_admit(const struct lq_table *table, struct lq_command *ret_admit);

/* Calls `visit` with the ADMITs of several such keys, which together let in hardly more waiters than one
 * ADMIT may; returns for how many. Changes nothing. */
size_t lq_table_admit_all(const struct lq_table *table,
                          void (*visit)(void *context, const struct lq_command *admit),
                          void *context);

/* Sizes. */
struct lq_table_counts {
    uint64_t keys;
    uint64_t waiters;
    uint64_t state_bytes;
    uint64_t last_token;
    uint64_t time_ms;
    uint64_t sharers; /* holders whose limit is above 1 */
};
struct lq_table_counts lq_table_counts(const struct lq_table *table);

/* The origin that a node has: the highest incarnation it ever opened. */
struct lq_origin_state {
    struct lq_origin_id id;
    bool is_open;
    uint64_t last_seq; /* of the last command applied */
    uint64_t n_waiters;
};

/* Fills the origin of a node, or returns false when it never opened one. */
bool lq_table_origin(const struct lq_table *table, uint32_t node, struct lq_origin_state *ret);

/* The origin of the lowest node above `after`, or false: goes through all of them. */
bool lq_table_next_origin(const struct lq_table *table, uint32_t after,
                          struct lq_origin_state *ret);

/* Fills the origins, by ascending node, of the first `max` nodes at most; returns how many. */
size_t lq_table_origins(const struct lq_table *table, struct lq_origin_state *ret, size_t max);

/* What became of an ACQUIRE whose outcomes were not seen, because a snapshot took their place. */
enum lq_fate {
    LQ_ACQUIRE_WAITING, /* it is queued */
    LQ_FATE_HOLDING,    /* the key is held by its grant */
    LQ_FATE_GONE,       /* neither: not applied, or refused, cancelled, or its grant ended */
};

/* The fate of the acquire (origin, seq) of a key. HOLDING: also fills the outcome GRANTED that it
 * has now, whose stamp is that of its latest renewal, if it was renewed. */
enum lq_fate lq_table_fate(const struct lq_table *table, struct lq_origin_id origin, uint64_t seq,
                           const uint8_t *key, size_t key_len, struct lq_outcome *ret);

/* ---- Levels, see lq_feature_level.h. A new table is of level 1, one that is alone of the highest. */

uint8_t lq_table_level(const struct lq_table *table);

/* Raises the level, which is not below the present one, and the last token to the entry's, if that is
 * higher. The first entry of level 3 also sets the instance's state. */
void lq_table_raise(struct lq_table *table, const struct lq_level_entry *entry);

/* ---- The cluster instance: state that level 3 adds. All of it is 0 at lower levels. */

/* A restarted quarantine counts from this long after the other instance answered: it may have gone
 * on granting until the next probe. Part of the state machine. */
#define LQ_QUARANTINE_RESTART_MS 5000

struct lq_instance {
    uint64_t id;
    uint64_t max_lease_ms;        /* of the latest entry; 0: no cap is known */
    uint64_t quarantine_ms;       /* length of the quarantine; kept after its end, for a restart */
    uint64_t quarantine_since_ms; /* table time from which it counts */
    bool is_quarantined;          /* only releases succeed, and all queues are empty */
    bool is_restored;             /* from a backup or a survivor; cleared by FORCE_END */
    bool is_drill;                /* restored, but it does not probe for other instances */
    uint16_t former_len;
    const uint8_t *former_members; /* of the cluster that this one was restored from, encoded
                                      (lq_members.h); NULL: none */
};

enum { LQ_INSTANCE_QUARANTINED = 1, LQ_INSTANCE_RESTORED = 2, LQ_INSTANCE_DRILL = 4 };

/* Its booleans, as snapshots and digests have them. */
uint8_t lq_instance_flags(const struct lq_instance *instance);

static inline bool lq_instance_is_probing(const struct lq_instance *instance)
{
    return instance->is_restored && !instance->is_drill;
}

/* Valid until the next change of the table. */
const struct lq_instance *lq_table_instance(const struct lq_table *table);

/* Replaces that state, copying `former_members`. For restores: it is not a command. */
void lq_table_set_instance(struct lq_table *table, const struct lq_instance *instance);

/* Records the leader's max_lease from the header of an entry. Does nothing below level 3, nor for 0: an
 * entry that was made at level 1 may follow the raise. */
void lq_table_record_max_lease(struct lq_table *table, uint64_t max_lease_ms);

/* The longest lease of any holder or waiter, 0 if there is none. Walks all waiters. */
uint32_t lq_table_longest_lease_ms(const struct lq_table *table);

/* ---- Another life, for forced recovery and restored backups. */

/* Closes all origins, whose waiters leave the queues, and raises the last token by `token_raise`, or
 * to `token_floor` if that is higher, so that no token is given again that the previous life may have
 * given after this state. Locks stay held and their leases run on. Not a command: to be done to the
 * same state on all replicas, or to the one that others copy. */
void lq_table_reborn(struct lq_table *table, uint64_t token_raise, uint64_t token_floor);

/* After lq_table_reborn, for a new cluster: frees all node ids for reuse, except that of `first`, which
 * remains as a closed origin (a table without any has never served). Locks stay held, but no longer
 * belong to a command, since a node that reuses an id repeats its predecessor's incarnations. */
void lq_table_forget_origins(struct lq_table *table, struct lq_origin_id first);

/* ---- Comparing. */

/* A 64-bit digest of the state: equal states have equal digests on all machines. Kept up with each
 * change; this call is cheap. */
uint64_t lq_table_digest(const struct lq_table *table);

/* The same, computed from the whole state: slow, to be compared with lq_table_digest. */
uint64_t lq_table_digest_recomputed(const struct lq_table *table);

#endif
