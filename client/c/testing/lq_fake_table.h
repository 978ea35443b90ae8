/* The lock table of the test double, which executes request frames. It does no I/O. It keeps all
 * entries in one list, because tests use few locks. The server's own table is not used, so that the
 * client library can be built without the server's dependencies. */
#ifndef LQ_FAKE_TABLE_H
#define LQ_FAKE_TABLE_H

#include "lq_fake_records.h"
#include "lq_fake_watches.h"
#include "lq_frame.h"
#include "lq_limits.h"
#include "lq_list.h"

/* Events wait while a session has this many unsent bytes, so that a slow reader skips states. */
#define LQ_FAKE_BACKLOG_MAX 65536

/* A client's connection, as far as the table is concerned. */
struct lq_fake_session {
    char name[LQ_NAME_MAX + 1];
    uint8_t *out; /* the unsent responses; the session's owner frees them */
    size_t out_len, out_cap;
    uint64_t heard_ms; /* when its latest request arrived */
};

/* A holder or a waiter. */
struct lq_fake_entry {
    struct lq_list link;
    struct lq_fake_session *session; /* where a waiter's response goes; NULL for a holder */
    uint64_t owner, token;           /* `token` is 0 for a waiter */
    uint64_t granted_ms, ends_ms;    /* `ends_ms` is the end of the lease or of the wait */
    uint64_t arrival;                /* orders the waiters; from 1 */
    struct lq_claim claim;
    bool is_renewed;                   /* its claim can no longer end it */
    uint64_t pool;                     /* the digest, or 0 */
    uint8_t op;                        /* of its request */
    uint8_t count;                     /* 0 without a pool */
    uint16_t slots[LQ_POOL_COUNT_MAX]; /* valid for a holder */
    uint32_t lease_ms;
    uint16_t limit, key_len, value_len;
    char name[LQ_NAME_MAX + 1];
    uint8_t value[LQ_VALUE_MAX];
    uint8_t key[];
};

struct lq_fake_table {
    struct lq_list entries; /* for each key, its holders by age, and then its queue */
    struct lq_list lists;   /* of the keys' pools (lq_fake_pool.h) */
    struct lq_fake_watches watches;
    struct lq_fake_records records;
    uint64_t now_ms, last_token, last_arrival;
};

/* The state of one key. */
struct lq_fake_lock {
    size_t n_holders, n_waiters;
    uint16_t limit; /* the smallest limit among the holders */
};

/* `instance` must not be 0. */
void lq_fake_table_init(struct lq_fake_table *table, uint64_t instance);
void lq_fake_table_done(struct lq_fake_table *table);

/* Advances the time, and ends the leases and waits that have expired or are silent. Returns when the
 * next one ends, or LQ_NEVER. */
uint64_t lq_fake_table_advance(struct lq_fake_table *table, uint64_t now_ms);

/* Executes a request. Its response is appended to the session's output, now or later. */
void lq_fake_table_execute(struct lq_fake_table *table, struct lq_fake_session *session,
                           const struct lq_frame *request);

/* Executes an acquire whose lease is allowed. */
void lq_fake_table_acquire(struct lq_fake_table *table, struct lq_fake_session *session,
                           const struct lq_frame *request);

/* Executes an ABANDON, without responding to it. */
void lq_fake_table_abandon(struct lq_fake_table *table, const struct lq_frame *request);

/* Appends the events that are due to their sessions' output. */
void lq_fake_table_notify(struct lq_fake_table *table);

/* Removes the waiters and watches of a session that has ended. Claims keep their positions. */
void lq_fake_table_forget(struct lq_fake_table *table, const struct lq_fake_session *session);

/* Removes a holder or waiter, and grants the lock to the waiters that can now have it. */
void lq_fake_table_remove(struct lq_fake_table *table, struct lq_fake_entry *entry);

/* These functions look at the key of `request`. The second returns the key's entry at `index`, or
 * NULL. */
struct lq_fake_lock lq_fake_table_lock(const struct lq_fake_table *table,
                                       const struct lq_frame *request);
struct lq_fake_entry *lq_fake_table_entry(const struct lq_fake_table *table,
                                          const struct lq_frame *request, size_t index);

bool lq_fake_entry_has_key(const struct lq_fake_entry *entry, const struct lq_frame *request);

/* The fake's own acquires, for its controls and faults, have these opcodes but no claim. */
static inline bool lq_fake_is_acquire(const struct lq_frame *request)
{
    return request->op == LQ_OP_CLAIM || request->op == LQ_OP_POOL;
}

/* Appends a response to a session's output. */
void lq_fake_session_send(struct lq_fake_session *session, const struct lq_frame *response);

/* Sends a response that has the fields of `request`. */
void lq_fake_session_respond(struct lq_fake_session *session, const struct lq_frame *request,
                             enum lq_op op);

/* Responds that `request` had no effect. */
void lq_fake_session_refuse(struct lq_fake_session *session, const struct lq_frame *request,
                            enum lq_wire_reason reason);

#endif
