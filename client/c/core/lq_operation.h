/* One request: the steps of lq_core.h's drawing, and what an answer, a failure or a deadline means
 * for it. Pure.
 *
 * A request waits in a queue of the core, then in that of a channel. Once a byte of its frame was
 * written it is in the channel's `sent` lists, until it is answered or the channel is lost. After a
 * loss, requests that can be repeated (R, K, P) are queued again. When a request is given up, or
 * moved to another channel, while its frame is unanswered, a ghost takes its place: it matches the
 * late answer, which is ignored, except for a grant, which is given back. */
#ifndef LQ_OPERATION_H
#define LQ_OPERATION_H

#include "lq_core.h"
#include "lq_frame.h"
#include "lq_heap.h"
#include "lq_list.h"

struct lq_channel;

/* Who gets the outcome. */
enum lq_operation_role {
    LQ_OPERATION_CALLER,
    LQ_OPERATION_LEASE,       /* the lease that it renews */
    LQ_OPERATION_CLEANUP,     /* nobody: a grant is given back */
    LQ_OPERATION_PLACEHOLDER, /* nobody; it only waits for its late answer */
};

enum lq_phase {
    LQ_PHASE_QUEUED,    /* no open channel has sent a byte of this step */
    LQ_PHASE_SENT,      /* at least one byte of it may have left */
    LQ_PHASE_CANCELING, /* step A: C went after it */
    LQ_PHASE_GRANTED,   /* the answer A came; the caller has not got it yet */
    LQ_PHASE_DONE,      /* the outcome waits to be taken */
};

struct lq_operation {
    struct lq_list link;        /* in a queue, among what was sent, or in `done` */
    struct lq_list all;         /* in the core's list of all */
    struct lq_heap_node timer;  /* in the core's heap while there is a deadline */
    struct lq_channel *channel; /* where it is queued or was sent; NULL: nowhere */
    struct lq_lease *lease;     /* LQ_OPERATION_LEASE */
    enum lq_operation_role role;
    enum lq_goal goal;
    enum lq_op step; /* A, R, K, P, W; L: may the lease be so long? */
    uint8_t op;      /* of the frame of this step: S may stand for A, and L or X for K */
    enum lq_phase phase;
    bool is_given_up;
    bool must_shorten;  /* a renewal: the answer X is not enough */
    bool is_shortening; /* it was answered X; the K or L that follows is never resent */
    bool is_capped;     /* a renewal: asks for "the lease it has" below level 3 */
    bool sent_before; /* a byte left before this try of the step (see the outcome's `maybe_sent`) */
    unsigned n_refused;   /* answers F with a reason that this client does not know */
    uint64_t number;      /* grows with each request */
    uint64_t deadline_ms; /* of the request */
    uint64_t redial_until_ms;
    uint64_t step_by_ms;    /* deadline of this step, or end of CANCELLING's margin */
    uint64_t failover_ms;   /* step R, K, P: when to look for another channel */
    uint64_t encoded_ms;    /* when the step's frame was made */
    uint64_t nonce;         /* step P */
    uint64_t failures_seen; /* failures of addresses when it began to look for one (lq_dial.h) */
    size_t frame_end;       /* end of its frame in its channel's output */
    bool is_plain;          /* A and K can express it */
    uint32_t wait_ms, lease_ms;
    uint32_t requested_ms; /* the lease that the step's frame asks for */
    uint16_t limit, index;
    struct lq_holder *holder; /* NULL: not wanted */
    size_t refused_by;        /* an acquire that asks who holds the lock: the address that said T */
    struct lq_operation_outcome outcome;
    uint16_t key_len;
    uint8_t key[];
};

/* Why a channel is lost. */
struct lq_fault {
    enum lq_why why;
    uint8_t error_code; /* LQ_WHY_ERROR_FRAME */
    int code;           /* errno or 0 */
    size_t address;
    bool is_certain; /* requests that were sent and not answered were not done, and never will be */
    bool is_counted; /* it counts as a failure of its address, so requests try the next one */
};

/* Begins a request, which the core owns. */
struct lq_operation *lq_operation_begin(struct lq_core *core, const struct lq_order *params,
                                        enum lq_operation_role role, uint64_t now_ms);

/* Frees a request that is in no list of a channel or queue. */
void lq_operation_free(struct lq_core *core, struct lq_operation *request);

/* ---- Changes of state, called by the files that decide them: lq_operation_response.c, lq_operation_deadline.c.
 * "Nowhere" means: in no queue and on no channel. */

/* Sets the timer that fits the request's phase and times. */
void lq_operation_set_timer(struct lq_core *core, struct lq_operation *request);

/* Queues a step's frame; it is to be answered by `by_ms`. The request is nowhere. */
void lq_operation_start(struct lq_core *core, struct lq_operation *request, enum lq_op step,
                        uint64_t by_ms);

/* The request, which is nowhere, is over. It is freed, unless its caller is to be told. */
void lq_operation_finish(struct lq_core *core, struct lq_operation *request,
                         enum loquet_result result, uint64_t now_ms);

