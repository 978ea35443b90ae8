/* Internal header of the supervisor, shared by:
 *
 *   lq_supervisor.c        the event loop: the frontend, the command, and when to terminate it
 *   lq_supervisor_lock.c   renewing, losing and releasing the lock */
#ifndef LQ_SUPERVISOR_IMPL_H
#define LQ_SUPERVISOR_IMPL_H

#include "lq_process_group.h"
#include "lq_renewal_plan.h"
#include "lq_supervisor.h"

/* Delay between TERM and KILL in the two urgent cases: another client may already hold the lock, or
 * the frontend (the parent `loquet run` process) has died. */
#define LQ_SUPERVISOR_URGENT_MS 500

enum lq_supervisor_state {
    LQ_SUPERVISOR_RUNNING,   /* the process group is running or about to start */
    LQ_SUPERVISOR_RELEASING, /* the process group has exited or never started */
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
    bool term_passed_on;             /* TERM from the frontend was forwarded to the command */
    struct lq_operation *renewal;    /* the renewal in flight, or NULL */
    struct loquet_why renewal_error; /* why the last renewal failed */
    uint64_t stall_ms, stall_end_ms; /* the latest stall since the last confirmed renewal */
    bool ending_leftover;
};

/* Sends a message to the frontend. */
void lq_supervisor_notify(struct lq_supervisor *supervisor, enum lq_run_kind kind, int number);

/* Starts a renewal. */
void lq_supervisor_renew(struct lq_supervisor *supervisor);

/* Advances the client driver and processes completed requests. */
void lq_supervisor_step(struct lq_supervisor *supervisor);

/* Returns a message that explains why no renewal has succeeded. */
const char *lq_supervisor_renewal_error(struct lq_supervisor *supervisor);

/* Marks the lock as lost. Only the first reason is recorded. */
void lq_supervisor_mark_lost(struct lq_supervisor *supervisor, const char *why);

/* Lets the command keep running after the lock is lost, as --on-lost=signal or warn requests. */
void lq_supervisor_continue_unlocked(struct lq_supervisor *supervisor);

/* Releases the lock after the command has exited, or keeps it for the rest of --keep-at-least. */
void lq_supervisor_release(struct lq_supervisor *supervisor);

#endif
