/* The interface between client sessions and the lock table. There are two implementations: one
 * applies requests immediately (lq_in_memory_backend.h, in-memory mode), the other goes through the
 * Raft log (cluster mode). In each event loop iteration the hub calls `begin`, then `submit` and
 * `cancel` as needed, then `end`. After each call it collects the available results with `take`. */
#ifndef LQ_BACKEND_H
#define LQ_BACKEND_H

#include "lq_request.h"

#include <stdbool.h>
#include <stdint.h>

enum lq_answer_kind {
    /* Not final: the acquire is waiting and can now be canceled. If it is not in its key's queue yet,
     * it gets this answer again when it enters. */
    LQ_ANSWER_OPEN,
    LQ_ANSWER_GRANTED,   /* acquire: granted, with `token` */
    LQ_ANSWER_TIMEOUT,   /* acquire without a wait: definitely not granted */
    LQ_ANSWER_BUSY,      /* acquire: definitely not granted, for the reason in `cause` */
    LQ_ANSWER_CANCELLED, /* acquire: definitely not granted, and never will be */
    /* Like CANCELLED, but the acquire never reached the lock table, because this node was not
     * ready. It is therefore unknown whether the key is held. */
    LQ_ANSWER_WITHDRAWN,
    LQ_ANSWER_SUPERSEDED, /* acquire: not granted, because its claim has moved past it */
    LQ_ANSWER_ABANDONED,
    LQ_ANSWER_RESERVATION, /* an operator's change of a reservation was applied; see `cause` */
    LQ_ANSWER_RELEASED,
    LQ_ANSWER_RENEWED,
    LQ_ANSWER_UNCHANGED, /* EXTEND_ONLY: the lease already expires later than requested */
    LQ_ANSWER_NOT_HELD,
    LQ_ANSWER_FOUND,    /* holder query (WHO): the result is in `request->found` */
    LQ_ANSWER_REFUSED,  /* not executed and never will be: this node is not ready */
    LQ_ANSWER_TOO_LONG, /* like REFUSED, because the lease is out of range */
    /* not executed: locks from before a restore may still be held */
    LQ_ANSWER_QUARANTINED,
    LQ_ANSWER_OVERDUE, /* not final: the backend timed out waiting for the outcome */
    LQ_ANSWER_LOST,    /* it will never be known whether the request took effect */
};

/* The backend's result for a request. Most kinds are final: the backend no longer holds the
 * request. Only after LQ_ANSWER_OPEN or LQ_ANSWER_OVERDUE does another answer follow.
 *
 * LQ_ANSWER_OVERDUE and LQ_ANSWER_LOST mean that the outcome is unknown. The server never guesses
 * an outcome, so it closes the connection instead of responding. If an overdue acquire is granted
 * later, the server releases the lock. */
struct lq_answer {
    struct lq_request *request;
    enum lq_answer_kind kind;
    union {
        uint64_t token;
        /* BUSY: an enum lq_wire_reason; 0 if unknown. RESERVATION: an enum
         * lq_reservation_result. */
        uint64_t cause;
    };
};

/* This server's copy of the lock table, as of the end of a log entry or in-memory command. */
struct lq_applied {
    struct lq_table *table; /* replaced when a node installs a snapshot */
    uint64_t instance;      /* identifies the history in which `revision` is a position */
    uint64_t revision;      /* increases whenever the table changes */
};

struct lq_backend;

struct lq_backend_ops {
    /* Starts an event loop iteration at `now_ms`, which never decreases. Runs the work that is due
     * before any request is submitted. */
    void (*begin)(struct lq_backend *backend, uint64_t now_ms);

    /* Returns how many more requests the backend can take without building up a queue. A negative
     * result says by how many it is over that limit. The limit is soft (lq_scheduler.h). If the
     * result grows without any input, `deadline` must say when. */
    int64_t (*room)(const struct lq_backend *backend);

    /* Submits any request other than a cancel. The backend owns the request until its final answer
     * has been taken. */
    void (*submit)(struct lq_backend *backend, struct lq_request *request);

    /* Cancels a waiting acquire. The answer is CANCELLED or WITHDRAWN, unless another outcome won
     * the race. */
    void (*cancel)(struct lq_backend *backend, struct lq_request *request);

    /* Returns true if a waiting acquire is known to be in its key's queue, and not the last in it. */
    bool (*has_waiter_behind)(struct lq_backend *backend, const struct lq_request *request);

    /* Ends the event loop iteration, and runs one batch of background work. Called after all of the
     * iteration's requests were submitted. */
    void (*end)(struct lq_backend *backend);

    /* Stores the next answer in `ret_answer`, or returns false if there is none. */
    bool (*take)(struct lq_backend *backend, struct lq_answer *ret_answer);

    /* Returns the time in ms at which the backend must run again even if no input arrives. 0 means
     * immediately, and LQ_NEVER means that nothing is scheduled. */
    uint64_t (*deadline)(const struct lq_backend *backend);

    /* Returns the state from which watches are served. May be called at any time. */
    struct lq_applied (*applied)(const struct lq_backend *backend);
};

/* The base struct, embedded as the first field of every backend. */
struct lq_backend {
    const struct lq_backend_ops *ops;
    /* Time of the current event loop iteration. The hub sets this field directly, because it may
     * call `cancel` before `begin`. */
    uint64_t now_ms;
    /* The active feature level (lq_feature_level.h), which determines the supported requests. A
     * call to `begin` may increase this value. */
    uint8_t level;
    uint32_t batch_max; /* the most requests that the hub submits in one event loop iteration */
    uint64_t commit_ms; /* how long a submitted request has recently taken to be applied */
    uint64_t extra_ms;  /* see lq_hub_extra_ms */
    bool is_ready;      /* whether requests can be committed; `begin` may change this */
    uint64_t instance;  /* cluster instance ID, or 0 if none or unknown; `begin` may set it */
    /* An empty node wants its clients to reveal whether they hold locks of an earlier cluster
     * (lq_cluster_creation.h). `begin` may change this. */
    bool is_soliciting;
    bool has_seen_holder; /* set by the hub for each release or renewal; the backend clears it */
};

#endif
