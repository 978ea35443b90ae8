/* The checks of a job run (sim_job_run.h). They know only what the hosts sent and were told.
 *
 *   sim_check_jobs.c         keeps that history, and checks the promise: a window has one first
 *                            attempt, and a success is not repeated
 *   sim_check_job_answers.c  each verdict and each reported record must follow from the history
 *   sim_check_job_log.c      also sees the applied commands: an answer is that of its command, and
 *                            a refused request has none
 *   sim_check_job_past.c     also sees the records: their rows add up to the attempts and the missed
 *                            runs, and no zone repeats another's run
 *
 * A request without an answer may take effect at any time. */
#ifndef SIM_CHECK_JOBS_H
#define SIM_CHECK_JOBS_H

#include "lq_run_step.h"
#include "lq_table_runs.h"
#include "sim.h"

#define SIM_JOB_KEYS 3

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
    SIM_JOB_CUT,          /* a host cuts a long step */
    SIM_JOB_TOO_LONG,     /* a long step is refused at a level that takes short ones */
    SIM_JOB_ANY_BEGUN,    /* a long step without due times starts an attempt */
    SIM_JOB_UNWATCHED,    /* an old host's run clears the schedule */
    SIM_JOB_REDONE,       /* a redo keeps it */
    SIM_JOB_OTHER_ZONE,   /* a step is refused for its zone */
    SIM_JOB_NOT_MISSED,   /* a run begins after a due time that only a backup had */
    SIM_JOB_MISSED_ROW,
    SIM_JOB_LOST_ROW,
    SIM_JOB_MERGED_ROW,
    SIM_JOB_EARLY_ROW, /* its attempt began below level 8 */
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
    uint8_t level;             /* the node's feature level at that time */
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
    uint64_t index; /* of its entry */
    uint8_t level;
    struct lq_run_step step;
    struct lq_run_answer answer;
};

/* What a record has beyond an answer. All fields are 0 if there is no record. */
struct sim_job_past {
    uint64_t started_ms;
    struct lq_run_schedule schedule;
    struct lq_past_run rows[LQ_PAST_RUNS_MAX];
    size_t n_rows;
};

/* An attempt, or a missed run. */
struct sim_job_attempt {
    uint64_t launched_ms, started_ms, duration_ms;
    uint16_t status;
};

/* What has happened on a key since its record was created. */
struct sim_job_diary {
    uint64_t token; /* of the latest attempt, or 0 */
    struct sim_job_attempt latest, *past;
    size_t n_past;
    struct lq_run_schedule schedule;
    uint64_t forgotten_next_ms; /* by a restore since the latest attempt */
};

/* Zero it and set `sim` to initialize it. */
struct sim_job_checks {
    struct sim *sim;
    struct sim_job_request *requests;
    size_t n_requests;
    struct sim_job_command *commands;
    size_t n_commands;
    struct sim_job_diary diaries[SIM_JOB_KEYS];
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

/* ---- sim_check_job_past.c */

/* Checks the record that an applied command has left. */
void sim_job_check_past(struct sim_job_checks *checks, const struct sim_job_command *command,
                        const struct sim_job_past *past);

/* Records that the cluster is replaced by a backup that ends with the entry `index`. */
void sim_job_checks_restored(struct sim_job_checks *checks, uint64_t index);

/* ---- Shared by the four files. */

void sim_job_diaries_clear(struct sim_job_checks *checks);

void sim_job_check_answer(struct sim_job_checks *checks, const struct sim_job_request *request);
void sim_job_check_command_of(struct sim_job_checks *checks, const struct sim_job_request *request);

/* Fails the run. `what` starts with the name of the check. */
void sim_job_fail(const struct sim_job_checks *checks, const struct sim_job_request *request,
                  const char *what);

static inline bool sim_job_is_same_schedule(const struct lq_run_schedule *a,
                                            const struct lq_run_schedule *b)
{
    return a->next_ms == b->next_ms && a->grace_s == b->grace_s && a->offset_s == b->offset_s;
}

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
