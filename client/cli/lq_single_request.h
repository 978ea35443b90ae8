/* What the commands with one request and one answer share. */
#ifndef LQ_SINGLE_REQUEST_H
#define LQ_SINGLE_REQUEST_H

#include "lq_cli.h"
#include "lq_driver.h"
#include "lq_held_lock.h"

struct lq_single_request_response {
    struct lq_operation_outcome outcome;
    struct loquet_why why; /* with the endpoint that answered */
    uint64_t round_trip_us;
};

/* Reads the lock that the arguments KEY TOKEN name. Returns false after saying what is wrong. */
bool lq_single_request_parse_lock(const struct lq_cli *cli, struct lq_held_lock *ret_held);

/* Reads the token of the arguments KEY [TOKEN]; 0 when there is none. Fails in the same way. */
bool lq_single_request_parse_token(const struct lq_cli *cli, uint64_t *ret_token);

/* One request from beginning to end, to the endpoints of the options and the environment. `held` is
 * NULL for a ping. Returns LQ_EXIT_OK with the answer when it was done, else the code after saying
 * why not. */
enum lq_exit lq_single_request(const struct lq_cli *cli, enum lq_goal goal,
                               const struct lq_held_lock *held,
                               struct lq_single_request_response *ret_response);

/* The same in steps, for several requests. Open returns LQ_EXIT_OK, or the code after saying what is
 * wrong. Ask makes a request, and says nothing; false when no file descriptor is left. End closes
 * the connections, and returns the code for the last answer, after saying why it was not done. */
enum lq_exit lq_single_request_open(const struct lq_cli *cli, struct lq_driver *driver);
bool lq_single_request_send(struct lq_driver *driver, struct lq_order *params,
                            struct lq_single_request_response *ret_response);
enum lq_exit lq_single_request_end(const struct lq_cli *cli, struct lq_driver *driver, bool is_sent,
                                   const struct lq_single_request_response *response);

#endif
