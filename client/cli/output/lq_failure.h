/* Why a lock was not acquired, or a request not done: the exit code and the words for it.
 *
 * In a cron job, LQ_EXIT_NOT_ACQUIRED means "somebody else does it". So we return that only when a
 * server decided so, and LQ_EXIT_UNAVAILABLE whenever no server could decide. */
#ifndef LQ_FAILURE_H
#define LQ_FAILURE_H

#include "lq_cli.h"
#include "lq_driver.h"

/* Reports the outcome of an acquire that was not granted, and who holds the lock, if that is known.
 * Asks the server once more when its answer can have two meanings. Nothing else may be under
 * way. */
enum lq_exit lq_failure_report_acquire(const struct lq_cli *cli, const struct lq_driver *driver,
                                       const struct lq_operation_outcome *outcome,
                                       const struct lq_holder *holder);

/* Reports that the servers do not do such a thing, or not yet. `what` as below. */
enum lq_exit lq_failure_report_unsupported(const struct lq_cli *cli, const struct lq_driver *driver,
                                           const struct lq_operation_outcome *outcome,
                                           const char *what);

/* Reports that no server decided. `what` is the beginning of the message, such as "release was not
 * done". */
enum lq_exit lq_failure_report_outage(const struct lq_cli *cli, const struct lq_driver *driver,
                                      const struct lq_operation_outcome *outcome, const char *what);

#endif