/* The caller of an acquire may get its grant. */
void lq_operation_grant(struct lq_core *core, struct lq_operation *request);

/* The caller must not get the grant: a chore gives it back. Finishes the acquire, which is
 * nowhere. */
void lq_operation_reject_late_grant(struct lq_core *core, struct lq_operation *request,
                                    uint64_t now_ms);

/* The K that should confirm the grant of an acquire, or make its lease long, was not executed, or not
 * answered. If the grant is good all the same, its lease keeps its earlier end. */
void lq_operation_unconfirmed(struct lq_core *core, struct lq_operation *request, uint64_t now_ms);

/* Whether an acquire was refused, and only asks who holds the lock. */
bool lq_operation_is_refused(const struct lq_operation *request);

/* Ends such an acquire, whether it was told or not. */
void lq_operation_end_refused(struct lq_core *core, struct lq_operation *request, uint64_t now_ms);

/* The step will not be answered: its deadline has passed, or no connection can be made. Finishes
 * the request, which is nowhere; its phase is still that of the step. */
void lq_operation_fail(struct lq_core *core, struct lq_operation *request, uint64_t now_ms);

/* When an unanswered R, K or P tries another channel. */
uint64_t lq_operation_failover_ms(const struct lq_operation *request, uint64_t now_ms);

/* ---- For channels. */

/* The number by which its answers are matched: owner, token, nonce or index. */
uint64_t lq_operation_match_id(const struct lq_operation *request);

/* Whether only servers that answer the probe with I know the frame that the step needs. */
bool lq_operation_needs_extensions(const struct lq_operation *request);

/* Whether the frame that was last made for it can shorten a lease, whenever it is executed. */
bool lq_operation_can_shorten(const struct lq_operation *request);

/* Makes the frame of a queued step, as it is to be sent now. Returns false when it must not be sent
 * any more, as its deadline has passed. */
bool lq_operation_encode(struct lq_core *core, struct lq_operation *request, uint64_t now_ms,
                         struct lq_frame *ret_frame);

/* The first byte of its frame was written, on its channel. */
void lq_operation_sent(struct lq_core *core, struct lq_operation *request);

/* Its answer came. The request was taken out of its channel before. */
void lq_operation_handle_response(struct lq_core *core, struct lq_operation *request,
                                  const struct lq_frame *frame, uint64_t now_ms);

/* Whether the caller of an acquire wants to know who holds the lock, now that T came. */
bool lq_operation_wants_holder(const struct lq_core *core, const struct lq_operation *request);

/* Asks for that over `channel`, which is open, for LQ_WHO_MS. The acquire was taken out of it. */
void lq_operation_query_holder(struct lq_core *core, struct lq_operation *request,
                               struct lq_channel *channel, uint64_t now_ms);

/* Whether an acquire does not wait, and holds nothing yet: an F ends it. */
bool lq_operation_is_single_attempt(const struct lq_operation *request);

/* Whether a request that got an F for this reason asks each server once, not until its deadline. */
bool lq_operation_tries_each_once(const struct lq_operation *request, enum lq_why why);

/* No server is known that knows the request, which is queued: it is over. */
void lq_operation_unsupported(struct lq_core *core, struct lq_operation *request, uint64_t now_ms);

/* The request certainly was not done, because of `fault` (an F, for example). It begins anew, or
 * ends. It was taken out of its channel before. */
void lq_operation_not_executed(struct lq_core *core, struct lq_operation *request, uint64_t now_ms,
                               const struct lq_fault *fault);

/* The server said that the request, which was sent, is invalid, and was not executed. */
void lq_operation_refused(struct lq_core *core, struct lq_operation *request, uint64_t now_ms,
                          const struct lq_fault *fault);

/* The channel on which it was sent is gone. */
void lq_operation_lost(struct lq_core *core, struct lq_operation *request, uint64_t now_ms,
                       const struct lq_fault *fault);

/* A connection for this queued request could not be made. */
void lq_operation_not_connected(struct lq_core *core, struct lq_operation *request, uint64_t now_ms,
                                const struct lq_fault *fault);

/* ---- For the core. */

/* See lq_core_give_up_by. */
void lq_operation_give_up(struct lq_core *core, struct lq_operation *request, uint64_t now_ms,
                          uint64_t until_ms);

/* The client is being closed: all but acquires have until `by_ms`. */
void lq_operation_limit_deadline(struct lq_core *core, struct lq_operation *request,
                                 uint64_t by_ms);

/* Its timer went off. */
void lq_operation_tick(struct lq_core *core, struct lq_operation *request, uint64_t now_ms);

/* The gate: returns the outcome of a request that is over, and frees it. */
void lq_operation_take(struct lq_core *core, struct lq_operation *request, uint64_t now_ms,
                       struct lq_operation_outcome *ret_outcome);

/* A lease no longer wants the outcome of this renewal. */
void lq_operation_disown(struct lq_core *core, struct lq_operation *request);

#endif
