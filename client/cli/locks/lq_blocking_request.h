/* Blocking wrappers around the client driver, for simple request/response calls. */
#ifndef LQ_BLOCKING_REQUEST_H
#define LQ_BLOCKING_REQUEST_H

#include "lq_cli.h"
#include "lq_held_lock.h"
#include "lq_poll_driver.h"

/* Initializes the driver with the configured endpoints, TLS settings and name. May block on DNS
 * until one address is known. Returns LQ_EXIT_OK, or prints the error and returns its exit code. */
enum lq_exit lq_blocking_init(const struct lq_cli *cli, struct lq_driver *driver);

/* If no server responds at the known addresses, waits for the other names, whose lookups could outlast
 * a request. Ends early once `signal_fd`, which may be -1, is readable. */
void lq_blocking_await_names(struct lq_driver *driver, int signal_fd);

/* Calls both. */
enum lq_exit lq_blocking_open(const struct lq_cli *cli, struct lq_driver *driver);

/* Initializes a second client with the TLS settings of `driver`, which must outlive it. It connects to
 * the addresses in `endpoints`, and looks up no names. */
void lq_blocking_open_beside(struct lq_driver *other, const struct lq_driver *driver,
                             const struct lq_endpoints *endpoints);

/* Closes and frees such a client, together with its requests. */
void lq_blocking_close_beside(struct lq_driver *other);

/* Waits until the driver has work, or `signal_fd` is readable. `signal_fd` may be -1. */
void lq_blocking_await(struct lq_driver *driver, int signal_fd, int alarm_fd);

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

/* Releases all locks at once or, if `hold_ms` is not 0, renews them for that time. Waits at most
 * LQ_CLEANUP_RELEASE_MS. */
void lq_blocking_give_up(struct lq_driver *driver, const struct lq_held_locks *locks,
                         uint32_t hold_ms, enum loquet_result ret_results[LOQUET_KEYS_MAX]);

/* Releases locks that will not be used, ignoring the results. */
void lq_blocking_release_all(struct lq_driver *driver, const struct lq_held_locks *locks);

#endif
