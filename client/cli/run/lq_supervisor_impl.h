/* Internal header of the supervisor, shared by:
 *
 *   lq_supervisor.c           the event loop: the frontend, the command, and when to terminate it
 *   lq_supervisor_lock.c      renewing and losing the locks
 *   lq_supervisor_release.c   releasing them */
#ifndef LQ_SUPERVISOR_IMPL_H
#define LQ_SUPERVISOR_IMPL_H

#include "lq_client_watch.h"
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

/* A request for one of the locks. Its address is the request's `user`. */
struct lq_supervisor_request {
    size_t index;                   /* of the lock */
    struct lq_operation *operation; /* NULL unless the request is in flight */
};

struct lq_supervisor_lock {
    struct lq_renewal_plan plan; /* only the times of the lease are used */
    struct lq_supervisor_request renewal, release;
    struct loquet_why renewal_error; /* why the last renewal failed */
    struct lq_client_watch *hint;    /* NULL once the locks are lost or being released */
    bool is_hinted;                  /* the hint has had an event since the last renewal began */
    bool is_check;                   /* the last renewal was not meant to extend the lease */
};

struct lq_supervisor {
    struct lq_run *run;
    enum lq_supervisor_state state;
    struct lq_process_group group;
    struct lq_supervisor_lock locks[LOQUET_KEYS_MAX]; /* as in `run->locks` */
    size_t weakest;              /* index of the lock whose lease expires first */
    struct lq_renewal_plan plan; /* when to terminate the command; has the lease of `weakest` */
    struct lq_run_report report;
    int link_fd, signal_fd, alarm_fd;
    bool frontend_gone;
    bool term_passed_on;             /* TERM from the frontend was forwarded to the command */
    uint64_t stall_ms, stall_end_ms; /* the latest stall since the last confirmed renewal */
    bool ending_leftover;
};

/* Sends a message to the frontend. */
void lq_supervisor_notify(struct lq_supervisor *supervisor, enum lq_run_kind kind, int number);

/* ---- lq_supervisor_lock.c */

/* Schedules the renewals of the locks, and starts to watch them. */
void lq_supervisor_hold(struct lq_supervisor *supervisor);

/* Returns when the next renewal is due, or LQ_NEVER. */
uint64_t lq_supervisor_renew_ms(const struct lq_supervisor *supervisor);

/* Starts the renewals that are due. */
void lq_supervisor_renew(struct lq_supervisor *supervisor);

/* Submits a request with the deadline `by_ms`. */
void lq_supervisor_submit(struct lq_supervisor *supervisor, struct lq_supervisor_request *request,
                          struct lq_request_params *params, uint64_t by_ms);

/* Advances the client driver, and processes completed requests and the events of watches. */
void lq_supervisor_step(struct lq_supervisor *supervisor);

/* Returns a message that explains why no renewal of the weakest lock has succeeded. */
const char *lq_supervisor_renewal_error(struct lq_supervisor *supervisor);

/* Marks a lock as lost, which ends the renewal of all. Only the first loss is recorded. */
void lq_supervisor_mark_lost(struct lq_supervisor *supervisor, size_t index, const char *why);

/* Lets the command keep running after a lock is lost, as --on-lost=signal or warn requests. */
void lq_supervisor_continue_unlocked(struct lq_supervisor *supervisor);

/* Stops watching the locks. */
void lq_supervisor_unwatch(struct lq_supervisor *supervisor);

/* ---- lq_supervisor_release.c */

/* Releases the locks after the command has exited, or keeps them for the rest of --keep-at-least. */
void lq_supervisor_release(struct lq_supervisor *supervisor);

/* Handles the outcome of a request that lq_supervisor_release submitted. */
void lq_supervisor_released(struct lq_supervisor *supervisor, size_t index,
                            const struct lq_operation_outcome *outcome);

#endif
