/* Blocking wrappers around the client driver: an acquire that signals can interrupt, and simple
 * request/response calls. */
#ifndef LQ_BLOCKING_REQUEST_H
#define LQ_BLOCKING_REQUEST_H

#include "lq_cli.h"
#include "lq_held_lock.h"
#include "lq_poll_driver.h"
#include "lq_signals.h"

/* Sets the driver's endpoints from the options and the environment. May block on DNS. Returns
 * LQ_EXIT_OK, or prints the error and returns its exit code. */
enum lq_exit lq_blocking_set_endpoints(const struct lq_cli *cli, struct lq_driver *driver);

/* Acquires the key given as the first command-line argument, with the options in `cli`. Returns
 * LQ_EXIT_OK and fills `ret_held`, or prints the error and returns its exit code. If a signal
 * interrupts the wait, returns LQ_EXIT_SIGNAL plus the signal number, and leaves no lock or queue
 * entry behind. */
enum lq_exit lq_blocking_acquire(const struct lq_cli *cli, struct lq_driver *driver,
                                 const struct lq_signals *signals, struct lq_held_lock *ret_held);

/* Builds the parameters for a release, a renewal or a ping, with the deadline `by_ms`. For a ping,
 * `held` is NULL. */
struct lq_request_params lq_blocking_params(enum lq_goal goal, const struct lq_held_lock *held,
                                            uint64_t by_ms);

/* Submits a request and waits for its outcome. No other request may be in flight. Returns false if
 * the process is out of file descriptors. */
bool lq_blocking_run(struct lq_driver *driver, struct lq_request_params *params,
                     struct lq_operation_outcome *ret_outcome);

/* Releases a lock, waiting at most `limit_ms` for the response. */
struct lq_operation_outcome lq_blocking_release(struct lq_driver *driver,
                                                const struct lq_held_lock *held, uint64_t limit_ms);

#endif
