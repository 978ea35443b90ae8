/* One request of a client on its way through a node: made by the session when its frame was
 * decoded, handed to the backend, and freed by the hub when its answer came. Each field belongs to
 * one of the two. */
#ifndef LQ_REQUEST_H
#define LQ_REQUEST_H

#include "lq_caller.h"
#include "lq_command.h"
#include "lq_deadlines.h"
#include "lq_force_release.h"
#include "lq_frame.h"
#include "lq_list.h"
#include "lq_map.h"

#include <stdbool.h>
#include <stdint.h>

struct lq_session;
struct lq_table;

/* What W is told. */
struct lq_found {
    uint16_t n_holders, limit;
    uint32_t n_waiters;
    uint32_t left_ms;
    uint64_t held_ms; /* or LQ_HELD_UNKNOWN */
    uint8_t name_len;
    uint8_t name[];
};

struct lq_request {
    /* ---- From the frame; nobody changes it, except that an undeliverable grant turns into its own
     * release. */
    uint8_t op;       /* enum lq_op: A, R, K, C or W, for S, L and X the one of their kind */
    uint8_t asked_op; /* the op of its frame */
    bool is_unfit;    /* an L or X whose lease is out of range: it only waits for its refusal */
    uint16_t key_len;
    uint16_t limit;
    uint16_t index; /* W */
    uint32_t wait_ms;
    uint32_t lease_ms;
    uint64_t owner;
    uint64_t token;

    /* ---- The hub's. */
    bool is_open;                   /* an acquire that waits and may be cancelled: in by_owner */
    bool is_cancelled;              /* its cancel is under way */
    bool is_silent;                 /* if that succeeds, its session says E instead of T */
    uint8_t dismissal;              /* if that succeeds, the reason of its F; NONE: it is told T */
    struct lq_session *session;     /* NULL: nobody is told the answer */
    struct lq_caller *caller;       /* who asks; NULL: unknown, or the log can't hold it */
    struct lq_force_release *force; /* a release by force; else NULL */
    uint64_t asked_ms;              /* when it was handed to the backend */
    struct lq_list in_session; /* the session's open or cancelling requests; or the hub's orphans */
    struct lq_list in_fresh;   /* decoded, not yet handed to the backend */
    union {
        struct lq_map_node by_owner; /* open acquires, for C; the first of several equal ones */
        struct lq_map_node by_token; /* the backend's: numbered renewals */
    };
    struct lq_list same_owner; /* open acquires of the same session, owner and key, oldest first */
    struct lq_deadline wait; /* open acquires: until their wait ends or their cancel is under way */

    /* ---- The backend's. */
    struct lq_map_node by_seq; /* numbered, and waiting for its outcome */
    struct lq_list in_held;    /* held back, not numbered yet */
    struct lq_list in_timer;   /* by the time at which its patience ends */
    uint64_t patience_ms;      /* that time */
    uint64_t seq;
    uint8_t backend_state;  /* an enum of the backend */
    bool was_queued;        /* an acquire: it had to wait behind others */
    bool is_overdue;        /* its session was told that the outcome is unknown */
    bool is_followed;       /* a renewal: its session sent more about the same token after it */
    struct lq_found *found; /* W, with its answer; freed with the request */

    uint8_t key[];
};

static inline bool lq_op_renews_in_ms(uint8_t op)
{
    return op == LQ_OP_EXTEND || op == LQ_OP_EXTEND_ONLY;
}

/* Whether a frame with that op is a release or a renewal. */
static inline bool lq_op_is_change(uint8_t op)
{
    return op == LQ_OP_RELEASE || op == LQ_OP_RENEW || lq_op_renews_in_ms(op);
}

/* Whether it is about a token: such requests are answered in their order. */
static inline bool lq_request_is_change(const struct lq_request *request)
{
    return request->op == LQ_OP_RELEASE || request->op == LQ_OP_RENEW;
}

/* The command that renews for it: an X must not shorten the lease when it is repeated, either. */
static inline uint8_t lq_request_renewal_type(const struct lq_request *request)
{
    return request->asked_op == LQ_OP_EXTEND_ONLY ? LQ_COMMAND_EXTEND_ONLY : LQ_COMMAND_RENEW;
}

/* The command that a request becomes, which may not be a cancel. Origin and seq are the backend's to
 * set; key and name are the request's. */
struct lq_command lq_request_command(const struct lq_request *request);

/* Its command was applied with the outcome LOOKED, and nothing since: reads what W asked for. */
void lq_request_look(struct lq_request *request, const struct lq_table *table);

/* Whether anybody can still get an answer to it. */
bool lq_request_is_heard(const struct lq_request *request);

/* Whether its client can be told that it was not done, and why: it knows F. */
bool lq_request_takes_reasons(const struct lq_request *request);

#endif
