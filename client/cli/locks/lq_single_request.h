/* Shared code for commands that send one request and wait for one response. */
#ifndef LQ_SINGLE_REQUEST_H
#define LQ_SINGLE_REQUEST_H

#include "lq_cli.h"
#include "lq_held_lock.h"
#include "lq_poll_driver.h"

struct lq_single_request_response {
    struct lq_operation_outcome outcome;
    struct loquet_why why; /* error text, and the endpoint that responded */
    uint64_t round_trip_us;
};

/* Parses the arguments KEY TOKEN. On failure, prints the error and returns false. */
bool lq_single_request_parse_lock(const struct lq_cli *cli, struct lq_held_lock *ret_held);

/* Parses the token of the arguments KEY [TOKEN], or stores 0 if it is absent. On failure, prints
 * the error and returns false. */
bool lq_single_request_parse_token(const struct lq_cli *cli, uint64_t *ret_token);

/* Connects to the configured endpoints and runs one request. `held` is NULL for a ping. Returns
 * LQ_EXIT_OK and fills `ret_response`, or prints the error and returns its exit code. */
enum lq_exit lq_single_request(const struct lq_cli *cli, enum lq_goal goal,
                               const struct lq_held_lock *held,
                               struct lq_single_request_response *ret_response);

/* The steps of lq_single_request after lq_blocking_open, for callers that send several requests.
 * - lq_single_request_send runs one request and prints nothing. It returns false if the process is
 *   out of file descriptors.
 * - lq_single_request_end closes the connections, prints an error if the last request failed, and
 *   returns the exit code. */
bool lq_single_request_send(struct lq_driver *driver, struct lq_request_params *params,
                            struct lq_single_request_response *ret_response);
enum lq_exit lq_single_request_end(const struct lq_cli *cli, struct lq_driver *driver, bool is_sent,
                                   const struct lq_single_request_response *response);

/* Like lq_single_request_send, for one linearizable read of the state of `key`. */
bool lq_single_request_read_state(struct lq_driver *driver, const char *key,
                                  struct lq_key_state *ret_state,
                                  struct lq_single_request_response *ret_response);

#endif
