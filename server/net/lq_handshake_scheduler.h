/* Decides which TLS handshake a port starts next, and which one it evicts (no I/O, no clock).
 *
 *   SILENT --> QUEUED or LATE --> STARTED --> ANSWERED
 *
 * Only the last two stages have a TLS session, and at most LQ_ACTIVE_HANDSHAKES_MAX connections are
 * in them. A busy process that opens many connections at once stalls its answered handshakes just
 * like a flood does. The queue therefore waits for these handshakes instead of evicting them, and
 * leaves a reserve of sessions unused. The reserve is for:
 *
 * - Addresses that have few answered handshakes.
 * - Late connections, which arrived after their address had stalled for a grace period, or during a
 *   flood. A stalled process opens no connections, so these belong to another process.
 * - The newest few connections of a stalled address, which may have arrived just after its burst.
 *
 * Only the first two kinds can evict an answered handshake, and only once the reserve is used up.
 * Any queued connection can evict a handshake whose ClientHello is still incomplete.
 *
 * Addresses take turns, and each starts its oldest connection. That keeps the longest wait of a burst
 * short. But under lasting overload, every handshake would start just before its client gives up. So
 * once the wait has proved too long for a client, the port sheds load until its queue is empty:
 *
 * - Each address starts its newest connection.
 * - An address that joins the queue has the next turn, unless it has just had one.
 * - A full port evicts queued connections, because the kernel's backlog yields the oldest first.
 *
 * lq_limits.h has the size of each share. Unfinished handshakes take at most 30 MB per port, plus the
 * kernel's socket buffers. */
#ifndef LQ_HANDSHAKE_SCHEDULER_H
#define LQ_HANDSHAKE_SCHEDULER_H

#include "lq_eviction.h"

enum lq_handshake_stage {
    LQ_STAGE_SILENT,   /* the client has sent nothing */
    LQ_STAGE_QUEUED,   /* the connection waits for a TLS session */
    LQ_STAGE_LATE,     /* like QUEUED, but the connection may use the reserve */
    LQ_STAGE_STARTED,  /* the server waits for the rest of the ClientHello */
    LQ_STAGE_ANSWERED, /* the server has responded to the ClientHello */
};

#define LQ_STAGES 5

/* The scheduler's state for one connection, embedded in that connection. */
struct lq_scheduled {
    enum lq_handshake_stage stage;
    struct lq_evictable in_all, in_stage;
    bool jumped_queue; /* it was started as the newest connection of a stalled address */
};

/* A port is busy once its queue has not been empty for this long. Only a busy port sheds load. An
 * address can pass the others once in this time. It is below the 1 s timeout of health probes. */
#define LQ_HANDSHAKE_BUSY_MS 500

/* The size of the cache of addresses' latest turns: about the turns in LQ_HANDSHAKE_BUSY_MS. */
#define LQ_HANDSHAKE_TURNS 256

struct lq_handshake_turn {
    uint64_t address_hash, at_ms;
};

struct lq_handshake_scheduler {
    struct lq_eviction_set all; /* decides the grace periods */
    struct lq_eviction_set stages[LQ_STAGES];
    size_t n_jumped;   /* the number of connections with `jumped_queue` */
    bool started_late; /* the latest handshake came from stage LATE; the two queues alternate */
    bool is_shedding;
    uint64_t queue_since_ms; /* since when the queue has not been empty, or LQ_NEVER */
    uint64_t full_until_ms;  /* until then, the queue may continue in the kernel's backlog */
    uint64_t latest_wait_ms; /* how long the latest handshake waited for its start */
    struct lq_handshake_turn turns[LQ_HANDSHAKE_TURNS];
};

struct lq_handshake_load {
    uint64_t busy_ms; /* how long the queue has not been empty */
    size_t n_queued, n_active;
    /* the address with the most connections, or ""; valid until the scheduler changes */
    const char *largest_address;
};

/* What the caller must do next. The pointers may be NULL. */
struct lq_schedule {
    struct lq_scheduled *evict; /* a connection to close, which has left the scheduler */
    struct lq_scheduled *start; /* a handshake to start, which is now in stage STARTED */
    uint64_t again_ms;          /* when to ask again if nothing else happens, or LQ_NEVER */
};

/* Initializes a scheduler, which must not be moved afterward. `seed` keys the hash of addresses. */
void lq_handshake_scheduler_init(struct lq_handshake_scheduler *scheduler, uint64_t seed);

/* Frees the scheduler's memory. Remaining connections must not be removed later. */
void lq_handshake_scheduler_done(struct lq_handshake_scheduler *scheduler);

/* Adds a zeroed `conn` in stage SILENT. `arrived_ms` is when its TCP connection was established. */
void lq_handshake_scheduler_add(struct lq_handshake_scheduler *scheduler, struct lq_scheduled *conn,
                                const char *address, uint64_t arrived_ms);

/* Queues a silent connection whose first TLS byte has arrived. */
void lq_handshake_scheduler_enqueue(struct lq_handshake_scheduler *scheduler,
                                    struct lq_scheduled *conn);

static inline bool lq_handshake_scheduler_is_queued(const struct lq_scheduled *conn)
{
    return conn->stage == LQ_STAGE_QUEUED || conn->stage == LQ_STAGE_LATE;
}

/* Records that the server has responded to the ClientHello. The first call for a connection
 * restarts its grace period, so an incomplete ClientHello gains no time. */
void lq_handshake_scheduler_answered(struct lq_handshake_scheduler *scheduler,
                                     struct lq_scheduled *conn, uint64_t now_ms);

/* These functions remove a connection, and do nothing if it was already removed.
 * lq_handshake_scheduler_authenticated also gives credit to the connection's address (lq_eviction.h). */
void lq_handshake_scheduler_remove(struct lq_handshake_scheduler *scheduler,
                                   struct lq_scheduled *conn);
void lq_handshake_scheduler_authenticated(struct lq_handshake_scheduler *scheduler,
                                          struct lq_scheduled *conn);

/* Removes a connection that its client closed, or that timed out, while it was queued. */
void lq_handshake_scheduler_abandoned(struct lq_handshake_scheduler *scheduler,
                                      struct lq_scheduled *conn, uint64_t now_ms);

struct lq_handshake_load lq_handshake_scheduler_load(const struct lq_handshake_scheduler *scheduler,
                                                     uint64_t now_ms);

/* Chooses at most one handshake to start, and at most one to evict for it. */
struct lq_schedule lq_handshake_scheduler_next(struct lq_handshake_scheduler *scheduler,
                                               uint64_t now_ms);

/* Chooses at most one connection to evict because the port is full. A queued connection is waiting
 * for the server, so it is evicted only while other clients stall their handshakes, or while the
 * port sheds load. */
struct lq_schedule lq_handshake_scheduler_make_room(struct lq_handshake_scheduler *scheduler,
                                                    uint64_t now_ms);

#endif
