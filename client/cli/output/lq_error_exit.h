/* Maps a failed request to an error message and an exit code.
 *
 * A cron job treats LQ_EXIT_NOT_ACQUIRED as "another host is doing the work". That code is
 * therefore returned only if a server made the decision. If no server could decide, the code is
 * LQ_EXIT_UNAVAILABLE. */
#ifndef LQ_ERROR_EXIT_H
#define LQ_ERROR_EXIT_H

#include "lq_cli.h"
#include "lq_poll_driver.h"

/* The response to the holder query that follows a timeout. */
struct lq_error_exit_blocker {
    struct lq_holder holder;
    struct loquet_items items;
};

/* Reports a failed acquire, naming the holder if known. If the key has reservations, this function
 * sends further requests. The caller must therefore have no other request in flight. */
enum lq_exit lq_error_exit_acquire(const struct lq_cli *cli, struct lq_driver *driver,
                                   const struct lq_operation_outcome *outcome,
                                   const struct lq_error_exit_blocker *blocker);

/* Reports that the servers do not support or allow the request. `what` starts the message. */
enum lq_exit lq_error_exit_unsupported(const struct lq_cli *cli, const struct lq_driver *driver,
                                       const struct lq_operation_outcome *outcome,
                                       const char *what);

/* Returns a sentence, without its full stop, on what to check if no server was reached. */
const char *lq_error_exit_advice(const struct lq_driver *driver,
                                 const struct lq_operation_outcome *outcome);

/* Reports that the request failed because no server was available to execute it. `what` starts the
 * message, as in "release was not performed". */
enum lq_exit lq_error_exit_outage(const struct lq_cli *cli, const struct lq_driver *driver,
                                  const struct lq_operation_outcome *outcome, const char *what);

#endif
