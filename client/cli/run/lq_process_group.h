/* Lets a command's parent track the command's process group, and also descendants that moved to
 * other groups or sessions.
 *
 * The group counts as ended once no descendant is left (lq_descendants.h). The parent must therefore
 * have no unrelated children.
 *
 * A signal sent to the group never reaches an unrelated process. The kernel cannot reuse the group
 * ID until the group is empty and its leader has been reaped. */
#ifndef LQ_PROCESS_GROUP_H
#define LQ_PROCESS_GROUP_H

#include "lq_run.h"
#include "lq_witness.h"

struct lq_process_group {
    pid_t id; /* process group ID and leader PID, or 0 if not started */
    bool leader_ended;
    bool has_tty;
    bool was_shell;            /* lq_process_group_is_shell when the leader exited */
    bool all_reaped;           /* all descendants have exited */
    int wait_status;           /* the leader's waitpid status; valid if `leader_ended` is set */
    int stopped_by;            /* signal that stopped the leader since the last check, or 0 */
    int exec_fd;               /* becomes readable when exec succeeds or fails; -1 once read */
    struct lq_witness witness; /* an idle process that reports the signals that it receives */
    struct lq_descendants_filter without_term; /* selects the descendants that have had no TERM */
};

/* Starts run->argv as the leader of a new process group, and its witness. The kernel kills the leader if the calling
 * process exits. Returns false and sets errno if the process cannot be created. */
bool lq_process_group_start(struct lq_process_group *group, const struct lq_run *run);

/* Reads the result of exec. Returns 0 if the command is running, -1 if the result is not known yet,
 * or the errno of exec. */
int lq_process_group_exec_error(struct lq_process_group *group);

/* Returns true if the leader is an interactive shell on a terminal, or was one when it exited. */
bool lq_process_group_is_shell(const struct lq_process_group *group);

/* Reaps children and updates `leader_ended`, `stopped_by` and `all_reaped`. */
void lq_process_group_reap(struct lq_process_group *group);

/* Sends a signal to the group or, once the leader has exited, to all remaining descendants. Does
 * nothing once all of them have exited. */
void lq_process_group_signal(const struct lq_process_group *group, int number);

/* Sends TERM or KILL to the group and to all descendants that left it. TERM is followed by CONT,
 * because a stopped process would not handle it. */
void lq_process_group_end(const struct lq_process_group *group, int number);

/* Records that all current members of process group `reached`, or all descendants if that is 0, get a
 * signal. */
void lq_process_group_record(struct lq_process_group *group, int number, pid_t reached);

/* Returns the processes that are left after the leader has exited. */
struct lq_descendants_survey lq_process_group_survey(const struct lq_process_group *group);

/* Like lq_process_group_end, after the leader has exited, and adds the processes to `list` unless that
 * is NULL. Sends no second TERM to any, because many programs take that as a request to abort. */
void lq_process_group_end_leftovers(const struct lq_process_group *group, int number,
                                    struct lq_descendants_list *list);

#endif
