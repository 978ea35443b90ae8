/* The interface between sessions and the lock table: one implementation applies at once
 * (lq_local_backend.h, simple mode), another goes through the replicated log (cluster mode). The hub calls,
 * in each turn: begin, then submit and cancel as needed, then end; after each call it takes the
 * answers that are there. */
#ifndef LQ_BACKEND_H
#define LQ_BACKEND_H

#include "lq_request.h"

#include <stdbool.h>
#include <stdint.h>

enum lq_answer_kind {
    LQ_ANSWER_OPEN,      /* not final: the request waits, and may be cancelled from here on */
    LQ_ANSWER_GRANTED,   /* acquire: `token` */
    LQ_ANSWER_TIMEOUT,   /* acquire with wait 0: definitely not granted */
    LQ_ANSWER_BUSY,      /* acquire: definitely not granted, no room */
    LQ_ANSWER_CANCELLED, /* acquire: definitely not granted, and never will be */
    LQ_ANSWER_WITHDRAWN, /* the same, before any leader saw it: the key may well be free */
    LQ_ANSWER_RELEASED,
    LQ_ANSWER_RENEWED,
    LQ_ANSWER_UNCHANGED, /* X: the lease already ends later */
    LQ_ANSWER_NOT_HELD,
    LQ_ANSWER_FOUND,     /* W: what it asked for is in the request */
    LQ_ANSWER_REFUSED,   /* it was not done and never will be: this node can't decide */
    LQ_ANSWER_TOO_LONG,  /* the same: its lease is out of range */
    LQ_ANSWER_TOO_EARLY, /* the same: quarantine */
    LQ_ANSWER_OVERDUE,   /* not final: the outcome did not become known in time */
    LQ_ANSWER_LOST,      /* the outcome will never be known: it may have happened or not */
};

/* One answer. Every kind but OPEN and OVERDUE is final: the backend no longer holds the request.
 * Clients are not told of OVERDUE and LOST, since no answer is ever invented: the connection is
 * closed instead. A lock that is granted after an OVERDUE is released. */
struct lq_answer {
    struct lq_request *request;
    enum lq_answer_kind kind;
    uint64_t token;
};

struct lq_backend;

struct lq_backend_ops {
    /* Begins a turn at `now_ms` (never less than before): does what is due, before the turn's
     * requests. */
    void (*begin)(struct lq_backend *backend, uint64_t now_ms);

    /* Takes a request that is no cancel; it belongs to the backend until its last answer was
     * taken. */
    void (*submit)(struct lq_backend *backend, struct lq_request *request);

    /* Cancels an open acquire. CANCELLED or WITHDRAWN follows, or GRANTED if the grant came first. */
    void (*cancel)(struct lq_backend *backend, struct lq_request *request);

    /* All requests of the turn were submitted: does a slice of the work that can be put off. */
    void (*end)(struct lq_backend *backend);

    /* Fills the next answer, or returns false. */
    bool (*take)(struct lq_backend *backend, struct lq_answer *ret_answer);

    /* When the next turn is due without any input: a time in ms, 0 for at once, or LQ_NEVER. */
    uint64_t (*deadline)(const struct lq_backend *backend);
};

/* The first field of every backend. */
struct lq_backend {
    const struct lq_backend_ops *ops;
    uint64_t now_ms; /* of the present turn; the hub sets it, since it may cancel before `begin` */
    uint8_t
        level; /* the active one (lq_feature_level.h): what requests can be taken; `begin` may raise it */
    bool is_ready;     /* whether requests can be decided through it; `begin` may change that */
    uint64_t instance; /* the cluster's instance id, 0: none or not known yet; `begin` may set it */
};

#endif
