/* Job runs: hosts run scheduled jobs, as `loquet run --once-per` does, on a cluster with random faults.
 *
 *   sim_job_run.c      creates the world, and reports the applied commands to the checks
 *   sim_job_hosts.c    the hosts, which follow the command's steps
 *   sim_job_schedule.c their windows and due times
 *   sim_job_link.c     their connections
 *   sim_job_filler.c   a client that fills the table of records
 *   sim_job_restore.c  replaces the cluster with one that is restored from a backup
 *
 * The checks are those of sim_check_jobs.h. Those of sim_checks.h do not run, because they assume
 * that no commit is ever lost. */
#ifndef SIM_JOB_RUN_H
#define SIM_JOB_RUN_H

#include "lq_buffer.h"
#include "lq_frame.h"
#include "sim_world.h"

#define SIM_JOB_SCENARIO "jobs"

/* The cluster's max_lease, which also keeps the quarantine after a restore short. */
#define SIM_JOB_LEASE_MAX_MS 2000

#define SIM_JOB_HOUR_MS INT64_C(3600000)

struct sim_job_run {
    struct sim *sim;
    struct sim_job_checks checks;
    bool has_wrong_clocks; /* some are off by minutes or more */
    bool deafens_nodes;    /* just as they receive a step, so that they miss its outcome */
    bool has_other_zones;
    bool forgets; /* otherwise records can fill up with rows */
    unsigned old_hosts_percent;
    uint64_t served_us; /* when a step last got a verdict, or was refused for the level */
    struct {
        uint64_t incarnation, seq;
    } applied[SIM_NODES_MAX + 1]; /* the latest RUN of each node that any node has applied */
    uint64_t applied_index;       /* the highest of any node */

    struct sim_job_host *hosts;
    unsigned n_hosts;
    struct sim_job_filler *filler; /* or NULL */

    uint64_t backup_index; /* the entry that the backup must cover, and then its last one */
    struct lq_buffer backup;
};

bool sim_job_run_is_chosen(const struct sim_options *options);

/* Runs the seed as a job run, like sim_run. */
struct sim_result sim_job_run(const struct sim_options *options);

/* These functions record that the node has started, and that it has installed a snapshot. */
void sim_job_run_node_started(struct sim_job_run *run, struct sim_node *node);
void sim_job_run_installed(struct sim_job_run *run, const struct sim_node *node);

/* ---- sim_job_hosts.c, sim_job_filler.c. After a stop, no further event may run. */

void sim_job_hosts_start(struct sim_job_run *run);
void sim_job_hosts_stop(struct sim_job_run *run);

void sim_job_filler_start(struct sim_job_run *run);
void sim_job_filler_stop(struct sim_job_run *run);

/* ---- sim_job_schedule.c */

enum sim_job_timing {
    SIM_JOB_AT,      /* due at each multiple of the period, in local time */
    SIM_JOB_ANY,     /* an interval timer */
    SIM_JOB_PERIODS, /* an old host without `at`: dated by the call, in a window from such a multiple */
};

/* What one host knows about its job. */
struct sim_job_schedule {
    uint64_t period_ms;
    enum sim_job_timing timing;
    int32_t offset_s;
    uint32_t grace_s;
    bool is_old; /* it sends short steps */
    bool is_never_overdue;
};

/* Picks the schedule of one host of a job, whose timing is SIM_JOB_AT or SIM_JOB_ANY. */
struct sim_job_schedule sim_job_schedule_draw(struct sim_job_run *run, uint64_t period_ms,
                                              enum sim_job_timing timing);

/* Returns the latest local multiple of the period that is not after `clock_ms`. */
uint64_t sim_job_schedule_due_ms(const struct sim_job_schedule *schedule, uint64_t clock_ms);

/* Returns the step of a call at `clock_ms`, without a kind. */
struct lq_run_step sim_job_schedule_step(const struct sim_job_schedule *schedule,
                                         uint64_t clock_ms);

/* ---- sim_job_restore.c */

/* Schedules a backup, and its restore a few seconds later. */
void sim_job_restore_start(struct sim_job_run *run);

/* ---- sim_job_link.c */

/* A connection to a random node, which is opened on demand. It reports its RUN requests to the checks.
 * Responses to all but the latest of them are dropped. Initialize the first four fields. */
struct sim_job_link {
    struct sim_job_run *run;
    void *owner;
    /* Both are optional. `answer` is NULL unless the frame is a RUN. */
    void (*on_frame)(void *owner, const struct lq_frame *frame, const struct lq_run_answer *answer);
    void (*on_closed)(void *owner);
    struct sim_conn *conn;
    uint32_t node;
    /* The latest feature level that a node has reported. It outlives the connection, so that some long steps
     * reach a lower level. */
    uint8_t level;
    struct lq_buffer in;
    uint64_t pending; /* 1 + the index of the RUN request that has no response yet, or 0 */
};

/* Returns false if the link is closed, and the node that was tried refuses the connection. */
bool sim_job_link_open(struct sim_job_link *link);

/* Both send on an open link. The second fills in what the request says about its node, and cuts a long step
 * below feature level 8. A RUN that is sent with the first must have owner 0, and is not checked. */
void sim_job_link_send(struct sim_job_link *link, const struct lq_frame *frame);
void sim_job_link_send_step(struct sim_job_link *link, struct sim_job_request request);

/* Closes the link if it is open, without a callback. */
void sim_job_link_close(struct sim_job_link *link);
void sim_job_link_done(struct sim_job_link *link);

#endif
