/* What the files of the keeper share. Nobody else includes this.
 *
 *   lq_supervisor.c        the loop: the front, the command, and when it has to end
 *   lq_supervisor_lock.c   the lock: renewing, losing and releasing it */
#ifndef LQ_SUPERVISOR_IMPL_H
#define LQ_SUPERVISOR_IMPL_H

#include "lq_process_group.h"
#include "lq_renewal_plan.h"
#include "lq_supervisor.h"

/* Time between TERM and KILL when another may hold the lock already, or nobody wants the command
 * any more. */
#define LQ_SUPERVISOR_URGENT_MS 500

enum lq_supervisor_state {
    LQ_SUPERVISOR_RUNNING,   /* the group exists, or will in a moment */
    LQ_SUPERVISOR_RELEASING, /* the group is gone, or was never started */
    LQ_SUPERVISOR_DONE,
};

struct lq_supervisor {
    struct lq_run *run;
    enum lq_supervisor_state state;
    struct lq_process_group group;
    struct lq_renewal_plan plan;
    struct lq_run_report report;
    int link_fd, signal_fd, alarm_fd;
    bool frontend_gone;
    bool term_passed_on;          /* by the front: the command was asked to end */
    struct lq_operation *renewal; /* under way; NULL: none */
    struct loquet_why trouble;    /* of the last renewal that failed */
    bool ending_leftover;
};

/* Tells the front something. */
void lq_supervisor_notify(struct lq_supervisor *supervisor, enum lq_run_kind kind, int number);

/* Begins a renewal. */
void lq_supervisor_renew(struct lq_supervisor *supervisor);

/* Takes the answers of the servers. */
void lq_supervisor_step(struct lq_supervisor *supervisor);

/* The reason why no renewal was confirmed so far. */
const char *lq_supervisor_renewal_error(struct lq_supervisor *supervisor);

/* The lock is lost; the first reason that is given counts. */
void lq_supervisor_mark_lost(struct lq_supervisor *supervisor, const char *why);

/* The lock is lost, but --on-lost says not to end the command for that. */
void lq_supervisor_continue_unlocked(struct lq_supervisor *supervisor);

/* The command is gone: releases the lock, or lets it stay for the rest of --keep-at-least. */
void lq_supervisor_release(struct lq_supervisor *supervisor);

#endif
