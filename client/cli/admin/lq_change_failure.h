/* Reports a cluster-wide change that is not known to be in effect. */
#ifndef LQ_CHANGE_FAILURE_H
#define LQ_CHANGE_FAILURE_H

#include "lq_member_change.h"

/* Prints the error and returns the exit code. The message starts with `not_done` if the change was
 * definitely not made, and otherwise with `unconfirmed`. */
enum lq_exit lq_change_failure_print(const struct lq_cli *cli,
                                     const struct lq_member_outcome *outcome, const char *not_done,
                                     const char *unconfirmed);

#endif
