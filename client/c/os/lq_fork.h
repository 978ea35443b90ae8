/* Detects a fork at the cost of one comparison. A child cannot use a client that its parent opened.
 * The client's thread does not exist in the child, its mutex may be locked forever, and its
 * connections belong to the parent. */
#ifndef LQ_FORK_H
#define LQ_FORK_H

#include <stdbool.h>

/* Returns this process's fork generation: a nonzero number that changes in the child at every fork.
 */
unsigned lq_fork_generation(void);

/* Returns whether `number` is what lq_fork_generation returns in this process. It is not if
 * `number` was inherited from a parent process. */
bool lq_fork_is_current(unsigned number);

#endif
