/* All descendants of the calling process, whatever group or session they moved to. A process that
 * is a child subreaper keeps them: when a descendant's parent ends, the descendant becomes its
 * child. So they are all gone when it has no child left (waitpid says ECHILD). Needs a readable
 * /proc: without it, none is found. */
#ifndef LQ_DESCENDANTS_H
#define LQ_DESCENDANTS_H

#include <stdbool.h>
#include <sys/types.h>

/* Whether there is any. */
bool lq_descendants_exist(void);

/* Sends a signal to all descendants but those in process group `but_group` (0: to all). Processes
 * that are forked meanwhile may be missed: send again until none is left. A process that is no
 * descendant never gets the signal, even if it has the number of a former one. */
void lq_descendants_signal(int number, pid_t but_group);

#endif
