/* Tells a forked child from its parent, at the cost of one comparison. The child can't use a client
 * that the parent opened: the client's thread does not exist there, its mutex may be locked for
 * ever, and its connections are the parent's. */
#ifndef LQ_FORK_H
#define LQ_FORK_H

#include "loquet.h"

#include <stdbool.h>

/* The number of this process, which its children do not share. Never 0. */
unsigned lq_fork_generation(void);

/* Whether the process of that number is this one. */
bool lq_fork_is_current(unsigned number);

/* Says why a child can't use what its parent opened; `ret_why` may be NULL. Returns INVALID. */
enum loquet_result lq_fork_refuse(struct loquet_why *ret_why);

#endif
