/* The rule for the processes that outlive the command of `loquet run`. It does no I/O.
 *
 * The lock is held while background work, as from `&` or `>(...)`, ends by itself. After an undisturbed
 * success, whatever is left then runs on, so a wrong guess about what is work changes only the length of
 * the wait. */
#ifndef LQ_LEFTOVERS_H
#define LQ_LEFTOVERS_H

#include "lq_cli.h"

struct lq_leftover_facts {
    bool has_exited;     /* the command has ended with a status, and not of a signal */
    bool has_succeeded;  /* that status is 0 */
    bool is_stopped;     /* someone has asked it to stop (lq_supervisor_stop_signal) */
    bool is_interrupted; /* the terminal has sent it INT, QUIT or HUP */
    bool is_terminated;  /* the supervisor has already sent TERM or KILL on its own schedule */
    bool is_signaled;    /* a signal during the wait may have ended work */
    bool has_waited;     /* no work is left, or its time is over */
    bool is_lost;
    enum lq_cli_on_lost on_lost;
    bool is_scheduled;   /* --once-per */
    bool leaves_daemons; /* --leave-daemons */
    bool ends_leftovers; /* as in struct lq_run */
};

enum lq_leftover_fate {
    LQ_LEFTOVERS_WAIT,  /* keep the lock, and decide again later */
    LQ_LEFTOVERS_LEAVE, /* release the lock, and let them run on */
    LQ_LEFTOVERS_END,   /* send TERM, and KILL after --grace */
};

enum lq_leftover_fate lq_leftovers_decide(const struct lq_leftover_facts *facts);

#endif
