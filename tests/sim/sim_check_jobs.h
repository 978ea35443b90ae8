/* The checks of a job run (sim_job_run.h). They know only what the hosts sent and were told.
 *
 *   sim_check_jobs.c         keeps that history, and checks the promise: a window has one first
 *                            attempt, and a success is not repeated
 *   sim_check_job_answers.c  each verdict and each reported record must follow from the history
 *   sim_check_job_log.c      also sees the applied commands: an answer is that of its command, and
 *                            a refused request has none
 *
 * A request without an answer may take effect at any time. */
#ifndef SIM_CHECK_JOBS_H
#define SIM_CHECK_JOBS_H

#include "lq_run_step.h"
#include "sim.h"

enum sim_job_event {
    SIM_JOB_TAKEN_OVER,   /* a further attempt starts */
    SIM_JOB_RESENT,       /* a step is answered that had already been applied */
    SIM_JOB_BELOW_LEVEL,  /* a step is refused for the feature level */
    SIM_JOB_QUARANTINED,  /* a step is refused for a quarantine */
    SIM_JOB_FORGOTTEN,    /* a host notices a restore while it waits */
    SIM_JOB_AFTER_FORGET, /* a window has a second first attempt, after a forget */
    SIM_JOB_AFTER_LOSS,   /* the same after a restore */
    SIM_JOB_AFTER_CLOCK,  /* the same after a record from beyond the horizon was replaced */
    SIM_JOB_INSTALLED,    /* a node installs a snapshot that has records */
    SIM_JOB_RAISED,       /* a step is answered after one was refused for the feature level */
    SIM_N_JOB_EVENTS,
};

/* What happened in a job run. */
struct sim_job_counts {
    uint64_t verdicts[LQ_STEP_FORGET + 1][LQ_VERDICT_NO_RECORD + 1]; /* by the kind of step */
    uint64_t events[SIM_N_JOB_EVENTS];
};

enum sim_job_fate {
    SIM_JOB_UNKNOWN, /* no response, so far or ever */
    SIM_JOB_REFUSED,
    SIM_JOB_ANSWERED,
};

/* One RUN frame. The host fills in the fields up to `step`. */
struct sim_job_request {
    uint32_t key, node;
    uint64_t token;
    /* `token` was granted with a limit of 1 and no pool. Except for a finish, the host has not been told of its loss. */
    bool is_exclusive;
    uint64_t certain_until_us; /* until when the host knows that `token` holds the key; else 0 */
    uint64_t wall_ms;          /* on the node when the frame was sent */
    struct lq_run_step step;
    enum sim_job_fate fate;
    uint64_t sent_us, answered_us;
    bool is_restored; /* it went to the restored cluster */
    struct lq_run_answer answer;
};

/* A RUN command, and the answer that was due when it was first applied. */
struct sim_job_command {
    uint32_t key, node;
    uint64_t token, us;
    struct lq_run_step step;
    struct lq_run_answer answer;
};

/* Zero it and set `sim` to initialize it. */
struct sim_job_checks {
    struct sim *sim;
    struct sim_job_request *requests;
    size_t n_requests;
    struct sim_job_command *commands;
    size_t n_commands;
    /* The backup has all that hosts were told before `backup_us`. Nodes from `first_restored_node`
     * on, unless that is 0, belong to its restore, which is quarantined until at least then. */
    uint64_t backup_us, quarantined_until_us;
    uint32_t first_restored_node;
    bool may_be_full; /* other keys take up the table */
    struct sim_job_counts counts;
};

void sim_job_checks_done(struct sim_job_checks *checks);

/* Records that a request is being sent now. Returns its index in `requests`. */
size_t sim_job_checks_sent(struct sim_job_checks *checks, const struct sim_job_request *request);

void sim_job_checks_answered(struct sim_job_checks *checks, size_t index,
                             const struct lq_run_answer *answer);

/* ---- sim_check_job_log.c */

/* Records that a node has promised that the request never takes effect. */
void sim_job_checks_refused(struct sim_job_checks *checks, size_t index);

void sim_job_checks_applied(struct sim_job_checks *checks, const struct sim_job_command *command);

/* ---- Shared by the three files. */

void sim_job_check_answer(struct sim_job_checks *checks, const struct sim_job_request *request);
void sim_job_check_command_of(struct sim_job_checks *checks, const struct sim_job_request *request);

/* Fails the run. `what` starts with the name of the check. */
void sim_job_fail(const struct sim_job_checks *checks, const struct sim_job_request *request,
                  const char *what);

static inline bool sim_job_is_begin(const struct sim_job_request *request)
{
    return request->step.kind == LQ_STEP_BEGIN || request->step.kind == LQ_STEP_TAKE_OVER;
}

static inline bool sim_job_is_ok(const struct sim_job_request *request)
{
    return request->fate == SIM_JOB_ANSWERED && request->answer.verdict == LQ_VERDICT_OK;
}

/* Returns whether the request may have changed the record of `key`. */
static inline bool sim_job_may_change(const struct sim_job_request *request, uint32_t key)
{
    return request->key == key && request->is_exclusive &&
           (request->fate == SIM_JOB_UNKNOWN || sim_job_is_ok(request));
}

#endif
