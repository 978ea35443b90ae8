/* The phases of a request, and the only moves between them. lq_core.h explains its steps.
 *
 *        a new request
 *              |     a byte is written            a deadline or cancellation of an acquire
 *              v   --------------------->      ---------------------------------------------.
 *     .---> QUEUED                        SENT                                              v
 *     |     | | ^  <---------------------  | |                                          CANCELING
 *     |     | | |   next step, or retry    | |                                             | |
 *     |     | | '--------------------------|-|---------- TIMEOUT, and a holder query ------' |
 *     |     | '---------> GRANTED <--------' |                                               |
 *     |     |                | lq_core_take  |                                               |
 *     |     |                v               |                                               |
 *     |     '------------> DONE <------------'<----------------------------------------------'
 *     |                    | | ^
 *     '--------------------' v |
 *       a campaign or set  PAUSED
 *       starts again
 *
 * QUEUED also moves to itself, as when a delayed retry is due. A queued request can be granted or answered,
 * because an earlier attempt may still get its response (lq_hedge.h), and because a grant whose renewal
 * cannot be sent may still be usable.
 *
 * After a CANCEL, TIMEOUT and BUSY are still definite. Silence ends the request as INDETERMINATE, and closes
 * the connection. A grant that arrives then, or is taken too late, is also INDETERMINATE, and is released. */
#ifndef LQ_PHASE_H
#define LQ_PHASE_H

enum lq_phase {
    LQ_PHASE_QUEUED,    /* no byte of the current frame has been sent on an open connection */
    LQ_PHASE_SENT,      /* at least one byte of the current frame may have been sent */
    LQ_PHASE_CANCELING, /* a CANCEL has followed the acquire */
    LQ_PHASE_GRANTED,   /* the grant has arrived, but has not been delivered to the caller */
    /* The request has an outcome, and is DONE again by `step_by_ms`. A campaign backs off, a failed set
     * awaits its releases, or a release awaits its earlier attempts. */
    LQ_PHASE_PAUSED,
    LQ_PHASE_DONE, /* the outcome is waiting to be taken */
};

/* For each phase, the phases that may follow it, as bits. */
extern const unsigned lq_phase_moves[LQ_PHASE_DONE + 1];

/* Changes a request's phase. Aborts unless that move is permitted. */
void lq_phase_move(enum lq_phase *phase, enum lq_phase next);

#endif
