/* Finds and signals all descendants of the calling process, whatever process group or session they
 * are in. A child subreaper adopts orphaned descendants, so they have all exited once waitpid
 * returns ECHILD. Without a readable /proc, no descendants are found. */
#ifndef LQ_DESCENDANTS_H
#define LQ_DESCENDANTS_H

#include <stdbool.h>
#include <sys/types.h>

/* Returns true if the calling process has any descendants. */
bool lq_descendants_exist(void);

/* Sends a signal to all descendants outside process group `skipped_group`, or to all if it is 0.
 * Processes forked during the call may be missed, so repeat the call until none is left. An
 * unrelated process that reuses a descendant's PID is never signaled. */
void lq_descendants_signal(int number, pid_t skipped_group);

#endif
